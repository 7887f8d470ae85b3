package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"flotilla"
)

const listEnd = ","

func elements(list flotilla.Entry) []string {
	parts := strings.Split(string(list.Value), listEnd)
	return parts[:len(parts)-1]
}

func valueOrNull(entry flotilla.Entry) any {
	if entry.Version == 0 {
		return nil
	}
	return string(entry.Value)
}

func read(q *question) object {
	entry, err := q.client.Get(q.ctx, q.Key.text(), q.readOptions()...)
	if !errors.Is(err, flotilla.ErrNotFound) {
		check(err)
	}
	if q.F == "read-list" {
		return okAt(elements(entry), entry.Version)
	}
	return okAt(valueOrNull(entry), entry.Version)
}

func readMany(q *question) object {
	names, keys, options := q.Value.names(), q.Value.names(), q.readOptions()
	switch q.F {
	case "snapshot-get":
		options = append(options, flotilla.Snapshot())
	case "read-accounts":
		for i, name := range names {
			keys[i] = q.account(name)
		}
	}
	entries := must(q.client.GetMany(q.ctx, keys, options...))
	values, rows := object{}, []flotilla.OpResult{}
	for i, key := range keys {
		values[names[i]] = valueOrNull(entries[key])
		if n, err := strconv.Atoi(string(entries[key].Value)); err == nil && q.F == "read-accounts" {
			values[names[i]] = n
		}
		rows = append(rows, flotilla.OpResult{Entry: entries[key]})
	}
	if q.F == "snapshot-get" {
		return ok(values)
	}
	return okTogether(values, rows)
}

func scan(q *question) object {
	rows, limit := [][]string{}, flotilla.Limit(as[int](q.Value.field("limit")))
	for entry, err := range q.client.Scan(q.ctx, q.Value.keyRange(), q.readOptions(limit)...) {
		check(err)
		rows = append(rows, []string{entry.Key, string(entry.Value)})
	}
	return ok(rows)
}

func readAll(q *question) object {
	names, prefix := []string{}, q.account("")
	for entry, err := range q.client.Scan(q.ctx, flotilla.Prefix(prefix), q.readOptions()...) {
		check(err)
		names = append(names, entry.Key[len(prefix):])
	}
	return ok(names)
}

func write(q *question) object {
	return okAt(q.Value, must(q.client.Put(q.ctx, q.Key.text(), q.Value.bytes())))
}

func writeExpiring(q *question) object {
	ttl := flotilla.TTL(q.Value.at(1).duration())
	return okAt(q.Value, must(q.client.Put(q.ctx, q.Key.text(), q.Value.at(0).bytes(), ttl)))
}

func appendElement(q *question) object {
	return okAt(q.Value, must(q.client.Append(q.ctx, q.Key.text(), []byte(q.Value.text()+listEnd))))
}

// deleteKey and increment use a batch, because the checkers need the version.
func deleteKey(q *question) object {
	return okAt(q.Value, must(q.client.Batch(q.ctx, flotilla.OpDelete(q.Key.text())))[0].Version)
}

func increment(q *question) object {
	result := must(q.client.Batch(q.ctx, flotilla.OpIncrement(q.Key.text(), as[int64](q.Value))))[0]
	return okAt(result.Number, result.Version)
}

func swap(q *question) object {
	condition := flotilla.Absent(q.Key.text())
	if expected := q.Value.at(0); !expected.isNull() {
		condition = flotilla.Value(q.Key.text(), flotilla.Equal, expected.bytes())
	}
	version, err := q.client.CompareAndSwap(q.ctx, condition, q.Value.at(1).bytes())
	if errors.Is(err, flotilla.ErrConditionFailed) {
		return object{"type": "fail", "error": "MISMATCH", "version": nullIfZero(version)}
	}
	return okAt(q.Value, must(version, err))
}

func batch(q *question) object {
	return okTogether(q.Value, must(q.client.Batch(q.ctx, opsOf(q.Value)...)))
}

func opsOf(steps value) (ops []flotilla.Op) {
	for _, step := range as[[]value](steps) {
		switch f, key, operand := step.at(0).text(), step.at(1).text(), step.at(2); f {
		case "read":
			ops = append(ops, flotilla.OpGet(key))
		case "write":
			ops = append(ops, flotilla.OpPut(key, operand.bytes()))
		case "append":
			ops = append(ops, flotilla.OpAppend(key, []byte(operand.text()+listEnd)))
		case "increment":
			ops = append(ops, flotilla.OpIncrement(key, as[int64](operand)))
		case "delete":
			ops = append(ops, flotilla.OpDelete(key))
		default:
			check(fmt.Errorf("no batch has the operation %q", f))
		}
	}
	return ops
}
