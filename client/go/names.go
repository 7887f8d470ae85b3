package flotilla

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A name server that ignores questions for IPv6 delays the common answer by many seconds. After
	// this time, IPv4 is asked for alone too.
	ipv4Alone = 250 * time.Millisecond
	// A connection waits this long for a new answer if there is an older one.
	lookupPatience = 2 * ipv4Alone
)

// A nodeName resolves the address of one node. A lookup takes as long as the name servers need, and
// the last answer outlasts their failure. gRPC's own resolver would wait for TXT records, which
// some name servers never answer.
type nodeName struct {
	address  string
	isAsking atomic.Bool
	answered chan struct{} // has room for one

	mu    sync.Mutex
	known []netip.Addr
	err   error // of the last lookup
}

// resolve returns the addresses to dial. Only one goroutine calls it.
func (n *nodeName) resolve(ctx context.Context, c *Client) ([]string, *Error) {
	host, port, _ := net.SplitHostPort(n.address)
	if _, err := netip.ParseAddr(host); err == nil || c.config.Dial != nil {
		return []string{n.address}, nil
	}
	if !n.isAsking.Swap(true) {
		n.answered = make(chan struct{}, 1)
		answered := n.answered
		c.spawn(func() { n.lookUp(ctx, host, answered) })
	}
	patience := lookupPatience
	if addresses, _ := n.last(port); addresses == nil {
		patience = never
	}
	select {
	case <-n.answered:
	case <-time.After(patience):
	case <-ctx.Done():
	}
	return n.last(port)
}

func (n *nodeName) last(port string) (addresses []string, err *Error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.known) == 0 {
		return nil, unreachable("%s: %v", n.address, n.err)
	}
	for _, ip := range n.known {
		addresses = append(addresses, net.JoinHostPort(ip.Unmap().String(), port))
	}
	return addresses, nil
}

func (n *nodeName) lookUp(ctx context.Context, host string, answered chan<- struct{}) {
	defer signal(answered)
	defer n.isAsking.Store(false)
	var second sync.WaitGroup
	defer second.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	second.Go(func() {
		if !sleep(ctx, ipv4Alone) {
			return
		}
		if found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", host); err == nil {
			n.mu.Lock()
			defer n.mu.Unlock()
			// This answer says nothing of IPv6.
			n.known = append(found, slices.DeleteFunc(n.known, func(ip netip.Addr) bool { return ip.Unmap().Is4() })...)
			signal(answered)
		}
	})
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err = err; err == nil {
		n.known = found
	}
}
