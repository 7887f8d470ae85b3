// Chaos_client carries out the calls of the chaos suite through the Go library. It speaks the
// protocol of chaos/programs/chaos_client.cc: each line of JSON on its standard input is a
// question, and gets one line on its standard output, in any order.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"flotilla"
)

var handlers = map[string]func(*question) object{
	"read": read, "read-settled": read, "read-list": read, "read-many": readMany,
	"read-accounts": readMany, "snapshot-get": readMany, "scan": scan, "read-all": readAll,
	"write": write, "add": write, "write-expiring": writeExpiring, "delete": deleteKey, "cas": swap,
	"increment": increment, "append": appendElement, "batch": batch,

	"batch-lists": batchLists, "transact-lists": transactLists, "open-accounts": openAccounts,
	"transfer": transfer, "txn-transfer": txnTransfer, "transact-transfer": transactTransfer,
	"transact-insert": transactInsert, "snapshot-scan": snapshotScan,

	"watch": poll, "watch-settled": poll, "acquire": acquire, "is-held": isHeld,
	"fenced-write": fencedWrite, "release": release, "abandon": abandon, "lease-settled": isLeaseAlive,
}

func main() {
	endpoints := flag.String("endpoints", "", "host:port,...")
	timeoutMs := flag.Int("timeout-ms", 5000, "of a call, all attempts together")
	flag.Parse()
	timeout := time.Duration(*timeoutMs) * time.Millisecond
	client, err := flotilla.New(flotilla.Config{Endpoints: []string{*endpoints}, Timeout: timeout})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	var calls sync.WaitGroup
	defer calls.Wait()
	input, output := json.NewDecoder(os.Stdin), log.New(os.Stdout, "", 0)
	for {
		q := &question{client: client}
		if err := input.Decode(q); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			q.ctx = ctx
			answer := q.perform()
			answer["id"] = q.ID
			output.Printf("%s", must(json.Marshal(answer)))
		})
	}
}
