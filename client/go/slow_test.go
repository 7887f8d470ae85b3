//go:build cluster

package flotilla

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A line can slow down or freeze the connections of one client. Like a kernel, it accepts writes
// long before they arrive.
type line struct {
	rate     atomic.Int64 // bytes per second, for each connection and direction; 0: any
	frozen   sync.Map     // the addresses to which nothing gets through
	accepted atomic.Int64 // bytes from the client
	received atomic.Int64 // bytes to the client
}

const chunkBytes = 16 << 10

func connectSlow(t *testing.T, bufferBytes int) (*Client, *line) {
	l := new(line)
	return connectThrough(t, func(raw net.Conn) net.Conn {
		c := &slowConn{Conn: raw, line: l, buffer: make(chan []byte, bufferBytes/chunkBytes)}
		c.open, c.close = context.WithCancel(ctx)
		go func() {
			for {
				select {
				case chunk := <-c.buffer:
					if c.delay(len(chunk)) {
						raw.Write(chunk)
					}
				case <-c.open.Done():
					return
				}
			}
		}()
		return c
	}), l
}

type slowConn struct {
	net.Conn
	line   *line
	buffer chan []byte
	open   context.Context
	close  context.CancelFunc
}

func (c *slowConn) delay(bytes int) (isOpen bool) {
	for {
		if _, isFrozen := c.line.frozen.Load(c.RemoteAddr().String()); !isFrozen {
			rate := c.line.rate.Load()
			return rate == 0 || sleep(c.open, time.Duration(bytes)*time.Second/time.Duration(rate))
		} else if !sleep(c.open, 10*time.Millisecond) {
			return false
		}
	}
}

func (c *slowConn) Write(data []byte) (int, error) {
	for chunk := range slices.Chunk(slices.Clone(data), chunkBytes) {
		select {
		case c.buffer <- chunk:
			c.line.accepted.Add(int64(len(chunk)))
		case <-c.open.Done():
			return 0, net.ErrClosed
		}
	}
	return len(data), nil
}

func (c *slowConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer[:min(len(buffer), chunkBytes)])
	c.delay(n)
	c.line.received.Add(int64(n))
	return n, err
}

func (c *slowConn) Close() error {
	c.close()
	return c.Conn.Close()
}

func TestFaultOfAFrozenNodeIsLeftDuringAnUpload(t *testing.T) {
	c, line := connectSlow(t, 1<<20)
	line.frozen.Store(c.topology.Load().choose(slotOf("upload"), false, clock()).address, nil)
	put := OpPut("upload", make([]byte, 1_000_000))
	began, done := time.Now(), background(func() error { return errorOf(c.Batch(ctx, put, put, put, put)) })
	eventually(t, "the upload goes elsewhere", func() bool { return line.accepted.Load() > 2<<20 })
	equal(t, time.Since(began) < 5*time.Second, true)
	check(<-done)
}

func TestFaultOfASlowLineRepeatsNothing(t *testing.T) {
	c, line := connectSlow(t, 4<<20)
	const size = 600_000
	line.rate.Store(size / 3)
	must(c.Put(ctx, "slow", make([]byte, size)))
	equal(t, line.accepted.Load()/size, 1)
	line.rate.Store(size / 2)
	must(c.Get(ctx, "slow"))
	equal(t, line.received.Load()/size, 1)
	equal(t, keysOf(c.Scan(ctx, Key("slow"))), []string{"slow"})
	equal(t, line.received.Load()/size, 2)
}

func TestFaultOfAFullLineLosesNoLock(t *testing.T) {
	observer := connect(t, Config{})
	c, line := connectSlow(t, 4<<20)
	lock := must(c.Lock(ctx, "loader", LockOptions{TTL: 3 * time.Second}))
	line.rate.Store(100_000)
	loading, stop := context.WithCancel(ctx)
	value := make([]byte, 1<<20)
	loaders := background(func() error {
		parallel(100, func(i int) { c.Put(loading, fmt.Sprint("load/", i), value) })
		return nil
	})
	unrenewed := must(observer.Grant(ctx, "unrenewed", 4*time.Second))
	unrenewed.Abandon()
	eventually(t, "a longer lease runs out", func() bool {
		return errors.Is(errorOf(observer.TimeToLive(ctx, unrenewed.ID())), ErrLeaseNotFound)
	})
	equal(t, lock.Err(), nil)
	stop()
	<-loaders
	line.rate.Store(0)
	check(lock.Unlock(ctx))
}

// clog freezes the line, and leaves each connection in the middle of a message.
func clog(t *testing.T, c *Client, line *line) {
	for address := range c.topology.Load().nodes {
		line.frozen.Store(address, nil)
	}
	value := make([]byte, 1<<20)
	eventually(t, "all connections are full", func() bool {
		parallel(12, func(i int) { c.Put(within(t, 200*time.Millisecond), fmt.Sprint("clog/", i), value) })
		return !slices.ContainsFunc(c.topology.Load().links, func(l *link) bool { return l.penalty(clock()) <= blameTime })
	})
}

func TestFaultOfAFullLineSendsNoAbandonedCall(t *testing.T) {
	c, line := connectSlow(t, 64<<10)
	clog(t, c, line)
	parallel(20, func(i int) {
		_, err := c.Put(within(t, 100*time.Millisecond), fmt.Sprint("abandoned/", i), nil)
		matches(t, err, context.DeadlineExceeded)
	})
	line.frozen.Clear()
	fill(c, "afterwards/", 48, 0)
	equal(t, keysOf(c.Scan(ctx, Prefix("abandoned/"))), nil)
	equal(t, line.accepted.Load() < 4<<20, true) // one value for each node
}

func TestFaultOfAFullLineDoesNotDelayClose(t *testing.T) {
	c, line := connectSlow(t, 64<<10)
	clog(t, c, line)
	began := time.Now()
	c.Close()
	equal(t, time.Since(began) < time.Second, true)
}
