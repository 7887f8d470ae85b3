"""A backup brings back what a cluster held at some time, or says why it cannot.

Tests of single files, logs and refusals use one node with few shards.
"""

import datetime
import itertools
import json
import os
import pathlib
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, open_session, retry
from chaos.clusters.live_files import file_sizes
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from flotilla import Client, Op
from resp import Wire, add_redis_ports
from shell import Shell

FILL = "seq 2000 | sed 's/.*/k&,v&/' | flotilla import"
# Incompressible, and 6 MB in all.
BALLAST = "head -c 4500000 /dev/urandom | base64 -w 3000 | sed = | paste -d, - - | flotilla import"


class Site(Shell):
    """A cluster of its own, and a shell in the folder that all sites of a test share."""

    def __init__(self, program: pathlib.Path, cluster: GrpcCluster, folder: pathlib.Path) -> None:
        self.redis_port = add_redis_ports(cluster)[0]
        self.cluster = cluster.start()
        self.kv = cluster.nodes[0].kv
        super().__init__(program, cluster.nodes[0], folder)
        self.environment["TMPDIR"] = str(folder)
        self.environment["FLOTILLA_ENDPOINTS"] = ",".join(node.client for node in cluster.nodes)

    def connect(self) -> Client:
        return Client(self.environment["FLOTILLA_ENDPOINTS"], timeout=20)

    def backup(self, words: str) -> Any:
        return json.loads(self.run(f"flotilla backup {words} --json").stdout)

    def refusal(self, words: str, code: int = 1) -> str:
        return self.run(f"flotilla backup {words}", code).stderr

    def rows(self) -> str:
        """With their versions and expiry times."""
        return self.run("flotilla scan -o json").stdout

    def begin(self, words: str) -> "subprocess.Popen[str]":
        return subprocess.Popen(["flotilla", *words.split()], cwd=self.folder, text=True,
                                env=self.environment, stdout=subprocess.PIPE)


MakeSite = Callable[..., Site]


@pytest.fixture
def site(program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
         tmp_path: pathlib.Path) -> MakeSite:
    numbers = itertools.count()

    def make(*flags: str, size: int = 3) -> Site:
        cluster = make_cluster(size, flags, tmp_path / f"{next(numbers)}")
        return Site(program, cluster, tmp_path)

    return make


@pytest.fixture
def ended() -> Iterator[list["subprocess.Popen[str]"]]:
    """The processes in this list end with the test."""
    processes: list[subprocess.Popen[str]] = []
    yield processes
    for process in processes:
        process.kill()
        process.communicate()


def now() -> str:
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


def test_keys_versions_expiry_and_hashes_reach_other_shards(site: MakeSite) -> None:
    old, new = site(), site("--shards=5")
    old.run(f"{FILL} && flotilla put lease x --ttl 1h && flotilla del k7 && flotilla incr n")
    redis = Wire(old.redis_port)
    for number in range(40):
        redis("HSET", f"h{number}", "own", number, "b", "", "a", "x" * number)
    old.run("flotilla shard split 1")
    old.backup("create b")
    assert old.backup("verify b")["keys"] == new.backup("restore b")["keys"] == 2041
    assert new.rows() == old.rows()
    restored = Wire(new.redis_port)
    restored("HSET", "fresh", "own", "new")
    for number in range(40):
        assert restored("HGETALL", f"h{number}") == redis("HGETALL", f"h{number}")
    assert 3400 < int(restored("TTL", "lease")[1:]) <= 3600
    assert "completed" in new.refusal("restore b")
    assert not list(old.folder.glob("flotilla-backup.*"))


def test_a_retry_in_the_new_cluster_takes_effect_once(site: MakeSite) -> None:
    old, new = site(), site("--shards=3", size=1)
    token = open_session(old.node, b"n")

    def increment(where: Site, sequence: int) -> Any:
        header = api.kv.RequestHeader(session_token=token, sequence=sequence)
        request = api.kv.IncrementRequest(header=header, key=b"n", delta=1)
        return retry(lambda: where.kv.Increment(request, timeout=5))

    first = increment(old, 1)
    old.backup("create b")
    new.backup("restore b")
    again = increment(new, 1)
    assert (again.replayed, again.value, again.version) == (True, 1, first.version)
    assert increment(new, 2).value == 2


def test_a_pipe_and_a_prefix(site: MakeSite) -> None:
    old, new = site(), site()
    old.run(f"{FILL} && flotilla backup create - >b.tar && mkdir b && tar xf b.tar -C b")
    assert old.backup("verify b")["keys"] == 2000
    assert "cut off" in new.run("head -c -1100 b.tar | flotilla backup restore -", 1).stderr
    new.run("truncate -s 1500M big && tar c big b | (ulimit -d 1000000; flotilla backup list -)")
    new.run("set -o pipefail; tar c b | flotilla backup restore - --prefix k19")
    assert new.records() == old.records("flotilla scan k19")


def test_every_chosen_time_is_one_moment_of_all_shards(
        site: MakeSite, ended: list["subprocess.Popen[str]"]) -> None:
    """One writer numbers its keys, so a moment is a run of numbers without a gap."""
    old = site()
    old.cluster.wait_until_operable()
    old.backup("create b")
    ended.append(old.begin("backup create b --follow --interval 300ms"))
    written = [0]
    stop = threading.Event()

    def write() -> None:
        with old.connect() as client:
            while not stop.is_set():
                client.put(b"%d" % written[0], b"v")
                written[0] += 1

    def moment() -> tuple[int, str, int]:
        goal = written[0] + 50
        wait_until(lambda: written[0] >= goal, "more is written")
        return written[0], now(), written[0] + 1

    writer = threading.Thread(target=write)
    writer.start()
    try:
        moments = [moment()]
        old.run("flotilla shard split 1")
        moments.append(moment())
        old.run("flotilla shard split 1000000")
        moments.append(moment())
    finally:
        stop.set()
        writer.join()
    end = now()
    wait_until(lambda: old.backup("list b")["to"][:26] > end[:26], "the backup has caught up")
    for least, time, most in moments:
        new = site("--shards=2", size=1)
        new.backup(f"restore b --at {time}")
        numbers = sorted(map(int, new.records()))
        assert numbers == list(range(len(numbers)))
        assert least <= len(numbers) <= most


def test_a_backup_under_transfers_has_each_of_them_whole(site: MakeSite) -> None:
    old = site("--shards=4", size=1)
    old.cluster.wait_until_operable()
    acknowledged = [0] * 4
    stop = threading.Event()

    def transfer(teller: int) -> None:
        amounts = {b"from/%d" % teller: -2, b"to/%d" % teller: 1, b"fee/%d" % teller: 1}
        with old.connect() as client:
            while not stop.is_set():
                client.batch(Op.increment(key, delta) for key, delta in amounts.items())
                acknowledged[teller] += 1

    tellers = [threading.Thread(target=transfer, args=(teller,)) for teller in range(4)]
    for thread in tellers:
        thread.start()
    try:
        wait_until(lambda: min(acknowledged) > 0, "transfers are acknowledged")
        old.backup("create b")
        old.run("flotilla shard split 1")
        moments = [(list(acknowledged), f"--at {now()}")]
        for _ in range(2):
            newest = list(acknowledged)
            old.backup("create b")
    finally:
        stop.set()
        for thread in tellers:
            thread.join()
    for least, time in (*moments, (newest, "")):
        if not time:
            old.backup("prune b --keep-last 1")
        new = site("--shards=2", size=1)
        new.backup(f"restore b {time}")
        balances = {key: int(value) for key, value in new.records().items()}
        for teller, count in enumerate(least):
            paid = balances[f"to/{teller}"]
            assert paid >= count
            assert (balances[f"from/{teller}"], balances[f"fee/{teller}"]) == (-2 * paid, paid)


def test_a_second_backup_copies_only_what_is_new(site: MakeSite) -> None:
    old = site()
    old.run(BALLAST)
    assert old.backup("create b")["copied_bytes"] > 6_000_000
    old.run("flotilla put one more")
    assert 0 < old.backup("create b")["copied_bytes"] < 1000
    assert old.backup("verify b")["keys"] == 2001


def test_a_gap_in_the_log_costs_only_the_new_tables(site: MakeSite) -> None:
    old = site("--shards=1", "--log.segment-size=1MiB", size=1)
    old.run(BALLAST)
    old.backup("create b")
    old.run("flotilla put one more")
    within = now()
    old.run("flotilla put two more")
    node = old.cluster.nodes[0]
    last = node.status().replicas[0].applied_index
    # The log is filled before it has a budget. Afterwards each check of the budget would flush a
    # table, and four tables make LevelDB rewrite the large one.
    redis = Wire(old.redis_port)
    for _ in range(10):
        assert redis("SETNX", "one", "fills only the log" * 50_000) == b":0\r\n"
    # The restarted node has forgotten that a backup wants its log, and has no room for it.
    node.terminate()
    node.flags.append("--log.budget=4MiB")
    wait_until(node.start().is_ready, "the node is back")
    wait_until(lambda: node.status().replicas[0].first_log_index > last, "the log is trimmed")
    # A checkpoint's last entry is copied with it if the log still has that, so it must be small.
    assert Wire(old.redis_port)("SETNX", "one", "small") == b":0\r\n"
    second = old.backup("create b")
    assert second["copied_bytes"] < 100_000 < 6_000_000 < second["reused_bytes"]
    assert old.backup("verify b")["keys"] == 2002
    assert "backup list" in old.refusal(f"verify b --at {within}")


def test_a_replica_that_is_cut_off_gives_no_second_checkpoint(site: MakeSite) -> None:
    old = site(*ONE_SHARD, "--log.segment-size=1MiB", "--log.budget=4MiB")
    old.run("flotilla put one value && flotilla backup create b")
    # The leader has given the checkpoint. With TLS it reaches no peer, but still answers the tool.
    source = old.cluster.leader()
    others = [node for node in old.cluster.nodes if node is not source]
    last = source.status().replicas[0].applied_index
    old.run(f"flotilla cert ca && flotilla cert node {source.number} 127.0.0.1")
    source.terminate()
    source.flags += [f"--tls.dir={old.folder}/certs", "--tls.mode=prefer"]
    source.start()
    old.environment["FLOTILLA_ENDPOINTS"] = ",".join(node.client for node in others)

    def fill_the_logs() -> bool:
        old.run("head -c 900000 /dev/zero | flotilla put filler")
        return all(node.status().replicas[0].first_log_index > last + 5 for node in others)

    wait_until(fill_the_logs, "the others have trimmed their logs", 90)
    assert source.status().replicas[0].applied_index < last + 5
    old.backup("create b")
    assert old.backup("verify b")["keys"] == 2


def test_a_throttled_backup_outlives_its_node(
        site: MakeSite, ended: list["subprocess.Popen[str]"]) -> None:
    old = site(*ONE_SHARD)
    # The first MiB passes the throttle at once.
    old.run(f"{BALLAST} && head -c 1000000 /dev/urandom | flotilla put extra")
    began = datetime.datetime.now()
    ended.append(old.begin("backup create b --rate 3MB"))

    def source() -> Any:
        return [node for node in old.cluster.nodes if file_sizes(node.data, "*/1/checkpoint-*")]

    wait_until(source, "a node has made a checkpoint")[0].kill()
    assert ended[0].wait(120) == 0
    assert datetime.datetime.now() - began > datetime.timedelta(seconds=1.9)
    assert old.backup("verify b")["keys"] == 2001
    wait_until(lambda: not [node for node in source() if node.running], "the checkpoints are gone")


def test_damage_is_found_before_the_cluster_is_touched(site: MakeSite) -> None:
    old, new = site("--shards=2", size=1), site("--shards=1", size=1)
    old.run(FILL)
    first = old.backup("create b")["time"]
    old.run("flotilla put late 1")
    old.backup("create b")
    for folder in "tables", "log", "points":
        file = max((old.folder / "b" / folder).iterdir(),
                   key=os.path.getsize if folder == "tables" else str)
        whole = file.read_bytes()
        file.write_bytes(whole[:-9] + bytes([whole[-9] ^ 1]) + whole[-8:])
        assert file.name in old.refusal("verify b")
        assert file.name in new.refusal("restore b")
        assert file.name in old.refusal("create b")
        if folder == "points":
            assert old.backup(f"verify b --at {first}")["keys"] == 2000
        file.write_bytes(whole)
    assert new.records() == {}
    assert new.backup("restore b")["keys"] == 2001


def test_a_point_has_a_version_that_releases_without_databases_refuse(site: MakeSite) -> None:
    old = site("--shards=1", size=1)
    old.backup("create b")
    assert (old.folder / "b/points/0000000001").read_bytes().startswith(b"B\x04\x00")


def test_wrong_places_are_refused(site: MakeSite) -> None:
    old, other = site("--shards=1", size=1), site("--shards=4", size=1)
    old.run("flotilla put k v && flotilla backup create b && mkdir papers && touch papers/letter")
    assert "other files" in old.refusal("create papers")
    assert "URL" in old.refusal("create s3://bucket/shop", 2)
    assert "another cluster" in other.refusal("create b")
    assert "no backup" in other.refusal("restore papers", 3)
    assert "secret" not in other.refusal("list s3://ada:secret@bucket", 2)
    assert "zone" in other.refusal("restore b --at 12:00", 2)
    assert "zone" in other.refusal("restore b --at ''", 2)
    other.run("flotilla put mine 1")
    refused = other.refusal("restore b")
    assert "is not new" in refused and "it has keys" in refused and "--live" in refused
    other.run(FILL)


def test_each_hint_fits_its_cause(site: MakeSite, ended: list["subprocess.Popen[str]"]) -> None:
    old = site("--shards=1", size=1)
    old.run("flotilla put k v && flotilla backup create b && tar cf b.tar b && tar czf b.tgz b && "
            "xz -k b.tar && flotilla export keys && touch empty && seq 1000 >text && "
            "head -c 300 b.tar >short && (printf x; tail -c +2 b.tar) >damaged")
    ended.append(old.begin("backup create b --follow"))
    assert ended[0].stdout is not None and ended[0].stdout.readline()
    for words, code, cause, hint in [
        ("verify b.tgz", 1, "compressed with gzip", "gzip -dc b.tgz | flotilla backup verify -"),
        ("restore b.tgz --live --prefix 'a b' --dry-run", 1, "compressed with gzip",
         f"restore - --live --prefix 'a b' --dry-run --endpoints {old.node.client}"),
        ("restore - <b.tar.xz", 1, "standard input is compressed with xz", "xz -dc"),
        ("list keys", 1, "an export", "flotilla import"),
        ("verify empty", 1, "is empty", "the command that was to write"),
        ("verify text", 1, "not a tar archive", "backup create"),
        ("verify short", 1, "cut off", "copy the archive again"),
        ("verify damaged", 1, "damaged", "copy the archive again"),
        (f"verify {old.node.data}", 3, "no backup", "data directory"),
        ("verify b --scratch nowhere", 2, "scratch directory", "--scratch"),
        ("verify b --at yesterday", 2, "time zone", "2027-01-31T14:05:00Z"),
        ("create b", 1, "locked", "another backup command"),
        ("create c --endpoints 127.0.0.1:1 --timeout 200ms", 4, "127.0.0.1:1", "--endpoints"),
    ]:
        heading, why, what_next = old.refusal(words, code).splitlines()
        assert cause in why and hint in what_next, words
        assert ("DATA_LOSS" in heading) == (words in ("verify short", "verify damaged"))
    old.run("gzip -dc b.tgz | flotilla backup verify -")


def test_a_refused_backup_removes_only_the_directories_that_it_made(site: MakeSite) -> None:
    old = site("--shards=1", size=1)
    root = "FLOTILLA_USER=root FLOTILLA_PASSWORD=secret-word"
    old.run("mkdir -p place/mine && echo secret-word | flotilla user add root --role admin && "
            f"{root} flotilla auth enable")
    for place in ("place/new", "place/deep/er/", "place/mine"):
        old.refusal(f"create {place}", 5)
    assert old.run("ls place").stdout == "mine\n"


def test_only_a_terminal_is_told_of_success(site: MakeSite) -> None:
    old, new = site("--shards=1", size=1), site("--shards=1", size=1)
    old.run("flotilla put k v")
    for where, words, sentence in [(old, "create b", "The backup in b is complete."),
                                   (old, "verify b", "is intact, and can restore 1 key."),
                                   (old, "prune b --keep-last 1", "The backup is pruned"),
                                   (new, "restore b", "Restored 1 key."),
                                   (new, "restore b --live --all", "Restored 0 keys.")]:
        assert sentence in where.run(f"script -qec 'flotilla backup {words}' /dev/null").stdout
    assert old.run("flotilla backup verify b | cut -f 2-").stdout == "1\t2\n"


def test_an_interrupted_restore_serves_nobody_and_is_run_again(site: MakeSite) -> None:
    old, new = site("--shards=2", size=1), site("--shards=2", size=1)
    # The restore looks at the second shard before it begins, and dies of the first one's size.
    old.run(f"{FILL} && head -c 900000 /dev/zero | flotilla put {{b}} && flotilla backup create b")
    new.run("ulimit -c 0 -f 500; flotilla backup restore b; exit $?", 153)
    assert "being restored" in new.run("flotilla get k1 --timeout 1s", 4).stderr
    assert "restore_unfinished" in new.run("flotilla cluster health --json", 4).stdout
    assert "unfinished" in new.refusal("restore b --prefix k")
    assert "unfinished" in new.refusal("create half --timeout 2s", 4)
    new.run("flotilla shard split 1")
    new.backup("restore b")
    assert new.rows() == old.rows()


def test_a_cluster_that_was_put_back_is_refused(site: MakeSite) -> None:
    old = site("--shards=1", size=1)
    node = old.cluster.nodes[0]

    def while_stopped(command: str) -> None:
        node.terminate()
        old.run(command)
        wait_until(node.start().is_ready, "the node is back")

    while_stopped(f"cp -a {node.data} copy")
    old.run("for n in 1 2 3; do flotilla put lost$n v; done; flotilla backup create b")
    while_stopped(f"rm -r {node.data} && mv copy {node.data}")
    assert "another history" in old.refusal("create b")
    old.run("for n in 1 2 3 4 5 6; do flotilla put new$n v; done")
    assert "another history" in old.refusal("create b")


def test_the_throttle_covers_the_logs_of_all_shards(site: MakeSite) -> None:
    old = site()
    old.run(f"flotilla backup create b && {BALLAST}")
    began = datetime.datetime.now()
    assert old.backup("create b --rate 1500kB")["copied_bytes"] > 6_000_000
    assert datetime.datetime.now() - began > datetime.timedelta(seconds=3.3)


def test_lower_limits_are_refused_while_the_cluster_still_serves(site: MakeSite) -> None:
    old, new = site("--shards=1", size=1), site("--shards=2", "--max-value-size=64KiB", size=1)
    old.run("flotilla put k v && flotilla backup create b")
    assert "--max-value-size 2097152" in new.refusal("restore b")
    new.run(FILL)


def test_a_signal_takes_the_scratch_folder_along(site: MakeSite) -> None:
    old = site("--shards=1", size=1)
    with subprocess.Popen(["flotilla", "backup", "verify", "-"], env=old.environment,
                          stdin=subprocess.PIPE) as verify:
        wait_until(lambda: file_sizes(old.folder, "flotilla-backup.*/unpacked/LOCK"), "it reads")
        verify.terminate()
        assert verify.wait(30) == -signal.SIGTERM
    assert not list(old.folder.glob("flotilla-backup.*"))


def test_guarded_keys_stay_guarded(site: MakeSite) -> None:
    old, new = site(), site()
    root = "FLOTILLA_USER=root FLOTILLA_PASSWORD=secret-word"
    ada = "FLOTILLA_USER=ada FLOTILLA_PASSWORD=other-word"
    old.run(f"{FILL} && echo secret-word | flotilla user add root --role admin && "
            f"echo other-word | flotilla user add ada && {root} flotilla auth enable")
    old.run("flotilla backup create b", 5)
    assert "role admin" in old.run(f"{ada} flotilla backup create b", 5).stderr
    old.run(f"{root} flotilla backup create b")
    _, why, hint = new.refusal("restore b", 5).splitlines()
    assert "nothing was restored" in why and "--user" in hint and "--no-users" in hint
    assert "root" not in new.run("flotilla user list").stdout
    _, why, hint = new.run(f"{ada} flotilla backup restore b", 5).stderr.splitlines()
    assert "not an administrator's" in why and "but no keys" in why and "--user" in hint
    assert new.records() == {}
    new.run(f"{root} flotilla backup restore b")
    new.run("flotilla get k1", 5)
    assert new.run(f"{root} flotilla get k1").stdout.strip() == "v1"


def test_users_reach_a_cluster_that_had_some_before(site: MakeSite) -> None:
    old, new = site("--shards=1", size=1), site()
    root = "FLOTILLA_USER=root FLOTILLA_PASSWORD=secret-word"
    old.run("flotilla put k v && flotilla role add crew --read k && "
            "echo secret-word | flotilla user add root --role admin && "
            f"{root} flotilla auth enable && {root} flotilla backup create b")
    # This policy has a higher revision than the backup's.
    new.run("flotilla role add crew --read other && flotilla role add own && "
            "echo other-word | flotilla user add trial && flotilla user remove trial")
    assert "users and roles are restored" in new.run(f"{root} flotilla backup restore b").stderr
    new.run("flotilla get k", 5)
    roles = new.run(f"{root} flotilla role list").stdout
    assert "crew" in roles and "own" in roles and "other" not in roles


def test_an_idle_follower_adds_no_files_and_is_pruned_while_it_runs(
        site: MakeSite, ended: list["subprocess.Popen[str]"]) -> None:
    old, new = site(), site("--shards=1", size=1)
    folder = old.folder / "b"
    old.run("flotilla put lease x --ttl 30d && flotilla backup create b")
    ended.append(old.begin("backup create b --follow --interval 200ms"))
    lines = ended[0].stdout
    assert lines is not None

    def catch_up() -> None:
        goal = now()[:26]
        while lines.readline().split()[1][:26] <= goal:
            pass

    def files() -> dict[pathlib.Path, int]:
        return {file: size for file, size in file_sizes(folder, "*/[0-9]*").items()
                if file.suffix != ".tmp"}

    def five_idle_intervals_add_nothing() -> bool:
        catch_up()
        before = files()
        for _ in range(5):
            catch_up()
        return files() == before

    for _ in range(3):
        old.run("head -c 500000 /dev/urandom | flotilla put large")
        catch_up()
    # Pruning keeps the state at the last point's floors, which may lie before that point's write.
    old.run("flotilla put large small")
    catch_up()
    old.run("flotilla put large small")
    wait_until(five_idle_intervals_add_nothing, "the folder has stopped growing")
    idle, rows, before = now(), old.rows(), files()
    catch_up()
    assert old.backup("prune b --keep-last 1 --dry-run")["removed_bytes"] > 1_500_000
    assert files() == before
    assert old.backup("prune b --keep-last 1")["kept_points"] == 1
    assert sum(file_sizes(folder, "[lt]*/*").values()) < 100_000
    old.run("flotilla del lease")
    catch_up()
    assert "century" in old.refusal("prune b --keep-within 999999d", 2)
    for period in ("7d", "36525d"):
        assert old.backup(f"prune b --keep-within {period}")["removed_points"] == 0
    assert old.backup("verify b")["keys"] == 1
    new.backup(f"restore b --at {idle}")
    assert new.rows() == rows
    assert "what to keep" in old.refusal("prune b", 2)
    assert "only a directory" in old.refusal("prune - --keep-last 1", 2)
    assert "the restore point after it is" in old.refusal("verify b --at 2020-01-01T00:00:00Z")
