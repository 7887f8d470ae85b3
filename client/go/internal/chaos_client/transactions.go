package main

import (
	"errors"
	"strconv"

	"flotilla"
)

func batchLists(q *question) object {
	steps := as[[][3]any](q.Value)
	for i, result := range must(q.client.Batch(q.ctx, opsOf(q.Value)...)) {
		if steps[i][0] == "read" {
			steps[i][2] = elements(result.Entry)
		}
	}
	return ok(steps)
}

func transactLists(q *question) object {
	steps := as[[][3]any](q.Value)
	check(q.client.Transact(q.ctx, func(tx *flotilla.Tx) error {
		for i, step := range as[[]value](q.Value) {
			if steps[i][0] == "append" {
				tx.Append(step.at(1).text(), []byte(step.at(2).text()+listEnd))
				continue
			}
			list, err := tx.Get(step.at(1).text())
			if err != nil && !errors.Is(err, flotilla.ErrNotFound) {
				return err
			}
			steps[i][2] = elements(list)
		}
		return nil
	}))
	return ok(steps)
}

func openAccounts(q *question) object {
	var txn flotilla.Txn
	for key, balance := range as[map[string]value](q.Value) {
		txn.If = append(txn.If, flotilla.Absent(key))
		txn.Then = append(txn.Then, flotilla.OpPut(key, balance.bytes()))
	}
	must(q.client.Txn(q.ctx, txn))
	return ok(nil)
}

// balancesAfter moves the question's amount from the first account to the second.
func balancesAfter(q *question, keys []string, rows map[string]flotilla.Entry) ([][]byte, error) {
	amount := as[int](q.Value.at(2))
	from, _ := strconv.Atoi(string(rows[keys[0]].Value)) // an absent account is empty
	to, _ := strconv.Atoi(string(rows[keys[1]].Value))
	if from < amount {
		return nil, refusal("INSUFFICIENT")
	}
	return [][]byte{[]byte(strconv.Itoa(from - amount)), []byte(strconv.Itoa(to + amount))}, nil
}

func commit(q *question, txn flotilla.Txn) []flotilla.OpResult {
	result := must(q.client.Txn(q.ctx, txn))
	if !result.Succeeded {
		check(refusal("MISMATCH"))
	}
	return result.Results
}

func payment(q *question, keys ...string) (txn flotilla.Txn) {
	rows := must(q.client.GetMany(q.ctx, keys))
	for i, balance := range must(balancesAfter(q, keys, rows)) {
		txn.If = append(txn.If, flotilla.Version(keys[i], flotilla.Equal, rows[keys[i]].Version))
		txn.Then = append(txn.Then, flotilla.OpPut(keys[i], balance))
	}
	return txn
}

func transfer(q *question) object {
	txn := payment(q, q.account(q.Value.at(0).text()), q.account(q.Value.at(1).text()))
	return okTogether(q.Value, commit(q, txn))
}

func txnTransfer(q *question) object {
	txn := payment(q, q.Value.at(0).text(), q.Value.at(1).text())
	txn.Then = append(txn.Then, flotilla.OpIncrement(q.Value.at(3).text(), 1))
	commit(q, txn)
	return ok(object{"attempts": 1})
}

func transactTransfer(q *question) object {
	keys, attempts := []string{q.Value.at(0).text(), q.Value.at(1).text()}, 0
	check(q.client.Transact(q.ctx, func(tx *flotilla.Tx) error {
		attempts++
		rows, err := tx.GetMany(keys)
		if err != nil {
			return err
		}
		balances, err := balancesAfter(q, keys, rows)
		for i, balance := range balances {
			tx.Put(keys[i], balance)
		}
		tx.Increment(q.Value.at(3).text(), 1)
		return err
	}))
	return ok(object{"attempts": attempts})
}

func transactInsert(q *question) object {
	seen := object{}
	check(q.client.Transact(q.ctx, func(tx *flotilla.Tx) error {
		clear(seen)
		rows, err := tx.Scan(q.Value.keyRange())
		for _, row := range rows {
			seen[row.Key] = string(row.Value)
		}
		if len(rows) < as[int](q.Value.field("limit")) {
			tx.Put(q.Key.text(), []byte(strconv.Itoa(len(rows))))
		}
		return err
	}))
	return ok(seen)
}

func snapshotScan(q *question) object {
	rows := object{}
	for entry, err := range q.client.Scan(q.ctx, q.Value.keyRange(), flotilla.Snapshot()) {
		check(err)
		rows[entry.Key] = string(entry.Value)
	}
	return ok(rows)
}
