package flotilla

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"time"
)

const (
	smallBytes = 1 << 10
	// The window for larger calls adapts between these sizes, so that they take about windowTime.
	minWindow, maxWindow = 4 << 20, 64 << 20
	windowTime           = 250 * time.Millisecond
	// After this time without an answer, the calls of a shard no longer take room from others.
	stallTime = 2 * firstPatience
)

// An outbox holds the calls that wait for a link, and decides which leave next. They are encoded
// only then, so one that waits needs no memory, and one that is withdrawn leaves no trace.
//
// Calls that are not small wait here for room in a window. In the node they would delay everything
// behind them in its log, and run even if their callers have given up.
type outbox struct {
	urgent, small lane
	bulk          map[int]*lane // by shard, so that one that is down holds up no others
	extraWindow   int           // beyond minWindow
	roundTrip     time.Duration // the slowest recent one
}

// A lane serves calls that would probably time out last. In the order of arrival, an overloaded
// link would send every call just before its deadline, and complete none.
type lane struct {
	timely, late list.List
	unanswered   int           // bytes
	activeAt     time.Duration // when it last sent a call or got an answer
}

func (l *lane) isEmpty() bool { return l.timely.Len()+l.late.Len() == 0 }

func (l *lane) first() *call { return cmp.Or(l.timely.Front(), l.late.Front()).Value.(*call) }

func (o *outbox) add(c *call) {
	switch {
	case c.urgent:
		c.moveTo(&o.urgent.timely)
	case c.size <= smallBytes:
		c.moveTo(&o.small.timely)
	default:
		if o.bulk[c.shard] == nil {
			o.bulk[c.shard] = new(lane)
		}
		c.moveTo(&o.bulk[c.shard].timely)
	}
}

// moveTo takes the call out of its queue, and appends it to another unless that is nil.
func (c *call) moveTo(queue *list.List) {
	if c.queue != nil {
		c.queue.Remove(c.place)
	}
	if c.queue, c.place = queue, nil; queue != nil {
		c.place = queue.PushBack(c)
	}
}

func (o *outbox) calls() (calls []*call) {
	for _, l := range slices.AppendSeq([]*lane{&o.urgent, &o.small}, maps.Values(o.bulk)) {
		for _, queue := range []*list.List{&l.timely, &l.late} {
			for place := queue.Front(); place != nil; place = place.Next() {
				calls = append(calls, place.Value.(*call))
			}
		}
	}
	return calls
}

// take hands over about one message each of urgent, small and bulk calls, and reports whether more
// may be ready. With a call, it passes its bulk lane or nil, and the bytes of its kind so far.
func (o *outbox) take(now time.Duration, send func(c *call, from *lane, bytes int)) (hasMore bool) {
	for _, l := range [...]*lane{&o.urgent, &o.small} {
		for calls, bytes := 0, 0; calls < maxBatchCalls && bytes < maxBatchBytes; calls++ {
			c := o.next(l, now)
			if c == nil {
				break
			}
			bytes += c.size
			send(c, nil, bytes)
		}
		hasMore = hasMore || !l.isEmpty()
	}
	return o.takeBulk(now, send) || hasMore
}

func (o *outbox) takeBulk(now time.Duration, send func(*call, *lane, int)) (hasMore bool) {
	room, bytes := minWindow+o.extraWindow, 0
	for shard, l := range o.bulk {
		if l.unanswered == 0 && l.isEmpty() {
			delete(o.bulk, shard)
		} else if now-l.activeAt < stallTime {
			room -= l.unanswered
		}
	}
	for _, l := range o.bulk { // the random order gives each shard its turn
		// A shard takes at most half of the room that the others leave.
		for l.unanswered < room {
			if bytes >= maxBatchBytes {
				return true
			}
			c := o.next(l, now)
			if c == nil {
				break
			}
			bytes, room = bytes+c.size, room-c.size
			l.unanswered, l.activeAt = l.unanswered+c.size, now
			send(c, l, bytes)
		}
	}
	return false
}

// next removes and returns the lane's next call whose caller still waits, or nil.
func (o *outbox) next(l *lane, now time.Duration) *call {
	for !l.isEmpty() {
		c := l.first()
		if c.queue == &l.timely && !c.urgent && c.deadline-now < 2*o.roundTrip {
			c.moveTo(&l.late)
		} else if c.moveTo(nil); !c.hasEnded(now) {
			return c
		}
	}
	return nil
}

func (o *outbox) noteRoundTrip(d time.Duration) { o.roundTrip = max(d, o.roundTrip-o.roundTrip/16) }

// release takes an answered call of a bulk lane out of the window.
func (o *outbox) release(from *lane, size int, took time.Duration) {
	if took > windowTime {
		o.extraWindow = max(o.extraWindow-size, 0)
	} else if !from.isEmpty() { // a window that is not used proves nothing
		o.extraWindow = min(o.extraWindow+size, maxWindow-minWindow)
	}
	from.unanswered, from.activeAt = from.unanswered-size, clock()
}
