// Command asynq runs asynq's operations on many tasks. Each but the first is one script.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/hibiken/asynq"
)

const (
	queue     = "bulk"
	producers = 50
	pageSize  = 1000
)

type lister func(queue string, options ...asynq.ListOption) ([]*asynq.TaskInfo, error)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func report(name string, wanted int, list lister, operation func()) {
	began := time.Now()
	operation()
	seconds := time.Since(began).Seconds()
	ids := map[string]bool{}
	for page, more := 1, true; more; page++ {
		tasks := must(list(queue, asynq.Page(page), asynq.PageSize(pageSize)))
		for _, task := range tasks {
			ids[task.ID] = true
		}
		more = len(tasks) > 0
	}
	fmt.Printf("%s\t%d\t%d\t%.2f\n", name, wanted, len(ids), seconds)
}

func main() {
	store := must(asynq.ParseRedisURI(os.Args[1]))
	jobs := must(strconv.Atoi(os.Args[2]))
	client, inspector := asynq.NewClient(store), asynq.NewInspector(store)
	enqueue := func(count int, options ...asynq.Option) {
		var all sync.WaitGroup
		task := asynq.NewTask("mail", make([]byte, 200), append(options, asynq.Queue(queue))...)
		for first := range producers {
			all.Go(func() {
				for n := first; n < count; n += producers {
					must(client.Enqueue(task))
				}
			})
		}
		all.Wait()
	}
	pending := inspector.ListPendingTasks

	// The archive keeps only the last 10,000 tasks.
	archived := min(jobs, 9_000)
	enqueue(archived)
	report("archive", archived, inspector.ListArchivedTasks, func() { must(inspector.ArchiveAllPendingTasks(queue)) })
	report("enqueue", 4*jobs-archived, pending, func() { enqueue(4*jobs - archived) })
	report("retry", 4*jobs, pending, func() { must(inspector.RunAllArchivedTasks(queue)) })
	enqueue(jobs, asynq.ProcessIn(time.Hour))
	report("fall due", 5*jobs, pending, func() { must(inspector.RunAllScheduledTasks(queue)) })
	report("list", 5*jobs, pending, func() { must(pending(queue, asynq.PageSize(jobs))) })
	report("empty", 0, pending, func() { must(inspector.DeleteAllPendingTasks(queue)) })
}
