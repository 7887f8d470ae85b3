package flotilla

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// A stream reads the responses of a scan or watch. After a failure it sends the request again, so
// its owner keeps the position to resume from in the request.
type stream struct {
	retrier
	method  string
	request proto.Message
	slot    uint32
	stale   bool
	quiet   time.Duration // how long a healthy node may send nothing after its first response

	source    *link
	call      grpc.ClientStream // nil between attempts
	cancel    context.CancelFunc
	openedAt  time.Duration // a time of clock
	responses int           // of the current call
}

// next reads a response. The end of the call counts as a failure, since the owner stops before it.
func (s *stream) next(response proto.Message) *Error {
	for {
		err := s.ended(clock())
		if err == nil && s.call == nil {
			s.source, err = s.link(s.slot, s.stale)
		}
		if err != nil {
			return err
		}
		err = s.receive(response)
		if err == nil {
			s.failures, s.last = 0, nil
			return nil
		}
		s.close()
		if end := s.ended(clock()); end != nil {
			if clock()-s.openedAt > replyGrace && s.responses == 0 {
				s.source.blame() // or calls with short deadlines would all go to a silent node
			}
			return end
		}
		if err = s.client.renewLogin(s.source, err); !err.isTransient() {
			return err
		}
		if err.blamesNode() || err.Reason == ErrOverloaded {
			s.source.blame()
		}
		if err := s.backOff(err); err != nil {
			return err
		}
	}
}

func (s *stream) receive(response proto.Message) *Error {
	limit := s.patience + s.quiet
	var ctx context.Context
	if s.call == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(s.source.ctx)
		stop := context.AfterFunc(s.ctx, cancel)
		s.cancel = func() { stop(); cancel() }
		s.openedAt, s.responses, limit = clock(), 0, s.patience
	}
	// The timer runs only here, so the consumer may take any time between responses.
	stopTimer := s.limitSilence(limit)
	var err error
	if s.call == nil {
		s.call, err = s.source.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, s.method)
		if err == nil {
			_ = s.call.SendMsg(s.request) // RecvMsg reports a failure
		}
	}
	if err == nil {
		err = s.call.RecvMsg(response)
	}
	switch inTime := stopTimer(); {
	case err == nil:
		s.responses++
		return nil
	case !inTime:
		s.growPatience()
		return s.source.silence()
	case strings.Contains(err.Error(), "Sent message larger"): // resuming would fail in the same way
		return invalid("%s needs a higher --max-message-size", s.source.address).withCause(err)
	}
	return decodeStatus(s.source.address, err).ofRequest(proto.Size(s.request))
}

// limitSilence cancels the call after limit, or later while the connection carries enough data for
// a large response to be on its way. stop reports whether it came first.
func (s *stream) limitSilence(limit time.Duration) (stop func() bool) {
	conn, cancel, end := s.source.conn, s.cancel, min(s.deadline, clock()+limit+maxTransferTime)
	waiting, finish := context.WithCancelCause(context.Background())
	go func() {
		for moved := conn.moved.Load(); sleep(waiting, min(limit, end-clock())); limit = firstPatience {
			before := moved
			if moved = conn.moved.Load(); moved-before < largeBytes || clock() >= end {
				finish(context.DeadlineExceeded)
				cancel()
				return
			}
		}
	}()
	return func() bool {
		finish(nil)
		return context.Cause(waiting) == context.Canceled
	}
}

// close ends the current call. A further next resumes with a new one.
func (s *stream) close() {
	if s.cancel != nil {
		s.cancel()
	}
	s.call = nil
}
