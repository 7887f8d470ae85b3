//go:build cluster

// The tests with the tag "cluster" need the nodes that tests/integration/go_client_test.py starts.

package flotilla

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	ctx     = context.Background()
	control *os.File
)

func TestMain(m *testing.M) {
	descriptor, err := strconv.Atoi(os.Getenv("CONTROL_SOCKET"))
	if err != nil {
		panic("run these tests through tests/integration/go_client_test.py")
	}
	control = os.NewFile(uintptr(descriptor), "control")
	m.Run()
}

// operate calls a method of Operator in go_client_test.py.
func operate(words ...any) (output string) {
	check(json.NewEncoder(control).Encode(words))
	check(json.NewDecoder(control).Decode(&output))
	return output
}

func metric(name string) int { return must(strconv.Atoi(operate("metric", name))) }

// connect returns a client, and checks at the end of the test that Close leaves no goroutine.
func connect(t *testing.T, config Config) *Client {
	c := must(New(config))
	openClients++
	t.Cleanup(func() {
		c.Close()
		if openClients--; openClients == 0 {
			eventually(t, "all goroutines end", func() bool {
				stacks := make([]byte, 1<<20)
				text := string(stacks[:runtime.Stack(stacks, true)])
				return strings.Count(text, "created by ") == strings.Count(text, "created by testing.")
			})
		}
	})
	return c
}

var openClients int

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func within(t *testing.T, d time.Duration) context.Context {
	limited, cancel := context.WithTimeout(ctx, d)
	t.Cleanup(cancel)
	return limited
}

func background(work func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	return done
}

func parallel(count int, work func(int)) {
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { work(i) })
	}
	group.Wait()
}

func pull[T any](t *testing.T, elements iter.Seq2[T, error]) func() (T, error) {
	next, stop := iter.Pull2(elements)
	t.Cleanup(stop)
	return func() (T, error) {
		element, err, more := next()
		if !more {
			err = errors.New("the iterator has ended")
		}
		return element, err
	}
}

func text(c *Client, key string) string {
	entry, err := c.Get(ctx, key)
	if !errors.Is(err, ErrNotFound) {
		check(err)
	}
	return string(entry.Value)
}

// fill writes count keys at once, and returns them in order.
func fill(c *Client, prefix string, count, valueBytes int) []string {
	keys := make([]string, count)
	parallel(count, func(i int) {
		keys[i] = fmt.Sprintf("%s%05d", prefix, i)
		must(c.Put(ctx, keys[i], make([]byte, valueBytes)))
	})
	return keys
}

func keysOf(entries iter.Seq2[Entry, error]) (keys []string) {
	for entry, err := range entries {
		keys = append(keys, must(entry, err).Key)
	}
	return keys
}

// A network lies between one client and the nodes.
type network struct {
	losesResponses atomic.Bool
	breaksAfter    atomic.Int64 // if positive, a connection breaks after so many more bytes
	conns          sync.Map
}

// connectFaulty returns a client that has a session, and a connection to each node.
func connectFaulty(t *testing.T) (*Client, *network) {
	n := new(network)
	return connectThrough(t, func(conn net.Conn) net.Conn {
		n.conns.Store(conn, nil)
		return lossyConn{conn, n}
	}), n
}

func connectThrough(t *testing.T, wrap func(net.Conn) net.Conn) *Client {
	c := connect(t, Config{Dial: func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}})
	must(c.Put(ctx, "warm-up", nil))
	eventually(t, "all nodes are connected", func() bool {
		known := c.topology.Load()
		return len(known.links) == len(known.nodes)
	})
	return c
}

// reset breaks all connections, and lets new ones work.
func (n *network) reset() {
	for conn := range n.conns.Range {
		n.conns.Delete(conn)
		conn.(net.Conn).Close()
	}
	n.losesResponses.Store(false)
}

type lossyConn struct {
	net.Conn
	network *network
}

func (c lossyConn) Read(buffer []byte) (int, error) {
	for {
		n, err := c.Conn.Read(buffer)
		if left := c.network.breaksAfter.Add(-int64(n)); left <= 0 && left+int64(n) > 0 {
			c.Close()
		}
		if err != nil || !c.network.losesResponses.Load() {
			// What was read just before a reset must stay lost.
			if _, isOpen := c.network.conns.Load(c.Conn); !isOpen {
				return 0, net.ErrClosed
			}
			return n, err
		}
	}
}
