"""The demo's figures are counted in its history."""

import pathlib

from chaos import history
from chaos.calls import Call, Reply
from chaos.demos import coordination_demo


def test_each_violation_shows_in_the_last_line(tmp_path: pathlib.Path) -> None:
    recorder = history.Recorder(tmp_path / "history.jsonl", {})

    def record(call: Call, reply: Reply) -> None:
        recorder.invoke(1, call)
        recorder.complete(1, call, reply)

    def poll(f: str, opening: object, *versions: int) -> None:
        events = [["PUT", "{j}report", f"v{version}", version] for version in versions]
        record(Call("watch", f, None, {"watcher": "w", "open": opening}),
               Reply("ok", {"responses": [{"events": events, "synced": True}]}))

    def hold(holder: str, token: int) -> None:
        record(Call("lock", "acquire", "{j}lock", {"holder": holder, "ttl_ms": 0}),
               Reply("ok", token))

    def write(holder: str, version: int | None) -> None:
        record(Call("lock", "fenced-write", "{j}lock",
                    {"holder": holder, "key": "{j}report", "value": f"v{version}"}),
               Reply("ok", version=version) if version else Reply.mismatch())

    poll("watch", {"from": "", "to": ""})
    hold("a", 1)
    for version in (2, 3, 4):
        write("a", version)
    hold("b", 5)
    write("a", 6)
    write("a", None)
    poll("watch-settled", None, 3, 2, 6, 6, 6)
    recorder.close()
    line, findings = coordination_demo.judge(
        history.pair(history.read_events(tmp_path / "history.jsonl")))
    assert line == {"events": 5, "missed": 1, "repeated": 2, "out_of_order": 1, "handovers": 1,
                    "stale_writes_refused": 1, "stale_writes_accepted": 1}
    # The event that is out of order also lowers its key's version.
    assert len(findings) == 6
