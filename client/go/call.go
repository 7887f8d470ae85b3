package flotilla

import (
	"cmp"
	"container/list"
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"flotilla/internal/wire"
)

// No cluster accepts a command this large. Sending one could end the stream that all calls share.
const maxCallBytes = 9 << 20

// An effect says how a request may be retried.
type effect int

const (
	noEffect     effect = iota // freely
	idempotent                 // freely, but a failure has an outcome
	exactlyOnce                // in a session
	unrepeatable               // only while no attempt can have been applied
)

var operationFields = (*wire.PipelineOperation)(nil).ProtoReflect().Descriptor().Fields()

type request struct {
	name     protoreflect.Name // of the field in PipelineOperation
	message  proto.Message
	key      string // selects the node, and the shard that opens a session
	effect   effect
	stale    bool
	urgent   bool          // it overtakes other calls
	patience time.Duration // for the first attempt; 0: firstPatience
}

type reply struct {
	result *wire.PipelineResult
	err    *Error
}

// A call is the reusable state of a request that is under way.
type call struct {
	request
	field    protowire.Number // of the request in PipelineOperation
	size     int              // of the request
	session  *session
	sequence uint64
	outcome  Outcome    // of all attempts so far
	reply    chan reply // has room for one, and is empty between attempts
	timer    *time.Timer
	attempt
}

// An attempt belongs to its link, whose mutex guards it, until the call has its reply.
type attempt struct {
	cancelled         <-chan struct{}
	deadline, timeout time.Duration
	traceparent       string
	shard             int        // an index of the topology's routes
	queue             *list.List // of the outbox, or nil
	place             *list.Element
	id                uint64 // 0 until it is sent
	sentAt            time.Duration
}

var callPool = sync.Pool{New: func() any {
	return &call{reply: make(chan reply, 1), timer: time.NewTimer(never)}
}}

// do sends a request until it has a result, fails for good, or runs out of time.
func (c *Client) do(ctx context.Context, q request) (*wire.PipelineResult, error) {
	result, err := c.retrier(ctx).do(q)
	if err != nil {
		return nil, err
	}
	return result, nil
}

func (r retrier) do(q request) (*wire.PipelineResult, *Error) {
	size := proto.Size(q.message)
	if size > maxCallBytes {
		return nil, invalid("the request has %d bytes, and no cluster accepts more than 8 MiB", size)
	}
	c := callPool.Get().(*call)
	c.request, c.field, c.size = q, operationFields.ByName(q.name).Number(), size
	r.patience = cmp.Or(q.patience, firstPatience)
	result, err := c.run(&r)
	if err != nil {
		err = err.withOutcome(c.outcome)
	}
	r.client.sessions.leave(c)
	*c = call{reply: c.reply, timer: c.timer}
	callPool.Put(c)
	return result, err
}

func (c *call) run(r *retrier) (*wire.PipelineResult, *Error) {
	sessions := &r.client.sessions
	for {
		if c.effect == exactlyOnce && c.session == nil {
			if err := sessions.join(r, c, c.key); err != nil {
				return nil, err
			}
		}
		l, err := r.link(slotOf(c.key), c.stale)
		if err != nil {
			return nil, err
		}
		if c.isRenewal() && r.failures == 0 {
			// Bulk data may have got the leader blamed, but a forwarded renewal could wait behind more.
			l = cmp.Or(r.client.topology.Load().leaderOf(slotOf(c.key)), l)
		}
		answer := c.try(r, l)
		if answer.err == nil {
			return answer.result, nil
		}
		if c.id != 0 && clock()-c.sentAt > r.patience/2 {
			r.growPatience()
		}
		err = r.client.renewLogin(l, answer.err)
		if err.isResult() {
			c.outcome = NotApplied
		} else if c.effect != noEffect {
			c.outcome = max(c.outcome, err.Outcome)
		}
		mayRetry := err.isTransient() && (c.effect != unrepeatable || c.outcome == NotApplied)
		if err.Reason == ErrSessionUnknown {
			sessions.drop(c.session)
			// In a new session, a write that may have been applied could be applied again.
			mayRetry = c.outcome == NotApplied
		} else if c.session != nil && err.isSessionFull {
			sessions.suspend(c)
		}
		if !mayRetry {
			if err.Reason == ErrUnreachable && r.client.ctx.Err() != nil {
				return nil, clientClosed()
			}
			return nil, err
		}
		if c.outcome == NotApplied {
			sessions.leave(c) // so that the shards can discard the results of later writes
		}
		if err := r.backOff(err); err != nil {
			return nil, err
		}
	}
}

// try makes one attempt. It has no timeout of its own: the node answers in time, or else the link
// notices.
func (c *call) try(r *retrier, l *link) reply {
	c.attempt = attempt{cancelled: r.ctx.Done(), deadline: r.deadline, timeout: r.patience,
		traceparent: traceparentOf(r.ctx)}
	if c.size > smallBytes {
		c.shard = r.client.topology.Load().routeOf(slotOf(c.key))
	}
	if err := l.submit(c); err != nil {
		return reply{err: err}
	}
	if c.isRenewal() {
		return c.awaitRenewal(r, l)
	}
	if answer, ok := c.await(r.deadline - clock()); ok {
		return answer
	}
	if l.isOverdue.Load() {
		r.last = l.silence()
	}
	return l.withdraw(c, r.ended(clock()))
}

// await reports false if the time passes or the caller cancels first.
func (c *call) await(d time.Duration) (reply, bool) {
	c.timer.Reset(d)
	defer c.timer.Stop()
	select {
	case answer := <-c.reply:
		return answer, true
	case <-c.timer.C:
	case <-c.cancelled:
	}
	return reply{}, false
}

func (c *call) isRenewal() bool { return c.name == "renew_lease" }

func (a *attempt) hasEnded(now time.Duration) bool {
	select {
	case <-a.cancelled:
		return true
	default:
		return now >= a.deadline
	}
}

func (c *call) header(now time.Duration) header {
	// Rounding lets calls with similar deadlines share a message.
	timeout := max(timeoutStep, min(c.timeout, c.deadline-now).Truncate(timeoutStep))
	return header{c.session, c.outcome == NotApplied, timeout, c.traceparent}
}
