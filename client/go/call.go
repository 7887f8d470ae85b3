package flotilla

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"flotilla/internal/wire"
)

const (
	// No cluster accepts a command this large. Sending one could end the stream that all calls share.
	maxCallBytes = 9 << 20
	replyGrace   = 200 * time.Millisecond
	timePerByte  = time.Microsecond
)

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
	patience time.Duration // for the first attempt; 0: firstPatience
}

type reply struct {
	result *wire.PipelineResult
	err    *Error
}

// A call is the reusable state of a request that is under way.
type call struct {
	encoded  []byte // the request, as a field of PipelineOperation
	session  *session
	sequence uint64
	outcome  Outcome    // of all attempts so far
	reply    chan reply // has room for one, and is empty between attempts
	timer    *time.Timer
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
	c := callPool.Get().(*call)
	defer func() {
		r.client.sessions.leave(c)
		if cap(c.encoded) <= maxBatchBytes {
			callPool.Put(c)
		}
	}()
	if err := c.encode(&q); err != nil {
		return nil, err
	}
	c.outcome, r.patience = NotApplied, cmp.Or(q.patience, firstPatience)
	result, err := c.run(&r, &q)
	if err != nil {
		return nil, err.withOutcome(c.outcome)
	}
	return result, nil
}

func (c *call) encode(q *request) *Error {
	size := proto.Size(q.message)
	if size > maxCallBytes {
		return invalid("the request has %d bytes, and no cluster accepts more than 8 MiB", size)
	}
	out := protowire.AppendTag(c.encoded[:0], operationFields.ByName(q.name).Number(), protowire.BytesType)
	out = protowire.AppendVarint(out, uint64(size))
	out, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(out, q.message)
	if err != nil {
		return invalid("%v", err)
	}
	c.encoded = out
	return nil
}

func (c *call) run(r *retrier, q *request) (*wire.PipelineResult, *Error) {
	sessions := &r.client.sessions
	for {
		if q.effect == exactlyOnce && c.session == nil {
			if err := sessions.join(r, c, q.key); err != nil {
				return nil, err
			}
		}
		l, err := r.link(slotOf(q.key), q.stale)
		if err != nil {
			return nil, err
		}
		answer := c.attempt(r, l)
		if answer.err == nil {
			return answer.result, nil
		}
		err = r.client.renewLogin(l, answer.err)
		if err.isResult() {
			c.outcome = NotApplied
		} else if q.effect != noEffect {
			c.outcome = max(c.outcome, err.Outcome)
		}
		mayRetry := err.isTransient() && (q.effect != unrepeatable || c.outcome == NotApplied)
		if err.Reason == ErrSessionUnknown {
			sessions.drop(c.session)
			// In a new session, a write that may have been applied could be applied again.
			mayRetry = c.outcome == NotApplied
		} else if c.session != nil && err.isSessionFull {
			sessions.suspend(c)
		}
		if !mayRetry {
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

func (c *call) attempt(r *retrier, l *link) reply {
	now := clock()
	// Rounding lets calls with similar deadlines share a message.
	timeout := max(timeoutStep, min(r.patience, r.deadline-now).Truncate(timeoutStep))
	due := now + timeout + replyGrace + time.Duration(len(c.encoded))*timePerByte
	id, err := l.submit(c, header{c.session, c.outcome == NotApplied, timeout, traceparentOf(r.ctx)}, due)
	if err != nil {
		return reply{err: err}
	}
	c.timer.Reset(min(due, r.deadline) - now)
	defer c.timer.Stop()
	select {
	case answer := <-c.reply:
		if answer.err != nil && clock()-now > timeout/2 {
			r.growPatience()
		}
		return answer
	case <-c.timer.C:
	case <-r.ctx.Done():
	}
	if !l.withdraw(id) {
		return <-c.reply
	}
	if err = r.ended(clock()); err == nil {
		l.blame()
		r.growPatience()
		err = unreachable("%s does not answer", l.address)
	}
	return reply{err: err.withOutcome(Unknown)}
}
