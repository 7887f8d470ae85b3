package flotilla

import (
	"context"
	"math"
	"net"
	"net/url"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/protobuf/encoding/protowire"

	"flotilla/internal/wire"
)

const (
	maxBatchCalls  = 1024
	maxBatchBytes  = 256 << 10
	maxQueuedBytes = 64 << 20
	blameTime      = time.Second     // how long calls avoid a node after it has failed one
	silenceLimit   = 5 * time.Second // a link that is overdue for this long is replaced
)

// A link is one connection to a node, with its Pipeline stream. It never recovers from a failure.
type link struct {
	address  string
	identity identity
	conn     *grpc.ClientConn
	ctx      context.Context // carries the login, and ends when the link fails
	cancel   context.CancelFunc
	wake     chan struct{}
	cluster  atomic.Uint64 // the id in the node's shard map

	// These are times of clock. A node answers every operation within its timeout, so replyDue
	// detects a silent node even if all callers give up earlier. It is 0 after any reply.
	replyDue, blamedUntil atomic.Int64

	mu          sync.Mutex
	err         *Error
	lastID      uint64
	lastSentID  uint64 // higher ids have not left the process
	pending     map[uint64]*call
	queue       []*batch
	queuedBytes int
}

// A header is what all calls of one message have in common.
type header struct {
	session     *session
	firstTry    bool
	timeout     time.Duration
	traceparent string
}

// A batch is one message. Callers append their operations already encoded, so the link never reads
// the memory of a caller that has returned.
type batch struct {
	header
	acknowledged uint64
	calls        int
	operations   []byte
}

var batchPool = sync.Pool{New: func() any { return new(batch) }}

// dial returns a link that tries the resolved addresses side by side.
func dial(ctx context.Context, address string, resolved []string, id identity,
	dialer func(context.Context, string) (net.Conn, error)) (*link, *Error) {
	transport, err := id.transport()
	if err != nil {
		return nil, invalid("%v", err)
	}
	var state resolver.State
	for _, each := range resolved {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: each})
	}
	names := manual.NewBuilderWithScheme("flotilla")
	names.InitialState(state)
	target := url.URL{Scheme: names.Scheme(), Path: "/" + address}
	conn, err := grpc.NewClient(target.String(), grpc.WithResolvers(names),
		grpc.WithTransportCredentials(transport), grpc.WithContextDialer(dialer),
		grpc.WithNoProxy(),      // proxy variables in the environment are meant for web traffic
		grpc.WithDisableRetry(), // a replayed message would break the promise of first_try
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}),
		// Fixed windows spare the ping with which gRPC measures the bandwidth after each reply.
		grpc.WithStaticStreamWindowSize(2<<20), grpc.WithStaticConnWindowSize(16<<20),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return nil, invalid("%s: %v", address, err)
	}
	if id.authorization != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", id.authorization)
	}
	l := &link{address: address, identity: id, conn: conn, wake: make(chan struct{}, 1),
		pending: map[uint64]*call{}}
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l, nil
}

func (l *link) close() {
	l.cancel()
	l.conn.Close()
}

func (l *link) blame() { l.blamedUntil.Store(int64(clock() + blameTime)) }

func (l *link) overdue(now time.Duration) time.Duration {
	if due := l.replyDue.Load(); due != 0 {
		return now - time.Duration(due)
	}
	return 0
}

// penalty is 0 for a healthy link, and highest for a silent one.
func (l *link) penalty(now time.Duration) time.Duration {
	if l.overdue(now) > 0 {
		return 2 * blameTime
	}
	return max(0, time.Duration(l.blamedUntil.Load())-now)
}

// submit queues an attempt. Unless that fails, the call gets one reply or is withdrawn.
func (l *link) submit(c *call, h header, due time.Duration) (uint64, *Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return 0, l.err
	}
	if l.queuedBytes > maxQueuedBytes {
		return 0, newError(codes.ResourceExhausted, ErrOverloaded, "too much waits to be sent to %s", l.address)
	}
	l.lastID++
	l.pending[l.lastID] = c
	l.queuedBytes += len(c.encoded)
	l.batchFor(h, len(c.encoded)).add(l.lastID, c.sequence, c.encoded)
	if earliest := l.replyDue.Load(); earliest == 0 || int64(due) < earliest {
		l.replyDue.Store(int64(due))
	}
	return l.lastID, nil
}

func (l *link) batchFor(h header, size int) *batch {
	// The search is short, because traced calls each have a batch of their own.
	for _, b := range l.queue[max(0, len(l.queue)-8):] {
		if b.header == h && b.calls < maxBatchCalls && len(b.operations)+size <= maxBatchBytes {
			return b
		}
	}
	b := batchPool.Get().(*batch)
	*b = batch{header: h, operations: b.operations[:0]}
	if h.session != nil {
		b.acknowledged = h.session.lowest.Load()
	}
	l.queue = append(l.queue, b)
	signal(l.wake)
	return b
}

// add appends one element of PipelineRequest.operations.
func (b *batch) add(id, sequence uint64, operation []byte) {
	const operationsField, idField, sequenceField = 2, 1, 2
	head := make([]byte, 0, 24)
	head = protowire.AppendVarint(protowire.AppendTag(head, idField, protowire.VarintType), id)
	head = protowire.AppendVarint(protowire.AppendTag(head, sequenceField, protowire.VarintType), sequence)
	out := protowire.AppendTag(b.operations, operationsField, protowire.BytesType)
	out = protowire.AppendVarint(out, uint64(len(head)+len(operation)))
	b.operations = append(append(out, head...), operation...)
	b.calls++
}

func (b *batch) message() *wire.PipelineRequest {
	h := &wire.RequestHeader{TimeoutMs: uint32(b.timeout.Milliseconds()), Traceparent: b.traceparent}
	if b.session != nil {
		h.SessionToken, h.AcknowledgedBelow, h.FirstTry = b.session.token, b.acknowledged, &b.firstTry
	}
	message := &wire.PipelineRequest{Header: h}
	message.ProtoReflect().SetUnknown(b.operations) // the encoder copies these bytes as they are
	return message
}

// withdraw reports false if the attempt has got its reply. A withdrawn attempt may still be sent.
func (l *link) withdraw(id uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, waits := l.pending[id]
	delete(l.pending, id)
	return waits
}

// fail ends the link and all its attempts. It returns the link's first error.
func (l *link) fail(why *Error) *Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = why
		l.blame()
		l.cancel()
		for id, c := range l.pending {
			if id <= l.lastSentID {
				c.reply <- reply{err: why.withOutcome(Unknown).ofRequest(len(c.encoded))}
			} else {
				c.reply <- reply{err: why}
			}
		}
		l.pending, l.queue = nil, nil
	}
	return l.err
}

// run serves the stream until the link fails.
func (l *link) run() *Error {
	stream, err := l.conn.NewStream(l.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
		"/flotilla.v1.KvService/Pipeline")
	if err != nil {
		return l.fail(decodeStatus(l.address, err))
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { l.send(stream) })
	workers.Go(func() {
		// A node or a proxy may answer pings while its operations hang.
		for sleep(l.ctx, time.Second) {
			if l.overdue(clock()) > silenceLimit {
				l.fail(unreachable("%s does not answer", l.address))
			}
		}
	})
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
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-l.wake:
		}
		// Callers that can run get to join this message. A lone caller is not delayed.
		runtime.Gosched()
		l.mu.Lock()
		batches, l.queue = l.queue, batches[:0]
		l.lastSentID, l.queuedBytes = l.lastID, 0
		l.mu.Unlock()
		for _, b := range batches {
			if stream.SendMsg(b.message()) != nil {
				return // RecvMsg reports why
			}
			// SendMsg has encoded the message, and no stats handler keeps it.
			if cap(b.operations) <= 2*maxBatchBytes {
				batchPool.Put(b)
			}
		}
		clear(batches)
	}
}

func (l *link) deliver(results []*wire.PipelineResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.replyDue.Store(0)
	for _, result := range results {
		r := reply{result: result}
		if w := result.GetError(); w != nil {
			// Also for a withdrawn attempt, or impatient callers would stay with a cut-off node.
			if r.err = decodeError(w); r.err.blamesNode() {
				l.blame()
			}
		}
		if c := l.pending[result.Id]; c != nil {
			delete(l.pending, result.Id)
			c.reply <- r
		}
	}
}
