package flotilla

import (
	"context"
	"slices"
	"time"

	"flotilla/internal/wire"
)

const maxTxnItems = 4096

// A Condition is a test that a key must pass for a write to happen.
type Condition struct{ message *wire.Condition }

func (c Condition) key() string { return string(c.message.GetKey()) }

// A Relation compares a property of a key, on the left, with an operand.
type Relation int32

// The relations.
const (
	Less           = Relation(wire.Comparison_RELATION_LESS)
	LessOrEqual    = Relation(wire.Comparison_RELATION_LESS_OR_EQUAL)
	Equal          = Relation(wire.Comparison_RELATION_EQUAL)
	NotEqual       = Relation(wire.Comparison_RELATION_NOT_EQUAL)
	GreaterOrEqual = Relation(wire.Comparison_RELATION_GREATER_OR_EQUAL)
	Greater        = Relation(wire.Comparison_RELATION_GREATER)
)

// Absent holds if there is no such key.
func Absent(key string) Condition {
	return Condition{&wire.Condition{Key: []byte(key), Expected: &wire.Condition_Absent{Absent: true}}}
}

// Exists holds if there is such a key.
func Exists(key string) Condition {
	return Condition{&wire.Condition{Key: []byte(key), Expected: &wire.Condition_Exists{Exists: true}}}
}

// Version compares the key's version, which is 0 for an absent key.
func Version(key string, is Relation, version uint64) Condition {
	if is == Equal {
		return Condition{&wire.Condition{Key: []byte(key), Expected: &wire.Condition_Version{Version: version}}}
	}
	return compare(key, is, &wire.Comparison{Operand: &wire.Comparison_Version{Version: version}})
}

// Value compares the key's value in byte order. It is false for an absent key.
func Value(key string, is Relation, value []byte) Condition {
	return compare(key, is, &wire.Comparison{Operand: &wire.Comparison_Value{Value: slices.Clone(value)}})
}

// Number compares the key's value as a decimal integer. An absent key counts as 0.
func Number(key string, is Relation, number int64) Condition {
	return compare(key, is, &wire.Comparison{Operand: &wire.Comparison_Number{Number: number}})
}

func compare(key string, is Relation, c *wire.Comparison) Condition {
	c.Relation = wire.Comparison_Relation(is)
	return Condition{&wire.Condition{Key: []byte(key), Expected: &wire.Condition_Compare{Compare: c}}}
}

// CreatedVersion holds if the key exists with this created version, such as a fencing token.
func CreatedVersion(key string, version uint64) Condition {
	return Condition{&wire.Condition{Key: []byte(key),
		Expected: &wire.Condition_CreatedVersion{CreatedVersion: version}}}
}

// RangeCount holds if the range has exactly count keys. It is only for transactions.
func RangeCount(keys Range, count uint64) Condition {
	expected := &wire.Condition_RangeCount{StartKey: []byte(keys.Start), EndKey: []byte(keys.End), Count: count}
	return Condition{&wire.Condition{Expected: &wire.Condition_RangeCount_{RangeCount: expected}}}
}

// An Op is one operation of a transaction.
type Op struct {
	key     string
	message *wire.WriteOperation
	err     error
}

// OpGet reads the key as the operations before it have left it.
func OpGet(key string) Op {
	return Op{key: key, message: &wire.WriteOperation{Operation: &wire.WriteOperation_Get_{
		Get: &wire.WriteOperation_Get{Key: []byte(key)}}}}
}

// OpPut is like [Client.Put].
func OpPut(key string, value []byte, options ...PutOption) Op {
	ttl, err := ttlOf(options...)
	return Op{key: key, err: err, message: &wire.WriteOperation{Operation: &wire.WriteOperation_Put_{
		Put: &wire.WriteOperation_Put{Key: []byte(key), Value: slices.Clone(value), TtlMs: ttl}}}}
}

// OpSetValue is a put that keeps the key's TTL, lease and created version.
func OpSetValue(key string, value []byte) Op {
	return Op{key: key, message: &wire.WriteOperation{Operation: &wire.WriteOperation_SetValue_{
		SetValue: &wire.WriteOperation_SetValue{Key: []byte(key), Value: slices.Clone(value)}}}}
}

// OpDelete is like [Client.Delete].
func OpDelete(key string) Op {
	return Op{key: key, message: &wire.WriteOperation{Operation: &wire.WriteOperation_Delete_{
		Delete: &wire.WriteOperation_Delete{Key: []byte(key)}}}}
}

// OpIncrement is like [Client.Increment].
func OpIncrement(key string, delta int64) Op {
	return Op{key: key, message: &wire.WriteOperation{Operation: &wire.WriteOperation_Increment_{
		Increment: &wire.WriteOperation_Increment{Key: []byte(key), Delta: delta}}}}
}

// OpAppend is like [Client.Append].
func OpAppend(key string, suffix []byte) Op {
	return Op{key: key, message: &wire.WriteOperation{Operation: &wire.WriteOperation_Append_{
		Append: &wire.WriteOperation_Append{Key: []byte(key), Value: slices.Clone(suffix)}}}}
}

// OpExpire is like [Client.Expire].
func OpExpire(key string, ttl time.Duration) Op {
	ms, err := ttlOf(TTL(ttl))
	return Op{key: key, err: err, message: &wire.WriteOperation{Operation: &wire.WriteOperation_Expire_{
		Expire: &wire.WriteOperation_Expire{Key: []byte(key), TtlMs: ms}}}}
}

// A Txn runs Then if all its conditions hold, and otherwise Else. Its keys may be in any shards,
// but with an Else they must share a hash slot.
type Txn struct {
	If         []Condition
	Then, Else []Op
}

// A TxnResult says which branch ran, and has one result for each of its operations.
type TxnResult struct {
	Succeeded bool
	Results   []OpResult
}

// An OpResult has the key and its version. After OpGet it has the whole entry.
type OpResult struct {
	Entry
	Number   int64 // the sum after OpIncrement
	NotFound bool  // OpGet, OpDelete or OpExpire found no key
}

// Batch applies the operations atomically, in any shards.
func (c *Client) Batch(ctx context.Context, ops ...Op) ([]OpResult, error) {
	result, err := c.Txn(ctx, Txn{Then: ops})
	return result.Results, err
}

// Txn runs a transaction atomically. A false condition is not an error.
func (c *Client) Txn(ctx context.Context, txn Txn) (TxnResult, error) {
	if items := max(len(txn.If), len(txn.Then), len(txn.Else)); items == 0 {
		return TxnResult{Succeeded: true}, nil
	} else if items > maxTxnItems {
		return TxnResult{}, invalid("a transaction has at most %d conditions and as many operations, not %d",
			maxTxnItems, items)
	}
	q, err := txn.request()
	if err != nil {
		return TxnResult{}, err
	}
	response, err := c.do(ctx, q)
	result, ops := TxnResult{Succeeded: response.GetTxn().GetSucceeded()}, txn.Else
	if result.Succeeded {
		ops = txn.Then
	}
	for i, each := range response.GetTxn().GetResults() {
		entry := decodeEntry(ops[i].key, each.Row)
		entry.Version = each.Version
		result.Results = append(result.Results, OpResult{entry, each.Number, each.NotFound})
	}
	return result, err
}

// request routes by the key with the lowest slot, whose shard coordinates the transaction.
func (txn Txn) request() (request, error) {
	message := new(wire.TxnRequest)
	q, home := request{name: "txn", message: message}, uint32(slotCount)
	use := func(key string) {
		if slot := slotOf(key); slot < home && key != "" {
			home, q.key = slot, key
		}
	}
	for _, condition := range txn.If {
		message.Conditions = append(message.Conditions, condition.message)
		use(condition.key())
	}
	var ops []*wire.WriteOperation
	for _, op := range slices.Concat(txn.Then, txn.Else) {
		if op.err != nil {
			return q, op.err
		} else if op.message == nil {
			return q, invalid("an operation is empty; make it with a function such as OpPut")
		}
		if op.message.GetGet() == nil {
			q.effect = exactlyOnce
		}
		ops = append(ops, op.message)
		use(op.key)
	}
	message.Then, message.Otherwise = ops[:len(txn.Then)], ops[len(txn.Then):]
	return q, nil
}
