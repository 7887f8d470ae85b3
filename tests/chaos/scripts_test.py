"""The callers of `watch` and `lock`, whose next call depends on the replies so far."""

import itertools

from chaos.calls import Call, Reply, tag_of
from chaos.workloads.lock import Lock
from chaos.workloads.watch import PREFIXES, Watch, Watcher, WatchWithinSlots


def polled(cursor: str, *values: str) -> Reply:
    events = [["PUT", "k", value, 1] for value in values]
    return Reply("ok", {"responses": [{"events": events}], "cursor": cursor})


def test_a_watcher_resumes_from_its_cursor_unless_that_was_compacted() -> None:
    watcher = Watcher(Watch(1), "w")

    def opening_after(reply: Reply) -> dict[str, object]:
        watcher.learn(watcher.next(), reply)
        return watcher.next().value["open"]

    assert opening_after(polled("c1")) is None
    assert opening_after(Reply("ok", {"responses": []})) is None
    assert opening_after(Reply("fail", error="UNAVAILABLE"))["cursor"] == "c1"
    assert opening_after(Reply("fail", error="OUT_OF_RANGE COMPACTED"))["cursor"] is None


def test_a_watcher_has_settled_once_a_last_write_to_each_slot_has_arrived() -> None:
    watcher = Watcher(Watch(1), "w")
    calls: list[Call] = []
    unsent: list[str] = []
    for call in watcher.finish():
        calls.append(call)
        if call.f == "write":
            unsent.append(call.value)
            watcher.learn(call, Reply("ok"))
        else:
            watcher.learn(call, polled("c", *([unsent.pop()] if unsent else [])))
    assert [(f, len(list(same))) for f, same in itertools.groupby(call.f for call in calls)] == [
        ("watch", 1), ("write", len(PREFIXES)), ("watch", len(PREFIXES)), ("watch-settled", 1)]


def test_a_lease_is_looked_for_in_the_end_unless_it_was_revoked() -> None:
    workload = Lock(1)
    script = workload.script(uses_library=False)
    for revocation in (Reply("ok", True), Reply("info")):
        while (call := script.next()).f != "revoke":
            script.learn(call, Reply("ok", "1d" if call.f == "grant" else None))
        script.learn(call, revocation)
    assert [call.value["holder"] for call in workload.last() if call.f == "lease-settled"] == [
        "holder2"]


def test_only_the_full_watch_workload_writes_across_slots() -> None:
    def most_slots(workload: Watch) -> int:
        calls = [workload.next() for _ in range(500)]
        return max(len({tag_of(step[1]) for step in call.value})
                   for call in calls if call.f == "batch")

    assert most_slots(Watch(1)) == 2
    assert most_slots(WatchWithinSlots(1)) == 1
