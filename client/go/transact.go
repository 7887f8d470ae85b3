package flotilla

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
)

const transactTimeout = 30 * time.Second

// The pause after a conflict is random, up to a multiple of the attempt's duration. The multiple
// falls again, or the callers that have lost most often would try least often.
var pauseFactors = [...]time.Duration{0, 4, 16, 32, 32, 16, 16, 8, 8, 4}

// Transact runs fn as one strictly serializable transaction. If fn returns nil, its writes are
// applied on the condition that nothing it has read has changed. Otherwise its error is returned,
// under the same condition. After a change fn runs again, so it should have no side effects, and
// must not panic or loop on values that never existed together.
//
// Transact never runs fn again after a commit whose outcome is unknown. It gives up with
// [ErrConflict] when ctx ends, or after 30 seconds if ctx has no deadline.
func (c *Client) Transact(ctx context.Context, fn func(*Tx) error) error {
	r := c.retrier(ctx)
	r.deadline = deadlineOf(ctx, transactTimeout)
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		// The last attempt gets time to finish, so that conflicts alone leave no outcome unknown.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, transactTimeout+min(c.config.Timeout, never))
		defer cancel()
	}
	end := r.ended(clock())
	for conflicts := 0; end == nil; conflicts++ {
		began := time.Now()
		tx := &Tx{client: c, ctx: ctx, reads: map[string]*Entry{}, writes: map[string][]Op{}}
		conflict, err := tx.finish(fn(tx))
		if !conflict {
			return err
		}
		took := min(time.Since(began), 100*time.Millisecond)
		if conflicts == 0 && len(tx.writes) > 0 {
			defer c.turns.take(&r, tx.contestedKey())()
		}
		r.last = newError(codes.Aborted, ErrConflict,
			"other writers changed what the transaction read during each of %d attempts", conflicts+1)
		end = r.wait(rand.N(1+took*pauseFactors[min(conflicts, len(pauseFactors)-1)]), nil)
	}
	return end
}

// finish commits the attempt, or checks that the function's result rests on current reads.
func (tx *Tx) finish(result error) (conflict bool, err error) {
	if tx.err != nil {
		result = tx.err
		// Only these errors can follow from values that never existed together.
		if e, ok := errors.AsType[*Error](result); !ok || !e.isResult() && e.Reason != ErrInvalidRequest {
			return false, result
		}
	}
	if result != nil || len(tx.writes)+len(tx.required) == 0 {
		return tx.confirm(result)
	}
	commit := Txn{If: append(tx.conditions(), tx.required...)}
	for _, key := range slices.Sorted(maps.Keys(tx.writes)) {
		commit.Then = append(commit.Then, tx.writes[key]...)
	}
	done, err := tx.client.Txn(tx.ctx, commit)
	if errors.Is(err, ErrInvalidRequest) && !errors.Is(err, ErrMaybeApplied) {
		return tx.confirm(err) // it was refused before its conditions were checked
	}
	if err != nil || done.Succeeded {
		return metLocks(err), err
	}
	// The response does not say which condition was false.
	if done, err = tx.client.Txn(tx.ctx, Txn{If: tx.required}); err != nil || done.Succeeded {
		return done.Succeeded || metLocks(err), err
	}
	return tx.checkReads(conditionFailed()) // even a single read is older than that check
}

// confirm returns result if the attempt's reads are current.
func (tx *Tx) confirm(result error) (conflict bool, err error) {
	if len(tx.reads) <= 1 && len(tx.ranges) == 0 {
		return false, result // one read is of one moment by itself
	}
	return tx.checkReads(result)
}

func (tx *Tx) checkReads(result error) (conflict bool, err error) {
	check, err := tx.client.Txn(tx.ctx, Txn{If: tx.conditions()})
	if err != nil {
		return metLocks(err), err
	}
	return !check.Succeeded, result
}

// contestedKey guesses what the attempt's rivals have in common with it.
func (tx *Tx) contestedKey() string {
	if len(tx.ranges) > 0 {
		return tx.ranges[0].Start
	}
	written := slices.Sorted(maps.Keys(tx.writes))
	return written[max(0, slices.IndexFunc(written, tx.hasRead))]
}

func metLocks(err error) bool {
	return errors.Is(err, ErrTxnConflict) && !errors.Is(err, ErrMaybeApplied)
}

// turns lets the callers of one client that have lost a race for a key retry one after the other.
// It only saves attempts; the conditions of the commit make them correct.
type turns [64]chan struct{}

func newTurns() (t turns) {
	for i := range t {
		t[i] = make(chan struct{}, 1)
	}
	return t
}

// take waits for a second at most, because the caller in front may be stuck.
func (t *turns) take(r *retrier, key string) (release func()) {
	turn := t[int(slotOf(key))%len(t)]
	select {
	case turn <- struct{}{}:
		return func() { <-turn }
	case <-r.ctx.Done():
	case <-r.client.ctx.Done():
	case <-time.After(time.Second):
	}
	return func() {}
}
