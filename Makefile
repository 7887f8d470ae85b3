# scripts/run carries out the targets. `make help` prints the comments that begin with two hashes.

.DEFAULT_GOAL := help

demo:               ## three nodes, a real data set, a killed leader: see it work
up:                 ## start a local cluster of three nodes in the background
down:               ## stop that cluster
build:              ## build the release binaries into build/release
test:               ## unit, simulator and integration tests, and a short chaos run (ONLY=redis)
release-check:      ## every check, in stages of two hours (STAGE=n, ONLY=fuzz,mutants, AGAIN=1)

## More demos
reshard-demo:       ## nodes come, go and die, shards split and move, all under load (SIZE_MB=300)
coordination-demo:  ## a lock and a watch survive a pause, a killed leader and a split
bank-demo:          ## transfers across shards keep their total through kills, splits and a restore

## Working on the code
setup:              ## install the packages that everything needs
format:             ## format all C++ files
lint:               ## clang-tidy and clang-format on all files
console-pictures:   ## retake the pictures of docs/console.md
clean:              ## remove what the build made

## More tests
test-all:           ## the thorough suite (AFTER_TEST=1: not), ASan, lint, drills and consumers
test-asan:          ## the tests under AddressSanitizer and UndefinedBehaviorSanitizer
test-tsan:          ## the unit tests under ThreadSanitizer
docs-test:          ## run the commands of the manual and compare their output (PAGES=a.md)
fuzz:               ## feed the parsers with mutated inputs (ROUNDS=200000, SEED=n, ONLY=name)

## Simulation
sim:                ## simulate new seeds (SEEDS=500), or one (SEED=n) with its trace
sim-large:          ## simulate 100 nodes and 4,000 shards, and count what they cost (SEED=n)
sim-coverage:       ## which lines the simulator never runs
mutants:            ## plant bugs, one at a time: the simulator must find each (ONLY=name)

## Real nodes under faults (docs/chaos.md)
chaos:              ## break real nodes under load, judge the answers, draw a report (MINUTES=5)
chaos-matrix:       ## every workload under every fault; it resumes (CELL_S=20)
chaos-controls:     ## stores broken on purpose: the checkers must detect each
clients-test:       ## the Go and Python libraries under partitions, kills and splits (MINUTES=2)
soak:               ## all workloads on one ageing cluster (MINUTES=120, CONTINUE=dir, CONTROL=1)
check-history:      ## judge any history (FILE=history.jsonl)

## Drills
backup-test:        ## back up under load, destroy the cluster, restore it into five nodes
security-test:      ## TLS, users and limits: check every port, and measure what they cost
upgrade-test:       ## from each release to this build and back, under load (FROM=last)
redis-apps-test:    ## job queues, locks and caches of Redis libraries, under faults (JOBS=10000)
migration-test:     ## copy from etcd, Redis and Flotilla under load, and switch (ONLY=etcd)
recovery:           ## leaders killed, cut off and connected again: how long clients wait
scale-test:         ## fill, restart, replace a node, split, back up (SIZE_GB=5, ONE_SHARD=1)
compose-test:       ## the docker-compose cluster: as the manual shows it, and under faults
kubernetes-test:    ## the Kubernetes manifests: their types, and their commands in containers

## Benchmarks (docs/performance.md)
bench:              ## the headline figures beside etcd (ROUNDS=3)
bench-smoke:        ## a short benchmark beside etcd
bench-real:         ## large data, many shards and processes, TTLs (ONLY=growth, SCALE=0.05)
bench-full:         ## every dimension, with pictures; it resumes (ONLY=shards,ycsb)
bench-redis:        ## commands, scripts and queues, beside one Redis (ROUNDS=3, RUN_S=3, ONLY=lock)
bench-coordination: ## watches, leases and locks, beside etcd (ROUNDS=3)
bench-txn:          ## transactions beside etcd, and snapshot reads (ONLY=hot, LOAD_S=n)
bench-shards:       ## a split, a move and idle shards: pause, time, memory (SIZE_MB=1000)
bench-zones:        ## three zones that are 30 ms apart: latency, throughput and elections

## Packaging
release:            ## packages, image, wheel and tarball into out/release; try them (TRY=0: not)
package:            ## build Debian packages into out/packages, and try them (TRY=0: not)
image:              ## build the Docker image from the release binaries
sbom:               ## list what the packages and the image contain, into out/sbom
check-dependencies: ## check those lists against Debian security data (FILE=tracker.json)

targets := $(shell sed -n 's/^\([a-z-]*\): .*/\1/p' Makefile)
.PHONY: help $(targets)

help:
	@sed -n 's/^## /\n/p; s/^\([a-z-]*\):\( *\)## /make \1\2/p' Makefile

$(targets):
	@scripts/run $@
