"""What works again, but late."""

from mutants import Change, Mutant

MUTANTS = [
    Mutant(
        name="space_noticed_late",
        wrong="A node whose disk was full notices only after minutes that it has space again.",
        changes=(
            Change("node/disk_monitor.cc",
                   "FLOTILLA_LIMIT(uint64_t, kTicksBetweenDiskChecks, 10, 1);",
                   "constexpr uint64_t kTicksBetweenDiskChecks = 1'000;"),
        ),
        expected=("promptness",), worlds=("space",)),
    Mutant(
        name="reads_wait_for_the_next_leader",
        wrong="A read that came before its leader could confirm it waits until another one leads.",
        changes=(
            Change("node/replica/serving/replica_reads.cc",
                   "void ReplicaReads::Tick() {\n"
                   "  reads_wait_for_tick_ = false;\n",
                   "void ReplicaReads::Tick() {\n"),
        ),
        expected=("promptness", "liveness")),
    Mutant(
        name="next_try_comes_late",
        wrong="A node that goes on asking for a caller does so every few seconds, whatever is new.",
        changes=(
            Change("node/requests/retry_queue.cc",
                   "FLOTILLA_LIMIT(Duration, kFirstPause, 1ms, 500us);",
                   "constexpr Duration kFirstPause = std::chrono::seconds(5);"),
            Change("node/requests/retry_queue.cc",
                   "FLOTILLA_LIMIT(Duration, kLongestPause, 100ms, 20ms);",
                   "constexpr Duration kLongestPause = std::chrono::seconds(5);"),
            Change("node/requests/retry_queue.cc",
                   "  if (waiting_.empty() || woken_at_ != MonoTime::max()) return;\n",
                   "  if (woken_at_ == MonoTime::max()) return;\n"),
        ),
        expected=("promptness", "liveness")),
]
