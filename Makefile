# The targets run scripts in scripts/ or scripts/scaling/, which can be called directly and say what
# they do.

.DEFAULT_GOAL := help
targets := setup build demo reshard-demo test test-all test-asan test-tsan lint format sim mutants \
           up down compose-test chaos chaos-matrix chaos-controls check-history recovery bench-smoke \
           image docs-test console-pictures sim-coverage sim-large \
           bench bench-real bench-full bench-redis bench-shards package sbom check-dependencies fuzz \
           bench-coordination bench-txn backup-test security-test upgrade-test coordination-demo \
           bank-demo redis-apps-test kubernetes-test scale-test bench-zones clean
.PHONY: help release-check $(targets)

help:
	@echo 'make demo          three nodes, a real data set, a killed leader: see it work'
	@echo 'make reshard-demo  nodes come, go and die, shards split and move, all under load'
	@echo 'make coordination-demo  a lock and a watch survive a pause, a killed leader and a split'
	@echo 'make bank-demo     transfers across shards keep their total through kills, splits and a restore'
	@echo 'make test          unit, simulator and integration tests, and a short chaos run'
	@echo 'make up, make down start a local cluster of three nodes in the background; stop it'
	@echo
	@echo 'make setup         install the packages that everything needs (Debian 12)'
	@echo 'make build         build the release binaries into build/release'
	@echo 'make package       build Debian packages into out/packages, and try them (TRY=0: not)'
	@echo 'make image         build the Docker image from the release binaries'
	@echo 'make sbom          list what the packages and the image contain, into out/sbom'
	@echo 'make check-dependencies  check those lists against Debian security data (FILE=tracker.json)'
	@echo 'make test-all      make test, then sanitizers, lint, drills and builds of outside projects'
	@echo 'make release-check make test-all, then the upgrades from all releases'
	@echo 'make test-asan     the tests under AddressSanitizer and UndefinedBehaviorSanitizer'
	@echo 'make test-tsan     the tests under ThreadSanitizer'
	@echo 'make lint          clang-tidy and clang-format on all files'
	@echo 'make docs-test     run the commands of the manual and compare their output (PAGES=a.md)'
	@echo 'make console-pictures  retake the pictures of docs/console.md'
	@echo 'make format        format all C++ files'
	@echo 'make sim           simulate new seeds (SEEDS=500), or one (SEED=n) with its trace'
	@echo 'make sim-large     simulate 100 nodes and 4,000 shards, and count what they cost (SEED=n)'
	@echo 'make sim-coverage  which lines of the store and the client the simulator never runs'
	@echo 'make fuzz          feed the parsers with mutated inputs (ROUNDS=200000, SEED=n, ONLY=name)'
	@echo 'make mutants       plant bugs, one at a time: the simulator must find each (ONLY=name)'
	@echo 'make chaos         break real nodes under load, judge the answers, draw a report'
	@echo 'make chaos-matrix  every workload under every fault'
	@echo 'make chaos-controls  stores broken on purpose: the checkers must detect each'
	@echo 'make check-history judge any history (FILE=history.jsonl)'
	@echo 'make compose-test  the docker-compose cluster: from the host as the manual shows, and under faults'
	@echo 'make kubernetes-test  the Kubernetes manifests: their types, and their commands in Docker containers'
	@echo 'make security-test TLS, users and limits: check every port, and measure what they cost'
	@echo 'make backup-test   back up under load, destroy the cluster, restore it into five nodes'
	@echo 'make redis-apps-test  locks, caches and rate limiters of Redis libraries, through a split and a kill'
	@echo 'make upgrade-test  from each release to this build and back, under load'
	@echo 'make recovery      leaders killed, cut off and connected again: how long clients wait'
	@echo 'make bench-smoke   a short benchmark beside etcd'
	@echo 'make bench         the headline figures beside etcd (ROUNDS=3)'
	@echo 'make bench-real    large data, TTLs, light loads and a long run, beside etcd (ONLY=ttl, SCALE=0.05)'
	@echo 'make bench-full    every dimension, with pictures; it resumes (ONLY=shards,ycsb)'
	@echo 'make bench-redis   commands and scripts on three nodes, beside one Redis (ROUNDS=3, ONLY=lock)'
	@echo 'make bench-coordination  watches, leases and locks, beside etcd (ROUNDS=3)'
	@echo 'make bench-txn     transactions across shards beside etcd, and snapshot reads (ONLY=hot)'
	@echo 'make bench-shards  a split, a move and idle shards: pause, time, memory (SIZE_MB=1000)'
	@echo 'make bench-zones   three zones that are 30 ms apart: latency, throughput and elections'
	@echo 'make scale-test    fill, restart, replace a node, split, back up and delete (SIZE_GB=5)'
	@echo 'make clean         remove what the build made'

release-check:
	@scripts/test-all && scripts/upgrade-test

$(targets):
	@$(firstword $(wildcard scripts/scaling/$@) scripts/$@)
