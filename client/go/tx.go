package flotilla

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
)

// A Tx is one attempt of [Client.Transact]. Its reads are repeatable and see its own writes, which
// have no version or expiry time yet. A read that fails, except with [ErrNotFound], fails the
// transaction even if the function ignores the error.
//
// Use it from one goroutine, and only until the function returns.
type Tx struct {
	client   *Client
	ctx      context.Context
	reads    map[string]*Entry // as stored; nil for an absent key
	ranges   []Range           // disjoint; reads has all their keys
	writes   map[string][]Op   // only the first of a key may be a put or delete
	required []Condition
	err      error
}

// Put buffers an [OpPut], which removes the key's TTL and lease.
func (tx *Tx) Put(key string, value []byte, options ...PutOption) {
	tx.writes[key] = []Op{OpPut(key, value, options...)}
}

// Delete buffers an [OpDelete].
func (tx *Tx) Delete(key string) { tx.writes[key] = []Op{OpDelete(key)} }

// SetValue buffers an [OpSetValue], which keeps the key's TTL and lease.
func (tx *Tx) SetValue(key string, value []byte) { tx.add(OpSetValue(key, value)) }

// Increment buffers an [OpIncrement]. It reads nothing, and so causes no conflict.
func (tx *Tx) Increment(key string, delta int64) { tx.add(OpIncrement(key, delta)) }

// Append buffers an [OpAppend]. It reads nothing, and so causes no conflict.
func (tx *Tx) Append(key string, suffix []byte) { tx.add(OpAppend(key, suffix)) }

func (tx *Tx) add(op Op) { tx.writes[op.key] = append(tx.writes[op.key], op) }

// Require makes Transact fail with [ErrConditionFailed] unless the condition holds at the commit.
// The condition, such as [Lock.Fence], sees none of the attempt's writes.
func (tx *Tx) Require(condition Condition) { tx.required = append(tx.required, condition) }

// Get reads a key, or fails with [ErrNotFound]. The commit checks the key in both cases.
func (tx *Tx) Get(key string) (Entry, error) {
	entries, err := tx.GetMany([]string{key})
	entry, found := entries[key]
	if err == nil && !found {
		err = notFound(key)
	}
	return entry, err
}

// GetMany returns those of the keys that exist.
func (tx *Tx) GetMany(keys []string) (map[string]Entry, error) {
	missing := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		ops := tx.writes[key]
		return tx.hasRead(key) ||
			len(ops) > 0 && (ops[0].message.GetPut() != nil || ops[0].message.GetDelete() != nil)
	})
	stored, err := tx.client.GetMany(tx.ctx, missing)
	if tx.fail(err) != nil {
		return nil, tx.err
	}
	for _, key := range missing {
		tx.reads[key] = nil
		if entry, found := stored[key]; found {
			tx.reads[key] = &entry
		}
	}
	entries := make(map[string]Entry, len(keys))
	for _, key := range keys {
		if entry := tx.view(key); entry != nil {
			entries[key] = *entry
		}
	}
	return entries, tx.err
}

// Scan reads a range, and takes the options [Limit] and [Reverse]. The commit checks that no key
// was added, changed or deleted, up to the last entry if the limit was reached.
func (tx *Tx) Scan(keys Range, options ...ReadOption) ([]Entry, error) {
	o := readOptionsOf(options)
	if o.stale || o.snapshot || o.keysOnly || o.limit < 0 {
		return nil, tx.fail(invalid("a scan in a transaction takes only Reverse and a positive Limit"))
	}
	if keys.End != "" && keys.Start == keys.End {
		return nil, tx.err
	}
	known := slices.AppendSeq(slices.Collect(maps.Keys(tx.reads)), maps.Keys(tx.writes))
	known = slices.DeleteFunc(known, func(key string) bool { return !keys.contains(key) })
	// Keys that the attempt knows may not count for the limit, so it asks for that many more.
	most := min(cmp.Or(o.limit, maxTxnItems+1), maxTxnItems+1) + len(known)
	fetched := map[string]*Entry{}
	for entry, err := range tx.client.Scan(tx.ctx, keys, append(slices.Clip(options), Limit(most))...) {
		if err != nil {
			return nil, tx.fail(err)
		}
		if !tx.hasRead(entry.Key) {
			fetched[entry.Key] = &entry
		}
	}
	ordered := slices.AppendSeq(known, maps.Keys(fetched))
	slices.Sort(ordered)
	if o.reverse {
		slices.Reverse(ordered)
	}
	var entries []Entry
	for _, key := range slices.Compact(ordered) {
		if fetched[key] != nil {
			tx.reads[key] = fetched[key]
		}
		if entry := tx.view(key); entry != nil {
			entries = append(entries, *entry)
		}
		if o.limit > 0 && len(entries) == o.limit {
			if o.reverse {
				keys.Start = key
			} else {
				keys.End = Key(key).End
			}
			break
		}
	}
	if len(tx.reads) > maxTxnItems {
		return nil, tx.fail(invalid("a transaction reads at most %d keys", maxTxnItems))
	}
	tx.addRange(keys)
	return entries, tx.err
}

// fail keeps and returns the attempt's first error.
func (tx *Tx) fail(err error) error {
	tx.err = cmp.Or(tx.err, err)
	return tx.err
}

func (tx *Tx) hasRead(key string) bool {
	_, found := tx.reads[key]
	return found || slices.ContainsFunc(tx.ranges, func(r Range) bool { return r.contains(key) })
}

// addRange merges ranges that touch, because a transaction may count only 16.
func (tx *Tx) addRange(added Range) {
	var separate []Range
	for _, r := range tx.ranges {
		switch {
		case r.End != "" && r.End < added.Start, added.End != "" && added.End < r.Start:
			separate = append(separate, r)
		case r.End == "" || added.End == "":
			added = Range{Start: min(r.Start, added.Start)}
		default:
			added = Range{min(r.Start, added.Start), max(r.End, added.End)}
		}
	}
	tx.ranges = append(separate, added)
}

// view returns a copy of the entry after the attempt's writes, or nil if the key is absent.
func (tx *Tx) view(key string) *Entry {
	var entry Entry
	exists := tx.reads[key] != nil
	if exists {
		entry = *tx.reads[key]
	}
	for _, op := range tx.writes[key] {
		next := Entry{Key: key, IsLeased: entry.IsLeased}
		switch m := op.message; {
		case m.GetPut() != nil || m.GetDelete() != nil:
			next.Value, next.IsLeased = m.GetPut().GetValue(), false
		case m.GetSetValue() != nil:
			next.Value = m.GetSetValue().Value
		case entry.IsHash:
			tx.fail(invalid("the key %q holds a Redis hash or another collection", key))
		case m.GetAppend() != nil:
			next.Value = slices.Concat(entry.Value, m.GetAppend().Value)
		case exists:
			next.Value = tx.sum(entry, m.GetIncrement().Delta)
		default:
			next.Value = strconv.AppendInt(nil, m.GetIncrement().Delta, 10)
		}
		entry, exists = next, op.message.GetDelete() == nil
	}
	if !exists {
		return nil
	}
	entry.Value = slices.Clone(entry.Value)
	return &entry
}

func (tx *Tx) sum(entry Entry, delta int64) []byte {
	n, err := strconv.ParseInt(string(entry.Value), 10, 64)
	if err != nil || strconv.FormatInt(n, 10) != string(entry.Value) { // the cluster refuses +1 and 01
		tx.fail(newError(codes.FailedPrecondition, ErrNotANumber, "%q holds no integer", entry.Key))
	} else if (n+delta > n) != (delta > 0) {
		tx.fail(newError(codes.OutOfRange, ErrNumberOverflow, "%q would overflow", entry.Key))
	}
	return strconv.AppendInt(nil, n+delta, 10)
}

// conditions hold while all that the attempt has read is unchanged. A new key changes the count of
// its range, unless another has gone, whose version then differs.
func (tx *Tx) conditions() []Condition {
	var conditions []Condition
	counts := make([]uint64, len(tx.ranges))
	for key, entry := range tx.reads {
		if entry == nil {
			conditions = append(conditions, Absent(key))
			continue
		}
		conditions = append(conditions, Version(key, Equal, entry.Version))
		if i := slices.IndexFunc(tx.ranges, func(r Range) bool { return r.contains(key) }); i >= 0 {
			counts[i]++
		}
	}
	for i, r := range tx.ranges {
		conditions = append(conditions, RangeCount(r, counts[i]))
	}
	return conditions
}
