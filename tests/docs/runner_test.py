"""Small pages, run by a real shell."""

import contextlib
import json
import os

import pytest

from chaos.clusters import processes
from tests.docs import __main__ as docs_test
from tests.docs import runner, setups
from tests.docs.page import shell_blocks
from tests.docs.terminal import PASSWORD, Terminal


@contextlib.contextmanager
def two_shells(directory):
    with contextlib.ExitStack() as stack:
        terminals = {name: stack.enter_context(contextlib.closing(Terminal(directory, os.environ)))
                     for name in ("", "node1")}
        yield runner.Shells(terminals, {":20001": ":6170"})


def page_of(*blocks):
    return "# Title\n" + "".join(f"```console\n{block}\n```\n" for block in blocks)


@pytest.fixture
def failures(tmp_path):
    """Runs blocks, whose first command is on line 3. Returns the first line of each report."""
    def run(*blocks):
        with two_shells(tmp_path) as shells:
            reports = runner.failures("a.md", shell_blocks(page_of(*blocks)), shells)
            return [report.partition("\n")[0] for report in reports]

    return run


@pytest.mark.parametrize("blocks", [
    ["$ word=hello", "$ echo $word\nhello"],
    ["$ word=hello\nnode1$ echo ${word:-unset}\nunset"],
    ["$ echo a \\\n    b\na b"],
    ["$ cat <<EOF\n> a\n>\n> b\n> EOF\na\n\nb"],
    ["$ test -t 0 -a -t 1 -a -t 2"],
    ["$ (exit 3)\n$ echo $?\n3"],
    ["$ echo 'error: no' >&2; false\nerror: no"],
    [r"$ printf '10 %%\r\033[K\033[1mdone\033[0m'" "\ndone"],
    ["$ echo host:20001 host:200012\nhost:6170 host:200012"],
    [f"$ read -rsp 'Password: ' secret\nPassword:\n$ echo $secret\n{PASSWORD}"],
])
def test_a_correct_page_passes(failures, blocks):
    assert failures(*blocks) == []


@pytest.mark.parametrize("block, report", [
    ("$ seq 3\n1\n2\n4", 'a.md:6: expected "4"'),
    ("$ true\n$ echo a \\\n    b\na c", 'a.md:6: expected "a c"'),
    ("$ seq 2\n1", "a.md:5: expected no more output here"),
    ("$ false", "a.md:3: exit code 1"),
    ("$ no-such-program\n...", "a.md:3: exit code 127"),
    ("$ false\n$ echo $?\n0", 'a.md:5: expected "0"'),
    ("node9$ true", 'a.md:3: this page has no shell with the prompt "node9$"'),
    ("$ exit", "a.md:3: the shell has exited, after printing:"),
    ("true", 'a.md:2: a console block begins with a command, as in "$ flotilla get a"'),
])
def test_a_mistake_is_reported_with_its_page_and_line(failures, block, report):
    assert failures(block) == [report]


def test_a_command_that_hangs_fails_the_rest_of_the_page(failures, monkeypatch):
    monkeypatch.setattr(runner, "COMMAND_SECONDS_MAX", 0.2)
    assert failures("$ cat", "$ true") == [
        "a.md:3: the command did not end within 0.2 s, after printing:", "a.md:5: not reached"]


def test_background_jobs_end_with_the_page(failures, tmp_path):
    assert failures("$ nohup sleep 600 &>/dev/null & echo $! >pid") == []
    pid = int((tmp_path / "pid").read_text())
    processes.wait_until(lambda: processes.identity(pid) is None, "the job ends", 10)


def test_a_block_is_saved_where_the_page_says(tmp_path):
    text = "Save this as `a.py`:\n\n```python\nprint('$x')\n```\n```python\nother\n```\n"
    with two_shells(tmp_path) as shells:
        assert not list(runner.failures("a.md", shell_blocks(text), shells))
    assert (tmp_path / "a.py").read_text() == "print('$x')\n"


def test_only_shell_blocks_are_read():
    text = "````\n```console\n$ a\n```\n````\n## B\n- item\n  ```console\n  $ b\n  ```\n"
    assert [(block.line, block.section, block.lines) for block in shell_blocks(text)] == [
        (8, "B", ["$ b"])]


@contextlib.contextmanager
def unavailable(_):
    raise setups.CannotRunHere("it needs root")
    yield


@pytest.mark.parametrize("text, setup, code, totals", [
    (page_of("$ echo a\na") + "```sh\nfalse\n```\n", two_shells, 0, (1, 1, 0)),
    (page_of("$ echo a\nb", "$ true"), two_shells, 1, (1, 2, 1)),
    (page_of(), two_shells, 1, (1, 0, 1)),
    (page_of("$ true"), unavailable, 3, (0, 0, 0)),
])
def test_exit_code_and_last_line_give_the_result(tmp_path, capfd, text, setup, code, totals):
    (tmp_path / "a.md").write_text(text)
    assert docs_test.run([docs_test.Page(str(tmp_path / "a.md"), setup)]) == code
    last_line = capfd.readouterr().out.splitlines()[-1]
    assert json.loads(last_line) == dict(zip(("pages", "blocks", "failed"), totals))
