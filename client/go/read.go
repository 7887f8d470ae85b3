package flotilla

import (
	"context"
	"errors"
	"slices"
	"time"

	"flotilla/internal/wire"
)

const (
	maxKeysPerGet = 1000
	// Opening a snapshot waits for the slowest shard, and each attempt starts over.
	snapshotPatience = 2 * time.Second
)

// An Entry is a key with its value.
type Entry struct {
	Key            string
	Value          []byte
	Version        uint64    // rises with each write of the key
	CreatedVersion uint64    // of the put that created the key; a lock's fencing token
	Expires        time.Time // zero if the key has no TTL
	IsLeased       bool      // the key is deleted when its lease ends
	IsHash         bool      // the key holds a Redis collection of any type, and Value is empty
	ValueType      ValueType
}

// ValueType says what a key holds. Later releases may add types.
type ValueType int

// All types but TypeString are collections, which only Redis commands read.
const (
	TypeString ValueType = iota
	TypeHash
	TypeList
	TypeSet
	TypeSortedSet
	TypeStream
)

func decodeEntry(key string, row *wire.KeyValue) Entry {
	e := Entry{Key: key, Value: row.GetValue(), Version: row.GetVersion(),
		CreatedVersion: row.GetCreatedVersion(), IsLeased: row.GetIsLeased(), IsHash: row.GetIsHash()}
	if e.IsHash {
		// Older releases have only hashes, and name no type.
		e.ValueType = max(ValueType(row.GetValueType()), TypeHash)
	}
	if ms := row.GetExpireTimeMs(); ms != 0 {
		e.Expires = time.UnixMilli(int64(ms))
	}
	return e
}

// A ReadOption changes a read. Without any, reads are linearizable.
type ReadOption func(*readOptions)

type readOptions struct {
	stale, snapshot, reverse, keysOnly bool
	limit                              int
	lag                                *time.Duration
}

// Stale reads the local state of a replica. Unless lag is nil, it is set to how old that may be.
func Stale(lag *time.Duration) ReadOption {
	return func(o *readOptions) { o.stale, o.lag = true, lag }
}

// Snapshot makes GetMany or Scan see all shards at one moment. Such a read cannot be stale.
func Snapshot() ReadOption { return func(o *readOptions) { o.snapshot = true } }

// Limit ends a scan after n entries. 0 means no limit.
func Limit(n int) ReadOption { return func(o *readOptions) { o.limit = n } }

// Reverse scans from the highest key down.
func Reverse() ReadOption { return func(o *readOptions) { o.reverse = true } }

// KeysOnly leaves the values out of a scan.
func KeysOnly() ReadOption { return func(o *readOptions) { o.keysOnly = true } }

func readOptionsOf(options []ReadOption) readOptions {
	if len(options) == 0 {
		return readOptions{} // spares an allocation
	}
	var o readOptions
	for _, option := range options {
		option(&o)
	}
	if o.lag != nil {
		*o.lag = 0
	}
	return o
}

func (o readOptions) consistency() wire.ReadConsistency {
	if o.stale {
		return wire.ReadConsistency_READ_CONSISTENCY_STALE
	}
	return wire.ReadConsistency_READ_CONSISTENCY_UNSPECIFIED
}

func (o readOptions) noteLag(state *wire.ReadState) {
	if o.lag != nil {
		*o.lag = max(*o.lag, duration(state.GetLagMs()))
	}
}

// Get reads a key. It fails with [ErrNotFound] if the key is absent.
func (c *Client) Get(ctx context.Context, key string, options ...ReadOption) (Entry, error) {
	o := readOptionsOf(options)
	result, err := c.do(ctx, request{name: "get", key: key, stale: o.stale,
		message: &wire.GetRequest{Key: []byte(key), Consistency: o.consistency()}})
	if err != nil {
		return Entry{}, err
	}
	o.noteLag(result.GetGet().GetState())
	if row := result.GetGet().GetRow(); row != nil {
		return decodeEntry(key, row), nil
	}
	return Entry{}, notFound(key)
}

// GetMany returns those of the keys that exist. It reads 1,000 at a time, and among these the keys
// of one hash slot atomically. With [Snapshot], it reads up to 1,000 keys at one moment.
func (c *Client) GetMany(ctx context.Context, keys []string, options ...ReadOption) (map[string]Entry, error) {
	o := readOptionsOf(options)
	if o.snapshot && len(keys) > maxKeysPerGet {
		return nil, invalid("a snapshot read has at most %d keys, not %d", maxKeysPerGet, len(keys))
	}
	entries := make(map[string]Entry, len(keys))
	for part := range slices.Chunk(keys, maxKeysPerGet) {
		if err := c.getInto(ctx, entries, part, o); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// getInto reads the keys with one request, or in parts if the answer is too large for one.
func (c *Client) getInto(ctx context.Context, entries map[string]Entry, keys []string, o readOptions) error {
	message := &wire.BatchGetRequest{Consistency: o.consistency()}
	for _, key := range keys {
		message.Keys = append(message.Keys, []byte(key))
	}
	q := request{name: "batch_get", key: keys[0], stale: o.stale, message: message}
	responseOf := (*wire.PipelineResult).GetBatchGet
	if o.snapshot {
		q.name, q.patience = "snapshot_get", snapshotPatience
		responseOf = (*wire.PipelineResult).GetSnapshotGet
	}
	result, err := c.do(ctx, q)
	// A size has no reason of its own. After any other mistake, one of the parts fails too.
	if errors.Is(err, ErrInvalidRequest) && !o.snapshot {
		if parts := c.topology.Load().divide(keys); len(parts) > 1 {
			for _, part := range parts {
				if err := c.getInto(ctx, entries, part, o); err != nil {
					return err
				}
			}
			return nil
		}
	}
	o.noteLag(responseOf(result).GetState())
	for i, item := range responseOf(result).GetItems() {
		if item.Row != nil {
			entries[keys[i]] = decodeEntry(keys[i], item.Row)
		}
	}
	return err
}
