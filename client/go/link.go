package flotilla

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"flotilla/internal/wire"
)

// A link is the way to one node, with its Pipeline stream. It never recovers from a failure.
type link struct {
	address  string
	identity identity
	conn     *connection
	// The bypass carries no bulk data. It connects only when conn is slow, and keeps no stream open,
	// because that would count against the user's limit on connections.
	bypass  *connection
	ctx     context.Context // carries the login, and ends when the link fails
	cancel  context.CancelFunc
	cluster atomic.Uint64 // the id in the node's shard map

	wakeSender, wakeMonitor chan struct{}
	isOverdue               atomic.Bool  // the node owes a reply, and nothing arrives
	blamedUntil             atomic.Int64 // a time of clock

	mu     sync.Mutex
	err    *Error
	outbox outbox
	lastID uint64
	sent   map[uint64]sentCall // by id, until the node answers
	// A time of clock.
	answeredAt time.Duration
}

// A sentCall outlasts its caller, so that a silent node is noticed even if all callers give up.
type sentCall struct {
	call        *call // nil once it is withdrawn
	at, timeout time.Duration
	size        int
	lane        *lane // nil unless it takes room in the window
	isLarge     bool  // by itself, or with the calls that left before it in its message
}

// dial returns a link whose node has accepted the login. The caller closes the link unless it is nil.
func (c *Client) dial(ctx context.Context, name *nodeName) (*link, *Error) {
	resolved, err := name.resolve(ctx, c)
	if err != nil {
		return nil, err
	}
	l := &link{address: name.address, identity: c.login.load(identity{}), sent: map[uint64]sentCall{},
		outbox:     outbox{bulk: map[int]*lane{}},
		wakeSender: make(chan struct{}, 1), wakeMonitor: make(chan struct{}, 1)}
	if l.identity.authorization != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", l.identity.authorization)
	}
	l.ctx, l.cancel = context.WithCancel(ctx)
	if l.conn, err = c.newConnection(l.ctx, l.address, resolved, func() identity { return l.identity }); err != nil {
		return l, err
	}
	var reached peer.Peer
	if err = c.fetchShardMap(l, connectTimeout, grpc.Peer(&reached)); err != nil {
		return l, err
	}
	if len(resolved) > 1 { // they may be different nodes
		resolved = []string{reached.Addr.String()}
	}
	// Certificates may be renewed before the bypass connects.
	l.bypass, err = c.newConnection(l.ctx, l.address, resolved, func() identity { return c.login.load(identity{}) })
	return l, err
}

func (l *link) close() {
	l.cancel()
	for _, conn := range []*connection{l.conn, l.bypass} {
		if conn != nil {
			conn.Close()
		}
	}
}

// submit queues an attempt. Unless that fails, the call gets one reply or is withdrawn.
func (l *link) submit(c *call) *Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.outbox.add(c)
		signal(l.wakeSender)
	}
	return l.err
}

// withdraw ends an attempt with an error, unless it has got its reply. It returns the reply.
func (l *link) withdraw(c *call, why *Error) reply {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(c.reply) == 0 {
		l.end(c, why)
	}
	return <-c.reply
}

// end fails an attempt that has no reply yet. The caller holds mu.
func (l *link) end(c *call, why *Error) {
	c.moveTo(nil)
	if s, isSent := l.sent[c.id]; isSent {
		s.call = nil
		l.sent[c.id] = s
		if c.effect != noEffect {
			why = why.withOutcome(Unknown)
		}
		why = why.ofRequest(c.size)
	}
	c.reply <- reply{err: why}
}

// evict fails the attempts that leaves selects. The caller holds mu.
func (l *link) evict(why *Error, leaves func(c *call, isLarge bool) bool) {
	for _, s := range l.sent {
		if s.call != nil && leaves(s.call, s.isLarge) {
			l.end(s.call, why)
		}
	}
	for _, c := range l.outbox.calls() {
		if leaves(c, c.size > largeBytes) {
			l.end(c, why)
		}
	}
}

// fail ends the link and all its attempts. It returns the link's first error.
func (l *link) fail(why *Error) *Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = why
		l.blame()
		l.cancel()
		l.evict(why, func(*call, bool) bool { return true })
	}
	return l.err
}

func (conn *connection) openPipeline(ctx context.Context) (grpc.ClientStream, error) {
	return conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
		"/flotilla.v1.KvService/Pipeline")
}

// run serves the stream until the link fails.
func (l *link) run(c *Client) *Error {
	stream, err := l.conn.openPipeline(l.ctx)
	if err != nil {
		return l.fail(decodeStatus(l.address, err))
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { l.send(stream) })
	workers.Go(func() { l.monitor(c) })
	for {
		var response wire.PipelineResponse
		if err := stream.RecvMsg(&response); err != nil {
			return l.fail(decodeStatus(l.address, err))
		}
		l.deliver(response.Results)
	}
}

func (l *link) send(stream grpc.ClientStream) {
	var batches []*batch
	for await(l.ctx, l.wakeSender) {
		// Callers that can run get to join this message. A lone caller is not delayed.
		runtime.Gosched()
		if batches = l.nextBatches(batches[:0]); len(batches) == 0 {
			continue
		}
		signal(l.wakeMonitor)
		bytes := 0
		for _, b := range batches {
			if stream.SendMsg(b.message()) != nil {
				return // RecvMsg reports why
			}
			// SendMsg has encoded the message, and no stats handler keeps it.
			if bytes += len(b.operations); cap(b.operations) <= 2*maxBatchBytes {
				batchPool.Put(b)
			}
		}
		clear(batches)
		// SendMsg waits for the previous message, not for its own. An empty one takes that wait, so
		// that the next calls stay in the outbox, where they can still be withdrawn or overtaken.
		if bytes >= maxBatchBytes && stream.SendMsg(new(wire.PipelineRequest)) != nil {
			return
		}
	}
}

// nextBatches encodes the next calls. It holds mu meanwhile, so that none of their callers returns.
func (l *link) nextBatches(batches []*batch) []*batch {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := clock()
	hasMore := l.outbox.take(now, func(c *call, from *lane, bytes int) {
		h := c.header(now)
		l.lastID++
		if err := batchFor(&batches, h, c.size).add(l.lastID, c); err != nil {
			if from != nil {
				l.outbox.release(from, c.size, never)
			}
			l.end(c, err)
			return
		}
		c.id, c.sentAt = l.lastID, now
		l.sent[c.id] = sentCall{c, now, h.timeout, c.size, from, bytes > largeBytes}
	})
	if hasMore {
		signal(l.wakeSender)
	}
	return batches
}

func (l *link) deliver(results []*wire.PipelineResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn.moved.Add(1) // the socket ignores small replies
	l.isOverdue.Store(false)
	var slowest time.Duration
	now := clock()
	l.answeredAt = now
	for _, result := range results {
		s, r := l.sent[result.Id], reply{result: result}
		delete(l.sent, result.Id)
		if s.lane != nil {
			l.outbox.release(s.lane, s.size, now-s.at)
			signal(l.wakeSender)
		}
		if w := result.GetError(); w != nil {
			// Also for a withdrawn attempt, or impatient callers would stay with a cut-off node.
			if r.err = decodeError(w); r.err.blamesNode() {
				l.blame()
				l.dismiss(s.lane, r.err)
			}
		} else if s.size > 0 && result.GetLock() == nil { // a lock waits on purpose
			slowest = max(slowest, now-s.at)
		}
		if s.call != nil {
			s.call.reply <- r
		}
	}
	l.outbox.noteRoundTrip(slowest)
}

// dismiss lets the calls that wait in a lane choose their node again. They would otherwise pass
// through the window of a cut-off node a few at a time. The caller holds mu.
func (l *link) dismiss(waiting *lane, why *Error) {
	for waiting != nil && !waiting.isEmpty() {
		l.end(waiting.first(), newError(why.Code, why.Reason, "an earlier call has failed: %s", why.Message))
	}
}
