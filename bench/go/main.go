// This program puts random keys from many goroutines that share one client of Flotilla or etcd.
// It prints a report with the fields of the C++ load generator.
package main

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"

	"flotilla"
)

var (
	store      = flag.String("store", "flotilla", "flotilla or etcd")
	endpoints  = flag.String("endpoints", "", "host:port,...")
	callers    = flag.Uint("callers", 256, "the number of goroutines")
	keyCount   = flag.Uint("keys", 100_000, "the number of keys")
	valueBytes = flag.Uint("value-bytes", 256, "the size of a value")
	warmUp     = flag.Float64("warm-up", 1, "seconds before the measurement")
	seconds    = flag.Float64("seconds", 3, "seconds of the measurement")
	serverPids = flag.String("server-pids", "", "the processes whose CPU time is reported")
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// connect returns a function that puts noise under a key. Any failure ends the program.
func connect() func(key string) {
	const offsets = 16 << 20
	noise := make([]byte, offsets+*valueBytes)
	cryptorand.Read(noise)
	ctx, addresses := context.Background(), strings.Split(*endpoints, ",")
	if *store == "etcd" {
		client, text := must(etcd.New(etcd.Config{Endpoints: addresses})), string(noise)
		return func(key string) { must(client.Put(ctx, key, text[rand.N(offsets):][:*valueBytes])) }
	}
	client := must(flotilla.New(flotilla.Config{Endpoints: addresses}))
	return func(key string) { must(client.Put(ctx, key, noise[rand.N(offsets):][:*valueBytes])) }
}

func cpuMicroseconds(pids string) (sum float64) {
	const userTime, systemTime, tick = 11, 12, 10_000
	for pid := range strings.FieldsSeq(strings.ReplaceAll(pids, ",", " ")) {
		stat := string(must(os.ReadFile("/proc/" + pid + "/stat")))
		_, afterName, _ := strings.CutLast(stat, ")")
		fields := strings.Fields(afterName)
		sum += tick * float64(must(strconv.Atoi(fields[userTime]))+must(strconv.Atoi(fields[systemTime])))
	}
	return sum
}

// counters returns the totals that the report gives per operation.
func counters() map[string]float64 {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return map[string]float64{"generator_cpu_us": cpuMicroseconds("self"),
		"server_cpu_us": cpuMicroseconds(*serverPids), "allocations": float64(memory.Mallocs)}
}

func main() {
	flag.Parse()
	if *store != "flotilla" && *store != "etcd" || *keyCount == 0 {
		log.Fatal("--store must be flotilla or etcd, and --keys at least 1")
	}
	put, keys := connect(), make([]string, *keyCount)
	for i := range keys {
		keys[i] = fmt.Sprintf("%016d", i)
	}
	begin := time.Now().Add(time.Duration(*warmUp * 1e9))
	end := begin.Add(time.Duration(*seconds * 1e9))
	latencies := make([][]time.Duration, *callers)
	var started atomic.Int64
	var group sync.WaitGroup
	for i := range latencies {
		group.Go(func() {
			for now := time.Now(); now.Before(end); started.Add(1) {
				sent := now
				put(keys[rand.N(len(keys))])
				if now = time.Now(); now.After(begin) && now.Before(end) {
					latencies[i] = append(latencies[i], now.Sub(sent))
				}
			}
		})
	}
	time.Sleep(time.Until(begin))
	before := counters()
	time.Sleep(time.Until(end))
	after := counters()
	group.Wait()

	all := slices.Sorted(slices.Values(slices.Concat(latencies...)))
	if len(all) == 0 {
		log.Fatal("no put ended within the measured time")
	}
	count := float64(len(all))
	report := map[string]any{"callers": *callers, "operations": len(all), "per_s": count / *seconds,
		"started": started.Load(), "failures": 0, "unmeasured_failures": 0, "first_failure": ""}
	for name, share := range map[string]float64{"p50_ms": 0.5, "p99_ms": 0.99, "p999_ms": 0.999, "max_ms": 1} {
		report[name] = all[int(share*(count-1))].Seconds() * 1000
	}
	for name := range after {
		report[name] = (after[name] - before[name]) / count
	}
	fmt.Printf("%s\n", must(json.Marshal(report)))
}
