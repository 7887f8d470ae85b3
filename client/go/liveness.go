package flotilla

import "time"

const (
	blameTime       = time.Second // how long calls avoid a node after it has failed one
	monitorInterval = 100 * time.Millisecond
	replyGrace      = 200 * time.Millisecond
	silenceLimit    = 5 * time.Second // a link that is overdue for this long is replaced
	largeBytes      = 16 << 10        // more than this takes a while on a slow network
	// Large calls work on networks as slow as half a megabit per second.
	timePerByte     = 16 * time.Microsecond
	maxTransferTime = 30 * time.Second
)

func (l *link) blame() { l.blamedUntil.Store(int64(clock() + blameTime)) }

// penalty is 0 for a healthy link, and highest for a silent one.
func (l *link) penalty(now time.Duration) time.Duration {
	if l.isOverdue.Load() {
		return 2 * blameTime
	}
	return max(0, time.Duration(l.blamedUntil.Load())-now)
}

func (l *link) silence() *Error { return unreachable("%s does not answer", l.address) }

// A debt is what a node has not answered. It answers every operation within its timeout, counted
// from the arrival.
type debt struct {
	due        time.Duration // a time of clock: when the next reply is due
	patientDue time.Duration // the same if no timeout were shorter than firstPatience
	transfer   time.Duration // how long a slow network may need for the requests
}

// debt takes the time at which data has last moved on the connection.
func (l *link) debt(movedAt time.Duration) debt {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := debt{due: never, patientDue: never}
	for _, s := range l.sent {
		// What moves may be the events of a watch, so it excuses the node only for a while.
		since := min(max(s.at, movedAt), max(s.at, l.answeredAt)+maxTransferTime) + replyGrace
		d.due = min(d.due, since+s.timeout)
		d.patientDue = min(d.patientDue, since+max(s.timeout, firstPatience))
		d.transfer = min(d.transfer+time.Duration(s.size)*timePerByte, maxTransferTime)
	}
	return d
}

// monitor moves calls away from a silent node, and in the end fails the link.
func (l *link) monitor(c *Client) {
	var moved int64
	var movedAt, aliveAt time.Duration
	// Only silence that the monitor has seen counts, since this process may have been paused.
	silentSince := never
	for sleep(l.ctx, monitorInterval) {
		signal(l.wakeSender) // a shard may have stalled, which frees its part of the window
		now := clock()
		if latest := l.conn.moved.Load(); latest != moved {
			moved, movedAt = latest, now
		}
		d := l.debt(movedAt)
		l.isOverdue.Store(now > d.due)
		if now <= d.patientDue {
			if silentSince = never; d.due == never {
				await(l.ctx, l.wakeMonitor)
			}
			continue
		}
		silentSince = min(silentSince, now)
		l.reroute(c, false)
		// Buffers on the way hide whether an upload moves. It may if the node itself is alive.
		mayMove := now-silentSince < d.transfer && l.probe()
		switch {
		case mayMove:
			aliveAt = clock()
			sleep(l.ctx, probeInterval)
		case l.conn.moved.Load() != moved: // during the probe
		case now-max(silentSince, aliveAt) > silenceLimit:
			l.fail(l.silence())
		default:
			l.reroute(c, true)
		}
	}
}

// reroute fails attempts so that they are repeated on another node, if one is responsive. Large
// calls would only make a slow network slower, and a write that cannot be repeated is better awaited.
func (l *link) reroute(c *Client, withLarge bool) {
	if other := c.topology.Load().choose(0, false, clock()); other == nil || other.isOverdue.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.evict(l.silence(), func(c *call, isLarge bool) bool {
		return (withLarge || !isLarge) && (c.effect != unrepeatable || c.id == 0)
	})
}
