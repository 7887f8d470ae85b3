package flotilla

import (
	"context"
	"iter"
	"time"

	"flotilla/internal/wire"
)

// This limits the release of a snapshot or lease, which would also run out by itself.
const cleanupTimeout = time.Second

// A shard drops a snapshot that is unused for a minute. A test shortens this interval.
var snapshotKeepAlive = 10 * time.Second

// A Range has the keys from Start up to but excluding End, in byte order. An empty End is unbounded.
type Range struct{ Start, End string }

// Prefix returns the range of the keys that begin with prefix.
func Prefix(prefix string) Range {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return Range{prefix, prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return Range{Start: prefix}
}

// Key returns the range that has only this key.
func Key(key string) Range { return Range{key, key + "\x00"} }

func (r Range) contains(key string) bool { return key >= r.Start && (r.End == "" || key < r.End) }

// Scan iterates over a range in key order, and resumes after failures. It reports each key at most
// once, and every key that exists throughout. An error is the last element.
// The client's timeout applies to each page, and a deadline of ctx to the whole scan.
func (c *Client) Scan(ctx context.Context, keys Range, options ...ReadOption) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		o := readOptionsOf(options)
		message := &wire.ScanRequest{StartKey: []byte(keys.Start), EndKey: []byte(keys.End),
			Consistency: o.consistency(), Reverse: o.reverse, KeysOnly: o.keysOnly, Limit: uint64(o.limit)}
		// The limit in the request counts down, so that it is right for a resumed scan.
		emit := func(row *wire.KeyValue) bool {
			if ctx.Err() != nil {
				yield(Entry{}, interrupted(ctx.Err(), nil))
				return false
			}
			if o.limit > 0 {
				message.Limit--
			}
			return yield(decodeEntry(string(row.Key), row), nil) && (o.limit == 0 || message.Limit > 0)
		}
		var err error
		switch {
		case o.limit < 0:
			err = invalid("the limit %d is negative", o.limit)
		case o.snapshot:
			err = c.scanSnapshot(ctx, message, emit)
		default:
			err = c.scanStream(ctx, message, o, emit)
		}
		if err != nil {
			yield(Entry{}, err)
		}
	}
}

func (c *Client) scanStream(ctx context.Context, message *wire.ScanRequest, o readOptions,
	emit func(*wire.KeyValue) bool) error {
	message.Header = &wire.RequestHeader{Traceparent: traceparentOf(ctx)}
	s := stream{retrier: c.retrier(ctx), method: "/flotilla.v1.KvService/Scan", request: message,
		slot: slotOf(string(message.StartKey)), stale: o.stale}
	defer s.close()
	for {
		var page wire.ScanResponse
		if err := s.next(&page); err != nil {
			return err
		}
		o.noteLag(page.State)
		for _, row := range page.Rows {
			if !emit(row) {
				return nil
			}
		}
		if message.PageToken = page.NextPageToken; len(message.PageToken) == 0 {
			return nil
		}
		s.deadline = deadlineOf(ctx, c.config.Timeout)
	}
}

func (c *Client) scanSnapshot(ctx context.Context, message *wire.ScanRequest,
	emit func(*wire.KeyValue) bool) error {
	key := string(message.StartKey)
	message.KeepSnapshot = true // so that the last page can be repeated too
	for {
		result, err := c.do(ctx, request{name: "snapshot_scan", key: key, message: message,
			patience: snapshotPatience})
		if err != nil {
			return err
		}
		page := result.GetSnapshotScan()
		if message.PageToken == nil {
			defer c.holdSnapshot(ctx, message, page.GetSnapshotToken())()
		}
		for _, row := range page.GetRows() {
			if !emit(row) {
				return nil
			}
		}
		if message.PageToken = page.GetNextPageToken(); len(message.PageToken) == 0 {
			return nil
		}
	}
}

// holdSnapshot keeps a snapshot open, however long the scan's loop takes for an entry.
func (c *Client) holdSnapshot(ctx context.Context, scan *wire.ScanRequest, token []byte) (release func()) {
	key, interval := string(scan.StartKey), snapshotKeepAlive
	firstRow := &wire.ScanRequest{StartKey: scan.StartKey, EndKey: scan.EndKey, PageToken: token,
		Reverse: scan.Reverse, PageSize: 1, KeysOnly: true, KeepSnapshot: true}
	holding, stop := context.WithCancel(ctx)
	c.spawn(func() {
		defer context.AfterFunc(c.ctx, stop)()
		for sleep(holding, interval) {
			// The first page uses all shards. If a failure lasts, the next page reports it.
			_, _ = c.do(holding, request{name: "snapshot_scan", key: key, message: firstRow})
		}
	})
	return func() {
		stop()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_, _ = c.do(ctx, request{name: "close_snapshot", key: key, message: firstRow})
	}
}
