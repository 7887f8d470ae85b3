package flotilla

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"flotilla/internal/wire"
)

const (
	probeTimeout  = 1500 * time.Millisecond
	probeInterval = 500 * time.Millisecond
)

// awaitRenewal waits for an attempt that the link has queued. A renewal overtakes the outbox, but
// the connection may hold megabytes ahead of it or its reply. So it is soon repeated on the bypass.
func (c *call) awaitRenewal(r *retrier, l *link) reply {
	h := c.header(clock())
	if answer, ok := c.await(h.timeout / 4); ok {
		return answer
	}
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	repeated, bypassed := &batch{header: h}, make(chan reply, 1)
	if r.ended(clock()) == nil && repeated.add(1, c) == nil {
		r.client.spawn(func() {
			if result := l.sendOnBypass(ctx, repeated); result != nil {
				bypassed <- reply{result: result}
			}
		})
	}
	// The link may be busy and never fall silent, so a renewal needs a timeout of its own.
	c.timer.Reset(min(h.timeout+replyGrace, r.deadline-clock()))
	defer c.timer.Stop()
	select {
	case answer := <-c.reply:
		return answer
	case answer := <-bypassed:
		l.withdraw(c, l.silence())
		return answer
	case <-c.timer.C:
		l.blame()
	case <-c.cancelled:
	}
	return l.withdraw(c, cmp.Or(r.ended(clock()), l.silence()))
}

// sendOnBypass returns the result of a message's only operation, or nil after any failure.
func (l *link) sendOnBypass(ctx context.Context, b *batch) *wire.PipelineResult {
	stream, err := l.bypass.openPipeline(ctx)
	var response wire.PipelineResponse
	if err != nil || stream.SendMsg(b.message()) != nil || stream.RecvMsg(&response) != nil ||
		len(response.Results) != 1 || response.Results[0].GetError() != nil {
		return nil
	}
	return response.Results[0]
}

// probe reports whether the node reacts on the bypass. A refusal is a reaction too.
func (l *link) probe() bool {
	ctx, cancel := context.WithTimeout(l.ctx, probeTimeout)
	defer cancel()
	err := l.bypass.Invoke(ctx, getShardMap, new(wire.GetShardMapRequest), new(wire.GetShardMapResponse))
	return status.Code(err) != codes.DeadlineExceeded && status.Code(err) != codes.Unavailable
}
