package flotilla

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"flotilla/internal/wire"
)

const (
	connectTimeout = 10 * time.Second // a password may wait for its turn at the node
	mapInterval    = 2 * time.Second  // while the client is in use
	idleMapPolls   = 15               // an idle client skips this many intervals
	minMapInterval = 200 * time.Millisecond
)

const getShardMap = "/flotilla.v1.ClusterService/GetShardMap"

// update publishes a changed copy of the topology, and keeps one worker for each of its nodes.
func (c *Client) update(change func(*topology)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return
	}
	old := c.topology.Load()
	t := &topology{shardMap: old.shardMap, nodes: map[string]node{}, replaced: make(chan struct{})}
	maps.Copy(t.nodes, old.nodes)
	change(t)
	addresses := slices.Clone(c.config.Endpoints)
	for _, n := range t.shardMap.GetNodes() {
		addresses = append(addresses, n.ClientAddress)
	}
	for _, address := range addresses {
		if _, known := t.nodes[address]; !known && address != "" {
			ctx, stop := context.WithCancel(c.ctx)
			t.nodes[address] = node{stop: stop}
			c.workers.Go(func() { c.stayConnected(ctx, address) })
		}
	}
	for address, n := range t.nodes {
		// The original of a restored cluster may still run, and would keep watches and take writes.
		if n.link != nil && n.link.cluster.Load() != t.shardMap.GetClusterId() {
			n.link.fail(unreachable("%s belongs to another cluster", address))
		}
		// A node that works is kept, since the map may come from one that is behind.
		if n.err != nil && !slices.Contains(addresses, address) {
			n.stop()
			delete(t.nodes, address)
		}
	}
	t.index(c.config.Zone)
	c.topology.Store(t)
	close(old.replaced)
}

func (c *Client) stayConnected(ctx context.Context, address string) {
	report := func(l *link, err *Error) {
		c.update(func(t *topology) {
			if ctx.Err() == nil {
				t.nodes[address] = node{l, err, t.nodes[address].stop}
			}
		})
	}
	c.login.warnIfExposed(address)
	name := nodeName{address: address}
	for failures := 0; ctx.Err() == nil; failures++ {
		began := time.Now()
		l, err := c.dial(ctx, &name)
		if err == nil {
			report(l, nil)
			err = l.run(c)
			c.wantShardMap()
		}
		if l != nil {
			err = c.renewLogin(l, err)
			l.close()
		}
		report(nil, err)
		if time.Since(began) > time.Second {
			failures = 0
		}
		sleep(ctx, backoff(failures, 20*time.Millisecond, time.Second))
	}
}

// renewLogin turns a refused login into a transient error if the credentials have changed since
// the link was made, and then has the link replaced.
func (c *Client) renewLogin(l *link, err *Error) *Error {
	if err.Reason != ErrUnauthenticated || c.login.load(l.identity) == l.identity {
		return err
	}
	renewed := unreachable("%s: reconnecting with renewed credentials", l.address)
	l.fail(renewed)
	return renewed.withOutcome(err.Outcome)
}

// fetchShardMap also checks the login, and that the node belongs to the client's cluster.
func (c *Client) fetchShardMap(l *link, timeout time.Duration, options ...grpc.CallOption) (failure *Error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	m := new(wire.GetShardMapResponse)
	err := l.conn.Invoke(ctx, getShardMap, &wire.GetShardMapRequest{}, m, options...)
	if err != nil {
		return decodeStatus(l.address, err)
	}
	if m.ClusterId == 0 {
		return unreachable("%s has not found its cluster yet", l.address)
	}
	l.cluster.Store(m.ClusterId)
	if proto.Equal(m, c.topology.Load().shardMap) {
		return nil
	}
	c.update(func(t *topology) {
		if id := t.shardMap.GetClusterId(); id == 0 || id == m.ClusterId || id == m.RestoredFromClusterId {
			t.shardMap = m
		} else {
			failure = unreachable("%s belongs to another cluster", l.address)
			l.fail(failure)
		}
	})
	return failure
}

func (c *Client) clusterID() uint64 { return c.topology.Load().shardMap.GetClusterId() }

func (c *Client) wantShardMap() { signal(c.mapWanted) }

func (c *Client) followShardMap() {
	for skipped := 0; sleep(c.ctx, minMapInterval); skipped++ {
		select {
		case <-c.ctx.Done():
			return
		case <-c.mapWanted:
		case <-time.After(mapInterval):
			if !c.wasUsed.Swap(false) && skipped < idleMapPolls {
				continue
			}
		}
		skipped = 0
		if l := c.topology.Load().choose(rand.Uint32N(slotCount), false, clock()); l != nil {
			if err := c.fetchShardMap(l, time.Second); err != nil && c.renewLogin(l, err).blamesNode() {
				l.blame()
			}
		}
	}
}
