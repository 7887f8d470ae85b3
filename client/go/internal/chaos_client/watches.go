package main

import (
	"context"
	"encoding/hex"
	"sync"
	"time"

	"flotilla"
)

const (
	maxBatchesPerPoll = 256 // under a steady load, batches never stop arriving
	nextBatchWait     = 2 * time.Millisecond
)

var watchers sync.Map // by name

type watcher struct {
	batches chan received
	err     error // set before batches is closed
	stop    context.CancelFunc
}

type received struct {
	flotilla.Changes
	at time.Time
}

func startWatcher(client *flotilla.Client, open value) *watcher {
	keys := open.keyRange()
	options := flotilla.WatchOptions{Cursor: must(hex.DecodeString(open.field("cursor").text())),
		InitialState: as[bool](open.field("initial_state")), Progress: open.field("progress_ms").duration()}
	ctx, stop := context.WithCancel(context.Background())
	w := &watcher{batches: make(chan received), stop: stop}
	go func() {
		defer close(w.batches)
		for changes, err := range client.Watch(ctx, keys, options) {
			if w.err = err; err == nil {
				select {
				case w.batches <- received{changes, time.Now()}:
				case <-ctx.Done():
				}
			}
		}
	}()
	return w
}

func poll(q *question) object {
	name := q.Value.field("watcher").text()
	if open := q.Value.field("open"); !open.isNull() {
		if old, found := watchers.Swap(name, startWatcher(q.client, open)); found {
			old.(*watcher).stop()
		}
	}
	w, found := watchers.Load(name)
	if !found {
		return failed(refusal("NOT_WATCHING"))
	}
	answer, responses := object{}, []object{}
	for _, batch := range w.(*watcher).take(q.Value.field("wait_ms").duration()) {
		events := [][]any{}
		for _, event := range batch.Events {
			var written any
			if event.Type == flotilla.EventPut {
				written = string(event.Value)
			}
			events = append(events, []any{event.Type, event.Key, written, event.Version})
		}
		responses = append(responses, object{"events": events, "synced": batch.Synced, "reset": batch.Reset})
		answer["cursor"], answer["lag_ms"] = hex.EncodeToString(batch.Cursor), nil
		if batch.Lag != flotilla.UnknownLag {
			answer["lag_ms"] = (batch.Lag + time.Since(batch.at)).Milliseconds() + 1
		}
	}
	answer["responses"] = responses
	return ok(answer)
}

func (w *watcher) take(wait time.Duration) (taken []received) {
	for ; len(taken) < maxBatchesPerPoll; wait = nextBatchWait {
		select {
		case batch, isOpen := <-w.batches:
			if !isOpen {
				if taken == nil {
					check(w.err) // otherwise the next poll reports it
				}
				return taken
			}
			taken = append(taken, batch)
		case <-time.After(wait):
			return taken
		}
	}
	return taken
}
