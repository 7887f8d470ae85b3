package flotilla

import (
	"context"
	"iter"
	"time"
)

// Leadership is the lock of an election's winner.
type Leadership struct{ *Lock }

// Campaign waits like [Client.Lock] until it wins the election at key. The value names the leader.
// A ttl of 0 means 10 seconds.
func (c *Client) Campaign(ctx context.Context, key, value string, ttl time.Duration) (*Leadership, error) {
	lock, err := c.Lock(ctx, key, LockOptions{TTL: ttl, Value: []byte(value)})
	if err != nil {
		return nil, err
	}
	return &Leadership{lock}, nil
}

// Proclaim publishes a new value under the same token. A deposed leader gets [ErrLeaseLost].
func (l *Leadership) Proclaim(ctx context.Context, value string) error {
	if err := l.Err(); err != nil {
		return err
	}
	result, err := l.client.Txn(ctx, Txn{If: []Condition{l.Fence()}, Then: []Op{OpSetValue(l.key, []byte(value))}})
	if err == nil && !result.Succeeded {
		l.end(leaseLost("the election's key was deleted or overwritten"))
		return l.Err()
	}
	return err
}

// Resign lets the next candidate win.
func (l *Leadership) Resign(ctx context.Context) error { return l.Unlock(ctx) }

// A Leader is the state of an election. It is the zero value while nobody leads.
type Leader struct {
	Value string
	Token uint64
}

// Observe iterates over the current state of an election and its changes, like [Client.Watch].
func (c *Client) Observe(ctx context.Context, key string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		var current, reported Leader
		listing, first := true, true
		report := func() bool {
			if listing || !first && current == reported {
				return true
			}
			reported, first = current, false
			return yield(current, nil)
		}
		for changes, err := range c.Watch(ctx, Key(key), WatchOptions{InitialState: true, Progress: time.Second}) {
			if err != nil {
				yield(Leader{}, err)
				return
			}
			if changes.Reset {
				current, listing = Leader{}, true
			}
			for _, event := range changes.Events {
				if current = (Leader{string(event.Value), event.CreatedVersion}); !report() {
					return
				}
			}
			if listing = !changes.Synced; !report() {
				return
			}
		}
	}
}
