package flotilla

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"flotilla/internal/wire"
)

// A PutOption changes a put.
type PutOption struct{ ttl time.Duration }

// TTL lets the key expire this long after the write. 0 means never.
func TTL(d time.Duration) PutOption { return PutOption{ttl: d} }

func ttlOf(options ...PutOption) (ms uint64, err error) {
	for _, option := range options {
		if option.ttl < 0 {
			return 0, invalid("the TTL %v is negative", option.ttl)
		}
		ms = milliseconds(option.ttl)
	}
	return ms, nil
}

func (c *Client) write(ctx context.Context, name protoreflect.Name, key string,
	message proto.Message) (*wire.PipelineResult, error) {
	return c.do(ctx, request{name: name, key: key, message: message, effect: exactlyOnce})
}

// Put stores a value and returns its version. It removes the key's earlier TTL or lease.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...PutOption) (uint64, error) {
	ttl, err := ttlOf(options...)
	if err != nil {
		return 0, err
	}
	result, err := c.write(ctx, "put", key, &wire.PutRequest{Key: []byte(key), Value: value, TtlMs: ttl})
	return result.GetPut().GetVersion(), err
}

// Delete removes a key, and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string) (bool, error) {
	result, err := c.write(ctx, "delete", key, &wire.DeleteRequest{Key: []byte(key)})
	return result.GetDelete().GetFound(), err
}

// Increment adds to a decimal integer and returns the sum. An absent key counts as 0.
func (c *Client) Increment(ctx context.Context, key string, delta int64) (int64, error) {
	result, err := c.write(ctx, "increment", key, &wire.IncrementRequest{Key: []byte(key), Delta: delta})
	return result.GetIncrement().GetValue(), err
}

// Append extends a value and returns its version. An absent key counts as empty.
func (c *Client) Append(ctx context.Context, key string, suffix []byte) (uint64, error) {
	result, err := c.write(ctx, "append", key, &wire.AppendRequest{Key: []byte(key), Value: suffix})
	return result.GetAppend().GetVersion(), err
}

// Expire sets a key's TTL, or removes it if ttl is 0. It reports whether the key exists.
func (c *Client) Expire(ctx context.Context, key string, ttl time.Duration) (bool, error) {
	ms, err := ttlOf(TTL(ttl))
	if err != nil {
		return false, err
	}
	result, err := c.write(ctx, "expire", key, &wire.ExpireRequest{Key: []byte(key), TtlMs: ms})
	return result.GetExpire().GetFound(), err
}

// CompareAndSwap puts the condition's key if the condition holds, and returns the new version.
// Otherwise it returns the current version and [ErrConditionFailed].
func (c *Client) CompareAndSwap(ctx context.Context, condition Condition, value []byte,
	options ...PutOption) (uint64, error) {
	ttl, err := ttlOf(options...)
	if err != nil {
		return 0, err
	}
	result, err := c.write(ctx, "compare_and_swap", condition.key(),
		&wire.CompareAndSwapRequest{Condition: condition.message, Value: value, TtlMs: ttl})
	if err == nil && !result.GetCompareAndSwap().GetSucceeded() {
		err = conditionFailed()
	}
	return result.GetCompareAndSwap().GetVersion(), err
}

// CompareAndDelete deletes the condition's key, or fails with [ErrConditionFailed].
func (c *Client) CompareAndDelete(ctx context.Context, condition Condition) error {
	result, err := c.write(ctx, "compare_and_delete", condition.key(),
		&wire.CompareAndDeleteRequest{Condition: condition.message})
	if err == nil && !result.GetCompareAndDelete().GetSucceeded() {
		return conditionFailed()
	}
	return err
}

// DeleteRange deletes a range page by page, and returns the number of keys. It is not atomic, and
// does not repeat a page whose response was lost; after [ErrMaybeApplied], call it again.
// It refuses a range without bounds. To delete all keys, pass Range{Start: "\x00"}.
func (c *Client) DeleteRange(ctx context.Context, keys Range) (deleted int, err error) {
	if keys == (Range{}) {
		return 0, invalid(`the range has no bounds; to delete all keys, start it at "\x00"`)
	}
	message := &wire.DeleteRangeRequest{StartKey: []byte(keys.Start), EndKey: []byte(keys.End)}
	for {
		result, err := c.retrier(ctx).do(request{name: "delete_range", key: keys.Start,
			message: message, effect: unrepeatable, patience: maxPatience})
		if err != nil && deleted > 0 {
			return deleted, err.withOutcome(Unknown)
		} else if err != nil {
			return 0, err
		}
		deleted += int(result.GetDeleteRange().GetDeleted())
		if message.PageToken = result.GetDeleteRange().GetNextPageToken(); len(message.PageToken) == 0 {
			return deleted, nil
		}
	}
}
