"""The CLI on a pseudo-terminal: password prompts, confirmations, and hints about logging in."""

import contextlib
import os
import pathlib
import select
import shlex
import signal
import subprocess
import termios
from collections.abc import Iterator

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from shell import Shell

SECONDS_MAX = 60
ROOT = "flotilla --certs certs --user root"
ADA = "flotilla --certs certs --user ada"


class Terminal:
    """Runs one command with a terminal of its own, as its controlling terminal."""

    def __init__(self, shell: Shell, command: str) -> None:
        self._ours, theirs = os.openpty()
        self._shown = b""
        self.process = subprocess.Popen(
            ["setsid", "--ctty", "env", "--default-signal", *shlex.split(command)],
            cwd=shell.folder, env=shell.environment, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)

    @property
    def echoes(self) -> bool:
        return bool(termios.tcgetattr(self._ours)[3] & termios.ECHO)

    def switch_echo_on(self) -> None:
        mode = termios.tcgetattr(self._ours)
        mode[3] |= termios.ECHO
        termios.tcsetattr(self._ours, termios.TCSANOW, mode)

    def answer(self, prompt: str, keys: str) -> None:
        while not self._shown.endswith(prompt.encode()):
            assert self._read(), self._shown
        assert not self.echoes
        os.write(self._ours, keys.encode())

    def finish(self, code: int = 0) -> str:
        """Returns all that the terminal has shown."""
        while self._read():
            pass
        assert self.process.wait(SECONDS_MAX) == code, self._shown
        return self._shown.decode().replace("\r\n", "\n")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self._ours)

    def _read(self) -> bool:
        assert select.select([self._ours], [], [], SECONDS_MAX)[0], self._shown
        try:
            more = os.read(self._ours, 4096)
        except OSError:  # the command has closed its side
            return False
        self._shown += more
        return bool(more)


def terminal(shell: Shell, command: str) -> contextlib.closing[Terminal]:
    return contextlib.closing(Terminal(shell, command))


def shown(shell: Shell, command: str) -> str:
    with terminal(shell, command) as running:
        return running.finish()


@pytest.fixture(scope="module")
def secured(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """One node with TLS and access control. root has a certificate, and ada has a password."""
    folder = tmp_path_factory.mktemp("secured")
    flags = [f"--tls.dir={folder / 'certs'}", "--tls.mode=accept"]
    cluster = GrpcCluster(program, folder, 1, flags)
    shell = Shell(program, cluster.nodes[0], folder)
    assert shown(shell, "flotilla cert ca") == "Wrote certs/ca.crt\nWrote certs/ca.key\n"
    shell.run("flotilla cert node 1 127.0.0.1 && flotilla cert client root")
    try:
        cluster.start()
        shell.run(f"{ROOT} user add root --role admin --no-password && "
                  f"{ROOT} role add shop --read shop/ --write shop/ && "
                  f"echo sesame | {ROOT} user add ada --role shop")
        assert shown(shell, f"{ROOT} auth enable") == "Access control is enabled\n"
        yield shell
    finally:
        cluster.stop()


@pytest.mark.parametrize("command, result", [
    ("put shop/a 1", "OK (version "), ("auth status", " ada\n"), ("locate shop/a", "LEADER"),
    ("shard transfer 1 1", "leads"), ("debug bundle bundle.tar", "wrote"),
    ("cluster status --wait 30s", "NODE")])
def test_a_user_is_asked_for_the_password_once(secured: Shell, command: str, result: str) -> None:
    with terminal(secured, f"{ADA} {command}") as running:
        running.answer("Password for ada: ", "sesame\n")
        text = running.finish()
        assert running.echoes
    assert result in text and text.count("Password") == 1 and "sesame" not in text


def test_ctrl_c_at_the_prompt_restores_the_echo(secured: Shell) -> None:
    with terminal(secured, f"{ADA} get shop/a") as running:
        running.answer("Password for ada: ", "ses\x03")
        running.finish(-signal.SIGINT)
        assert running.echoes


def test_a_resumed_prompt_hides_the_password_again(secured: Shell) -> None:
    with terminal(secured, f"{ADA} auth status") as running:
        running.answer("Password for ada: ", "")
        running.switch_echo_on()  # as a shell does after Ctrl-Z
        running.process.send_signal(signal.SIGCONT)
        wait_until(lambda: not running.echoes, "the echo is off")
        running.answer("Password for ada: ", "sesame\n")
        assert "sesame" not in running.finish()


def test_piped_input_is_never_taken_for_a_password(secured: Shell) -> None:
    with terminal(secured, f"sh -c 'echo sesame | {ADA} put shop/a'") as running:
        text = running.finish(2)
    assert "Password for" not in text and "--password-file" in text


def test_a_new_password_is_typed_twice(secured: Shell) -> None:
    for second, code, result in (("other", 2, "passwords differ"), ("new", 0, "Added user bob\n")):
        with terminal(secured, f"{ROOT} user add bob") as running:
            running.answer("New password for bob: ", "new\n")
            running.answer("Repeat the password: ", f"{second}\n")
            assert result in running.finish(code)


def test_changes_are_confirmed_on_a_terminal_only(secured: Shell) -> None:
    changes = {
        "role add guest": "Added role guest",
        "role grant guest --read a": "Granted the permissions to role guest",
        "role revoke guest --read a": "Revoked the permissions from role guest",
        "user add eve --no-password": "Added user eve",
        "user passwd eve --no-password": "Removed the password of user eve",
        "user grant eve guest": "Granted guest to user eve",
        "user revoke eve guest": "Revoked guest from user eve",
        "user limit eve --requests 5": "Changed the limits of user eve",
        "user token list": "No tokens",
        "user remove eve": "Removed user eve",
        "role remove guest": "Removed role guest"}
    for command, confirmation in changes.items():
        assert shown(secured, f"{ROOT} {command}") == f"{confirmation}\n"
    done = secured.run(f"{ROOT} role add piped")
    assert (done.stdout, done.stderr) == ("", "")


def test_a_token_is_labelled_on_a_terminal_and_bare_in_a_pipe(secured: Shell) -> None:
    label, token = shown(secured, f"{ROOT} user token create ada").splitlines()
    secured.run(f"FLOTILLA_TOKEN={token} flotilla --certs certs put shop/t 1")
    number = label.removeprefix("Created token ").split()[0]
    assert shown(secured, f"{ROOT} user token revoke ada {number}").startswith("Revoked token")
    secured.run(f"FLOTILLA_TOKEN=$({ROOT} user token create ada) flotilla --certs certs get shop/t")
    secured.run(f"{ROOT} user token revoke ada $({ROOT} user token list -o raw)")


def test_the_user_option_wins_over_a_token_in_the_environment(secured: Shell) -> None:
    token = f"FLOTILLA_TOKEN={secured.run(f'{ROOT} user token create ada').stdout.strip()}"
    as_root = secured.run(f"{token} {ROOT} auth status")
    assert "root" in as_root.stdout and as_root.stderr == ""
    as_ada = secured.run(f"{token} {ADA} auth status")
    assert "ada" in as_ada.stdout and "warning: logging in with FLOTILLA_TOKEN" in as_ada.stderr
    secured.run(f"{ROOT} user token revoke ada $({ROOT} user token list -o raw)")


@pytest.mark.parametrize("command", ["get k", "user list", "cluster health", "shard split 1"])
def test_certs_without_a_user_is_explained(secured: Shell, command: str) -> None:
    why, _, step = secured.run(f"flotilla --certs certs {command}", 5).stderr.partition("try:")
    assert "the client sent none" in why
    assert "add --user NAME" in step and "without --user, --certs only verifies the nodes" in step


def test_a_failed_login_or_handshake_does_not_blame_the_nodes(secured: Shell) -> None:
    secured.run("flotilla cert ca --certs other")
    for command, hint in (
            ("flotilla --certs certs get shop/a", "--user"),
            (f"FLOTILLA_PASSWORD=wrong {ADA} get shop/a", "--user"),
            (f"FLOTILLA_PASSWORD=sesame {ADA} get other", "role"),
            ("flotilla --certs other --timeout 2s get shop/a", "--certs"),
            ("flotilla --certs other node list", "--certs")):
        step = secured.run(f"! {command}").stderr.partition("try:")[2]
        assert hint in step and "nodes run" not in step, command
