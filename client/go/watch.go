package flotilla

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"

	"flotilla/internal/wire"
)

// Each watch is a gRPC call. A node allows 2,000 on a connection, and scans need some of them.
const maxWatches = 1500

// An EventType says what happened to a key.
type EventType string

const (
	EventPut    EventType = "PUT"
	EventDelete EventType = "DELETE" // also when the key's lease was revoked
	EventExpire EventType = "EXPIRE" // the key's TTL or lease has run out
)

// An Event is one change. After a deletion or expiry, the entry has only a key and a version.
type Event struct {
	Type EventType
	Entry
}

// UnknownLag is the lag of a watch that cannot tell how far it is behind.
const UnknownLag = never

// Changes is one batch of a watch. It never ends within the events of one write to a hash slot.
type Changes struct {
	Reset  bool // a listing begins, or begins again: discard all keys before applying the events
	Events []Event
	Synced bool          // the listing is complete, or none was requested
	Cursor []byte        // resumes after this batch; empty unless Synced
	Lag    time.Duration // every change that is older than this has been reported
}

// WatchOptions say where a watch begins. By default it reports the changes after its first batch.
type WatchOptions struct {
	// Cursor resumes an earlier watch of the same range.
	Cursor []byte
	// InitialState first lists the existing keys, unless there is a cursor. It also lists them
	// again where the watch would fail with ErrCompacted.
	InitialState bool
	// Progress is the interval of an idle watch's empty batches, by which the client also notices
	// a silent node. It is from 100 ms to a minute, and 10 seconds by default.
	Progress time.Duration
}

// Watch iterates over the changes to a range, once each and without gaps. The changes of one hash
// slot are in order. The watch starts with the loop, and its first batch comes at once. From then
// on it resumes after failures until the loop or ctx ends. An error is the last element.
func (c *Client) Watch(ctx context.Context, keys Range, options WatchOptions) iter.Seq2[Changes, error] {
	return func(yield func(Changes, error) bool) {
		defer c.watches.Add(-1)
		if c.watches.Add(1) > maxWatches {
			yield(Changes{}, newError(codes.ResourceExhausted, ErrQuotaExceeded,
				"a client has at most %d watches; watch a prefix instead of its keys", maxWatches))
		} else if err := c.watch(ctx, keys, options, yield); err != nil {
			yield(Changes{}, err)
		}
	}
}

func (c *Client) watch(ctx context.Context, keys Range, o WatchOptions, yield func(Changes, error) bool) *Error {
	progress := cmp.Or(o.Progress, 10*time.Second)
	if progress < 100*time.Millisecond || progress > time.Minute {
		return invalid("the progress interval must be from 100ms to 1m, not %v", progress)
	}
	message := &wire.WatchRequest{StartKey: []byte(keys.Start), EndKey: []byte(keys.End),
		Cursor: o.Cursor, InitialState: o.InitialState, ProgressIntervalMs: uint32(progress.Milliseconds())}
	if keys == Key("") {
		return invalid("the key is empty")
	} else if keys == Key(keys.Start) {
		message.Key, message.StartKey, message.EndKey = message.StartKey, nil, nil
	}
	s := stream{retrier: c.retrier(ctx), method: "/flotilla.v1.WatchService/Watch", request: message,
		slot: rand.Uint32N(slotCount), quiet: progress}
	defer s.close()
	var changes Changes
	for started := false; ; {
		var response wire.WatchResponse
		switch err := s.next(&response); {
		case err == nil:
		case err.Reason == ErrCompacted && o.InitialState && len(message.Cursor) > 0:
			message.Cursor = nil
			continue
		case err.Reason == ErrQuotaExceeded && started && s.source != nil:
			s.source.blame() // another node may have room
			if err := s.backOff(err); err != nil {
				return err
			}
			continue
		default:
			return err
		}
		started, s.deadline = true, never
		// A new call repeats the part of a write that the last one had sent.
		if s.responses == 1 || response.Reset_ {
			changes = Changes{Reset: response.Reset_}
		}
		changes.add(&response, clock()-s.openedAt)
		if response.Partial {
			continue
		}
		message.Cursor = bytes.Clone(response.Cursor)
		if !yield(changes, nil) {
			return nil
		}
		changes = Changes{}
	}
}

// add takes a response of a call that was sent age ago.
func (c *Changes) add(response *wire.WatchResponse, age time.Duration) {
	for _, event := range response.Events {
		kind := EventDelete
		switch event.Type {
		case wire.WatchEvent_TYPE_PUT:
			kind = EventPut
		case wire.WatchEvent_TYPE_EXPIRE:
			kind = EventExpire
		}
		c.Events = append(c.Events, Event{kind, decodeEntry(string(event.Row.GetKey()), event.Row)})
	}
	c.Synced, c.Cursor, c.Lag = response.Synced, response.Cursor, UnknownLag
	if response.LagMs != nil {
		inBuffers := max(0, age-duration(response.ElapsedMs))
		c.Lag = duration(*response.LagMs) + inBuffers
	}
}
