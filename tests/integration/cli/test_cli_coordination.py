"""flotilla watch, lease, lock, elect and observe as processes: signals, pipes and children."""

import contextlib
import json
import os
import pathlib
import select
import signal
import subprocess
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD
from chaos.clusters.hardware import HOUR, WallClock
from chaos.clusters.processes import identity, wait_until
from shell import Shell

SECONDS_MAX = 60


class Job:
    """A command in the background, whose output is read line by line."""

    def __init__(self, shell: Shell, command: str) -> None:
        self.process = subprocess.Popen(
            ["bash", "-c", f"exec env --default-signal {command}"], cwd=shell.folder,
            env=shell.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, bufsize=0, start_new_session=True)

    def line(self) -> str:
        assert self.process.stdout is not None
        assert select.select([self.process.stdout], [], [], SECONDS_MAX)[0]
        return self.process.stdout.readline().decode().removesuffix("\n")

    def end(self, number: signal.Signals | None = None) -> int:
        if number is not None:
            self.process.send_signal(number)
        return self.process.wait(SECONDS_MAX)

    def errors(self) -> str:
        return self.process.communicate(timeout=SECONDS_MAX)[1].decode()


Start = Callable[[str], Job]


@pytest.fixture
def start(shell: Shell) -> Iterator[Start]:
    with contextlib.ExitStack() as stack:
        def begin(command: str) -> Job:
            job = Job(shell, command)
            stack.enter_context(job.process)
            stack.callback(job.process.kill)
            return job

        yield begin


def test_a_watch_prints_each_kind_of_event_as_it_happens(shell: Shell, start: Start) -> None:
    shell.run("flotilla put w/old 1")
    watch = start("flotilla watch --from w/ --to w0 --initial --limit 5")
    assert [watch.line() for _ in range(3)] == ["RESET", "PUT\tw/old\t1", "SYNCED"]
    shell.run("flotilla put x outside && flotilla del w/old")
    assert watch.line() == "DELETE\tw/old"
    shell.run("flotilla put w/new 2 --ttl 50ms")
    assert [watch.line(), watch.line()] == ["PUT\tw/new\t2", "EXPIRE\tw/new"]
    shell.run("flotilla put w/last 3")
    assert (watch.line(), watch.end()) == ("PUT\tw/last\t3", 0)


def test_a_cursor_file_resumes_without_gaps_or_repeats(shell: Shell, start: Start) -> None:
    command = "flotilla watch --prefix '{c}' --cursor-file at --initial"
    watch = start(command)
    assert [watch.line(), watch.line()] == ["RESET", "SYNCED"]
    shell.run("flotilla put '{c}' 1")
    assert watch.line() == "PUT\t{c}\t1"
    assert watch.end(signal.SIGTERM) == -signal.SIGTERM
    batch = json.dumps({"then": [{"put": "{c}", "value": value} for value in "23"]})
    shell.run(f"flotilla txn '{batch}'")
    # Output that fails must leave the cursor where it was.
    shell.run(f"{command} >/dev/full", code=1)
    assert shell.run(f"{command} --limit 1").stdout == "PUT\t{c}\t2\nPUT\t{c}\t3\n"
    shell.run("flotilla del '{c}'")
    assert shell.run(f"{command} --limit 1").stdout == "DELETE\t{c}\n"
    other = shell.run("flotilla watch --prefix other --cursor-file at", code=2)
    assert "the key or range that it was written for" in other.stderr


def test_a_cursor_of_another_cluster_fails_or_lists_again(shell: Shell, make_cluster) -> None:
    shell.run("flotilla put k here && flotilla watch k --initial --limit 1 --cursor-file at")
    other = f"flotilla --endpoints {make_cluster(size=1).start().nodes[0].client}"
    assert "COMPACTED" in shell.run(f"{other} watch k --cursor-file at", code=8).stderr
    shell.run(f"{other} put k there")
    again = shell.run(f"{other} watch k --cursor-file at --initial --limit 1")
    assert again.stdout == "RESET\nPUT\tk\tthere\nSYNCED\n"


@pytest.mark.parametrize("name", ["notes", "missing/at", "."])
def test_an_unusable_cursor_file_is_refused_and_kept(shell: Shell, name: str) -> None:
    (shell.folder / "notes").write_text("not a cursor")
    assert shell.run(f"flotilla watch k --initial --cursor-file {name}", code=2).stdout == ""
    assert (shell.folder / "notes").read_text() == "not a cursor"


def test_an_idle_watch_ends_with_its_reader(shell: Shell) -> None:
    done = shell.run("flotilla watch k --initial | grep -m 1 SYNCED")
    assert (done.stdout, done.stderr) == ("SYNCED\n", "")


def test_keep_alive_reports_a_revocation(shell: Shell, start: Start) -> None:
    lease = shell.run("flotilla lease grant s --ttl 3s").stdout.strip()
    keeper = start(f"flotilla lease keep-alive {lease}")
    assert keeper.line() == "3000"
    shell.run(f"flotilla lease put {lease} s up")
    assert shell.run(f"flotilla lease revoke {lease}").stdout == "1\n"
    assert keeper.end() == 7 and "LEASE_NOT_FOUND" in keeper.errors()


def test_commands_under_a_lock_never_overlap_and_tokens_rise(shell: Shell) -> None:
    script = "echo $FLOTILLA_FENCING_TOKEN >>log; flotilla get l; echo done >>log"
    shell.run("seq 6 | FLOTILLA_FENCING_TOKEN=0 xargs -P 6 -I {} "
              f"flotilla lock l -- sh -c '{script}'")
    log = (shell.folder / "log").read_text().split()
    tokens = [int(token) for token in log[::2]]
    assert log[1::2] == ["done"] * 6 and tokens == sorted(set(tokens)) and tokens[0] > 0


@pytest.mark.parametrize("command, code", [
    ("sh -c 'exit 42'", 42), ("sh -c 'kill -KILL $$'", 137), ("./absent", 127), ("/dev/null", 126)])
def test_a_lock_passes_the_exit_code_on_and_is_released(shell: Shell, command: str,
                                                        code: int) -> None:
    shell.run(f"flotilla lock l --ttl 1h -- {command}", code=code)
    shell.run("flotilla get l", code=3)


def test_a_command_gets_its_words_and_its_input_unchanged(shell: Shell) -> None:
    done = shell.run("flotilla lock l -- printf '%s|' --ttl '[a,b]' '{}' '' get -- ++ -h &&"
                     "echo input | flotilla lock -- -l cat")
    assert done.stdout == "--ttl|[a,b]|{}||get|--|++|-h|input\n"


def test_a_signal_reaches_the_command_which_ends_under_the_lock(start: Start) -> None:
    script = 'trap "flotilla get l; exit 9" TERM; sh -c "echo ready; exec sleep 600" & wait'
    holder = start(f"flotilla lock l --value mine -- sh -c '{script}'")
    assert holder.line() == "ready"
    assert (holder.end(signal.SIGTERM), holder.line()) == (9, "mine")


def test_a_lost_lock_stops_the_whole_process_group(shell: Shell, start: Start) -> None:
    holder = start("""flotilla lock l --ttl 3s -- sh -c '(trap "" TERM; exec sh -c """
                   """"echo \\$\\$; exec sleep 600") & wait'""")
    stubborn = int(holder.line())
    shell.run("flotilla del l")
    assert holder.end() == 7
    wait_until(lambda: identity(stubborn) is None, "the grandchild is killed")
    assert "LOCK_LOST" in holder.errors()


def test_a_paused_holder_is_fenced_off_and_learns_it(shell: Shell, start: Start) -> None:
    holder = start("flotilla lock '{p}' --ttl 2s")
    token = int(holder.line())
    holder.process.send_signal(signal.SIGSTOP)
    assert int(shell.run("flotilla lock '{p}' -- printenv FLOTILLA_FENCING_TOKEN").stdout) > token
    write = {"if": [{"key": "{p}", "created_version": token}], "then": [{"increment": "{p}n"}]}
    shell.run(f"flotilla txn '{json.dumps(write)}'", code=3)
    assert holder.end(signal.SIGCONT) == 7


# It reports SIGTERM, and ends only once the file `finish` exists.
WORKER = """trap 'echo asked' TERM
echo $$
while [ $((turns += 1)) -lt 2400 ]; do [ -e finish ] && exec flotilla get l; sleep 0.05; done
"""
# The worker is in the script's group, in another group, or an orphan in another session.
SCRIPTS = ["sh worker; true", "timeout 1h sh worker; true", "setsid --fork sh worker; sleep 120"]


def start_worker(shell: Shell, start: Start, script: str, ttl: str = "1h") -> tuple[Job, int]:
    (shell.folder / "worker").write_text(WORKER)
    holder = start(f"flotilla elect l mine --ttl {ttl} -- sh -c '{script}'")
    return holder, int(holder.line())


def finish_under_the_lock(shell: Shell, holder: Job) -> None:
    shell.run("flotilla lock l --no-wait -- true", code=3)
    shell.run("touch finish")
    while (line := holder.line()) == "asked":
        pass
    assert line == "mine"


@pytest.mark.parametrize("script", SCRIPTS)
def test_an_interrupted_job_keeps_the_lock_until_its_last_process_ends(
        shell: Shell, start: Start, script: str) -> None:
    holder, _ = start_worker(shell, start, script)
    holder.process.terminate()
    assert holder.line() == "asked"
    finish_under_the_lock(shell, holder)
    assert holder.end() == 143


def test_ctrl_c_ends_background_processes_that_ignore_it(shell: Shell, start: Start) -> None:
    holder, _ = start_worker(shell, start, "sh worker & wait")
    holder.process.send_signal(signal.SIGINT)
    assert holder.line() == "asked"
    finish_under_the_lock(shell, holder)
    assert holder.end() == 130


def test_a_background_process_keeps_the_lock(shell: Shell, start: Start) -> None:
    holder, _ = start_worker(shell, start, "sh worker & exit 5")
    assert b"stays locked while its process" in holder.process.stderr.readline()
    finish_under_the_lock(shell, holder)
    assert holder.end() == 5


def test_a_finished_job_may_leave_a_daemon_behind(shell: Shell, start: Start) -> None:
    holder, _ = start_worker(shell, start, "setsid --fork sh worker")
    assert holder.end() == 0
    shell.run("flotilla cas l alive --if-absent && touch finish")
    assert holder.line() == "alive"


def test_a_lost_lock_stops_processes_of_other_sessions(shell: Shell, start: Start) -> None:
    holder, worker = start_worker(shell, start, SCRIPTS[-1], ttl="3s")
    shell.run("flotilla del l")
    assert (holder.end(), identity(worker)) == (7, None)


@pytest.mark.parametrize("script", SCRIPTS)
def test_a_job_does_not_outlive_a_killed_holder(shell: Shell, start: Start, script: str) -> None:
    holder, worker = start_worker(shell, start, script)
    os.killpg(holder.process.pid, signal.SIGKILL)
    wait_until(lambda: identity(worker) is None, "the worker is killed")


def test_a_job_does_not_outlive_its_watchdog(shell: Shell, start: Start) -> None:
    holder, worker = start_worker(shell, start, f"echo $PPID >parent; {SCRIPTS[-1]}")
    os.kill(int((shell.folder / "parent").read_text()), signal.SIGKILL)
    assert (holder.end(), identity(worker)) == (137, None)


def test_a_job_lasts_only_while_its_holder_renews(shell: Shell, start: Start) -> None:
    holder, worker = start_worker(shell, start, SCRIPTS[1], ttl="3s")
    shell.run("flotilla lock l --wait 3s -- true", code=3)
    assert identity(worker) is not None
    holder.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: identity(worker) is None, "the worker is killed")
    assert holder.end(signal.SIGCONT) == 7


def test_a_signal_to_the_parent_of_a_command_reaches_the_holder(shell: Shell) -> None:
    shell.run("flotilla lock l -- sh -c 'kill $PPID; exec sleep 60'", code=143)


@pytest.fixture
def suspendable(tmp_path: pathlib.Path) -> str:
    """A command's prefix. Its machine was suspended for as many seconds as `asleep` has bytes."""
    source = pathlib.Path(__file__).with_name("suspended.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "suspended.so", source], check=True)
    return f"env LD_PRELOAD={tmp_path}/suspended.so SUSPENDED={tmp_path}/asleep"


def test_a_holder_counts_the_time_that_its_machine_was_suspended(
        shell: Shell, start: Start, suspendable: str) -> None:
    holder = start(f"{suspendable} flotilla lock l --ttl 1h")
    assert holder.line()
    shell.run("truncate -s 3600 asleep")
    assert holder.end() == 7


def test_a_node_counts_the_time_that_its_machine_was_suspended(
        shell: Shell, make_cluster, suspendable: str) -> None:
    cluster = make_cluster(1, ONE_SHARD)
    cluster.nodes[0].wrapper = suspendable.split()
    shell.environment["FLOTILLA_ENDPOINTS"] = cluster.start().nodes[0].client
    shell.run('flotilla lease put "$(flotilla lease grant l --ttl 1h)" l up')
    shell.run("truncate -s 3601 asleep && flotilla lock l --wait 30s -- true")


@pytest.mark.parametrize("kind", ["certificate", "token", "password"])
def test_renewed_credentials_interrupt_nothing(
        shell: Shell, start: Start, make_cluster, kind: str) -> None:
    node = make_cluster(1, [*ONE_SHARD, f"--tls.dir={shell.folder}/certs"]).nodes[0]
    shell.environment.update(FLOTILLA_ENDPOINTS=node.client, FLOTILLA_CERTS="certs",
                             FLOTILLA_TIMEOUT="30s")
    shell.run("flotilla cert ca && flotilla cert node 1 && flotilla cert client root")
    clock = WallClock(shell.folder / "clock")
    node.wrapper = clock.wrapper
    node.start()
    root = "flotilla --user root"
    shell.run(f"{root} cluster status --wait 60s && for name in root ada; do "
              f"{root} user add $name --role admin --no-password; done && {root} auth enable")
    login, issue = {
        "certificate": ("--user ada", "flotilla cert client ada --ttl {}"),
        "token": ("--token-file secret", f"{root} user token create ada --ttl {{}} >secret"),
        "password": ("--user ada --password-file secret",
                     f"echo good-for-{{}} >secret && {root} user passwd ada <secret")}[kind]
    shell.run(issue.format("1h"))
    holder = start(f"flotilla {login} lock l --ttl 1h")
    assert holder.line()
    waiter = start(f"flotilla {login} lock l -- echo next")
    watch = start(f"flotilla {login} watch k --initial")
    backup = start(f"flotilla {login} backup create b --follow --interval 200ms")
    assert [watch.line(), watch.line()] == ["RESET", "SYNCED"] and backup.line()

    shell.run(issue.format("9h"))
    clock.set(2 * HOUR)
    shell.run(f"{root} put k new")
    assert watch.line() == "PUT\tk\tnew"
    assert (holder.end(signal.SIGTERM), holder.errors()) == (0, "")
    assert (waiter.line(), waiter.end()) == ("next", 0)
    while select.select([backup.process.stdout], [], [], 0)[0]:
        assert backup.line()
    assert backup.line() and backup.line()

    # Without another renewal, a refusal is final.
    shell.run(f"{root} user remove ada && {root} put k newer")
    assert "UNAUTHENTICATED" in watch.errors()


def catches_signals(job: Job) -> bool:
    with open(f"/proc/{job.process.pid}/status", encoding="ascii") as status:
        fields = dict(line.split(":", 1) for line in status)
    return fields["Name"].strip() == "flotilla" and bool(
        int(fields["SigCgt"], 16) >> (signal.SIGCHLD - 1) & 1)


def test_a_waiter_that_gives_up_leaves_nothing_behind(shell: Shell, start: Start) -> None:
    holder = start("flotilla lock l --ttl 1h --json")
    assert json.loads(holder.line())["key"] == "l"
    waiter = start("flotilla lock l --ttl 1h -- touch ran")
    wait_until(lambda: catches_signals(waiter), "the waiter has started")
    for limit in ("--no-wait", "--wait 200ms"):
        assert "LOCK_HELD" in shell.run(f"flotilla lock l {limit} -- touch ran", code=3).stderr
    assert waiter.end(signal.SIGINT) == 130
    assert holder.end(signal.SIGINT) == 0
    shell.run("flotilla lock l --wait 30s -- test ! -e ran")


def test_a_command_can_read_the_terminal_and_gives_it_back(shell: Shell) -> None:
    ours, theirs = os.openpty()
    script = """flotilla lock l -- sh -c 'read a; echo "$a"' >log; read b; echo "$b" >>log"""
    try:
        os.write(ours, b"first\nsecond\n")
        subprocess.run(["setsid", "--wait", "--ctty", "sh", "-c", script], cwd=shell.folder,
                       env=shell.environment, stdin=theirs, timeout=SECONDS_MAX, check=True)
    finally:
        os.close(ours)
        os.close(theirs)
    assert (shell.folder / "log").read_text() == "first\nsecond\n"


def test_ctrl_c_ends_the_whole_job_when_it_has_the_terminal(shell: Shell, start: Start) -> None:
    (shell.folder / "worker").write_text(WORKER)
    ours, theirs = os.openpty()
    try:
        os.write(ours, b"first\n")
        # The leader of a new session gets the first terminal that it opens.
        holder = start("flotilla lock l --value mine -- "
                       f"sh -c 'read a; setsid sh worker & read b' <{os.ttyname(theirs)}")
        assert holder.line()
        os.write(ours, b"\x03")
        assert holder.line() == "asked"
        finish_under_the_lock(shell, holder)
        assert holder.end() == 130
    finally:
        os.close(ours)
        os.close(theirs)


def test_an_observer_sees_each_leader_in_turn(start: Start) -> None:
    observer = start("flotilla observe boss")
    assert observer.line() == "0\t"
    ada = start("flotilla elect boss ada")
    assert observer.line() == f"{ada.line()}\tada"
    grace = start("flotilla elect boss grace")
    assert ada.end(signal.SIGTERM) == 0
    assert [observer.line(), observer.line()] == ["0\t", f"{grace.line()}\tgrace"]
