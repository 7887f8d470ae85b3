package flotilla

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"flotilla/internal/wire"
)

const (
	// A shard keeps twice as many unacknowledged results of a session.
	sessionWindow = 2048
	// A token is valid in all shards for ten minutes, which leaves six for retries.
	sessionLifetime = 4 * time.Minute
	// Writes wait this long for a session that another write opens, whose shard may be down.
	openingPatience = 100 * time.Millisecond
)

// A session numbers writes, so that the cluster applies each of them once.
type session struct {
	token    []byte
	expires  time.Duration // a time of clock, from which it takes no new writes
	next     uint64
	lowest   atomic.Uint64       // the lowest sequence in use, or else next
	resumeAt uint64              // it takes no new writes until lowest has reached this
	inUse    [sessionWindow]bool // by sequence, modulo the window
}

// sessions has one session, and further ones while a stuck write or many callers fill its window.
type sessions struct {
	mu          sync.Mutex
	open        []*session
	opened      chan struct{} // closed when an opening ends; nil if nobody waits for that
	nextOpening time.Duration // a time of clock
}

// join gives the call a session and a sequence. If necessary, the shard of key opens a session.
func (s *sessions) join(r *retrier, c *call, key string) (err *Error) {
	for err == nil {
		now := clock()
		s.mu.Lock()
		if s.admit(c, now) {
			s.mu.Unlock()
			return nil
		}
		if s.opened == nil {
			s.opened = make(chan struct{})
		}
		opened, wait := s.opened, s.nextOpening-now
		if wait <= 0 {
			s.nextOpening = now + openingPatience
		}
		s.mu.Unlock()
		if wait <= 0 {
			err = s.add(r, key)
		} else if _, err = r.link(0, false); err == nil { // for a telling error if no node is up
			err = r.wait(wait, opened)
		}
	}
	return err
}

func (s *sessions) admit(c *call, now time.Duration) bool {
	for len(s.open) > 0 && now >= s.open[0].expires {
		s.open = s.open[1:]
	}
	for _, each := range s.open {
		if lowest := each.lowest.Load(); each.next-lowest < sessionWindow && lowest >= each.resumeAt {
			c.session, c.sequence = each, each.next
			each.inUse[each.next%sessionWindow] = true
			each.next++
			return true
		}
	}
	return false
}

func (s *sessions) add(r *retrier, key string) *Error {
	result, err := r.do(request{name: "open_session", key: key, urgent: true,
		message: &wire.OpenSessionRequest{Key: []byte(key), AllShards: true}})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.opened != nil {
		close(s.opened)
	}
	s.opened, s.nextOpening = nil, 0
	if err != nil && err.Code != codes.Unimplemented {
		return err
	}
	if !result.GetOpenSession().GetAllShards() {
		return newError(codes.Unimplemented, ErrUnsupported,
			"writes need cluster version 4: upgrade the cluster's nodes, and run flotilla cluster upgrade")
	}
	opened := &session{token: result.GetOpenSession().SessionToken, expires: clock() + sessionLifetime, next: 1}
	opened.lowest.Store(1)
	s.open = append(s.open, opened)
	return nil
}

// leave gives up the call's sequence, if it has one.
func (s *sessions) leave(c *call) {
	left := c.session
	if left == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	left.inUse[c.sequence%sessionWindow] = false
	lowest := left.lowest.Load()
	for lowest < left.next && !left.inUse[lowest%sessionWindow] {
		lowest++
	}
	left.lowest.Store(lowest)
	c.session, c.sequence = nil, 0
}

// suspend keeps new writes out of the call's session until its oldest write has ended. Dropping the
// session would leave its results in the shard, which would soon have to evict sessions.
func (s *sessions) suspend(c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.session.resumeAt = c.session.lowest.Load() + 1
}

func (s *sessions) drop(lost *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(each *session) bool { return each == lost })
}
