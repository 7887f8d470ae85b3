// Package flotilla is the Go client of Flotilla, a distributed key-value store.
//
// A [Client] sends each call to the leader of its key, batches concurrent calls, and retries
// through failures until the context ends. A write takes effect at most once, however often it is
// retried. Keys are strings and may hold any bytes.
package flotilla

import (
	"context"
	"regexp"
	"sync"
	"sync/atomic"
)

// A Client is safe for concurrent use. Share one among all goroutines, so that it can batch.
type Client struct {
	config  Config
	login   login
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu        sync.Mutex               // orders changes of the topology, new workers and Close
	topology  atomic.Pointer[topology] // never nil
	mapWanted chan struct{}
	wasUsed   atomic.Bool // since the last request for the shard map

	sessions sessions
	turns    turns
	watches  atomic.Int32
}

// New checks the configuration and returns a client, which connects in the background.
func New(config Config) (*Client, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	id, err := config.Credentials.read()
	if err != nil {
		return nil, invalid("the credentials are unusable").withCause(err)
	}
	c := &Client{config: config, login: login{credentials: *config.Credentials, current: id},
		mapWanted: make(chan struct{}, 1), turns: newTurns()}
	// The workers check too, but a short program may end before they run.
	for _, address := range config.Endpoints {
		c.login.warnIfExposed(address)
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.topology.Store(&topology{replaced: make(chan struct{})})
	c.update(func(*topology) {})
	c.spawn(c.followShardMap)
	return c, nil
}

// Close ends all calls and watches with [ErrClosed], and waits for the client's goroutines.
// Leases and locks that are still held run out after their TTL. The error is always nil.
func (c *Client) Close() error {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.workers.Wait()
	return nil
}

// spawn runs a goroutine for which Close waits. It reports false if the client is closed.
func (c *Client) spawn(work func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.workers.Go(work)
	return true
}

type traceparentKey struct{}

var traceparentFormat = regexp.MustCompile(`^[0-9a-f-]{55}[!-~]{0,73}$`)

// WithTraceparent returns a context whose calls carry a W3C trace context. As that standard
// requires, a malformed one is ignored.
func WithTraceparent(ctx context.Context, traceparent string) context.Context {
	if !traceparentFormat.MatchString(traceparent) {
		return ctx
	}
	return context.WithValue(ctx, traceparentKey{}, traceparent)
}

func traceparentOf(ctx context.Context) string {
	traceparent, _ := ctx.Value(traceparentKey{}).(string)
	return traceparent
}
