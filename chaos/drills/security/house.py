"""The secured cluster under test, and the tally of the attempts on it."""

import pathlib

from chaos.clusters.processes import wait_until
from chaos.drills.security.doors import OK, Guest, visit_grpc
from chaos.drills.stage import Stage, require


class House(Stage):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.certs = folder / "certs"
        self.trust = self.certs / "ca.crt"
        self.tls = f"--tls.dir={self.certs}"
        self.root = Guest(self.trust, self.certs / "client-root")
        self.cases = self.refused = self.let_in = 0
        self.cert("ca")
        self.renew()

    def cert(self, *words: object) -> None:
        self.run("cert", *words, certs=str(self.certs))

    def renew(self) -> None:
        for number in self.nodes:
            self.cert("node", number, self.host)
        self.cert("client", "root")

    def use_tls(self) -> None:
        self.credentials = {"certs": str(self.certs), "user": "root"}

    def lock(self) -> None:
        self.run("user", "add", "root", "--role=admin", "--no-password")
        self.run("auth", "enable")

    def add_user(self, name: str, role: str) -> Guest:
        self.run("user", "add", name, f"--role={role}", stdin=f"secret-of-{name}\n")
        return self.await_login(Guest(self.trust, user=name, secret=f"secret-of-{name}"))

    def await_login(self, guest: Guest) -> Guest:
        """A node that knows these credentials also knows every earlier change of the policy."""
        def is_known() -> bool:
            return all(visit_grpc(node, guest) in (OK, "PERMISSION_DENIED")
                       for node in self.nodes.values())

        wait_until(is_known, "all nodes know the new credentials", 20, 0.1)
        return guest

    def variables_of(self, guest: Guest) -> dict[str, str]:
        return {"ca_file": str(self.trust), "user": guest.user, "password": guest.secret}

    def refuses(self, what: str, verdict: object, *expected: object) -> None:
        """An attempt that fails for another reason proves nothing, and counts as neither."""
        self.cases += 1
        self.refused += verdict in expected
        self.let_in += verdict in (OK, 0)
        print(f"{'refused' if verdict in expected else 'FAILED':8}{what}: {verdict}", flush=True)

    @staticmethod
    def admits(what: str, verdict: str) -> None:
        require(verdict == OK, f"{what} should have got in: {verdict}")
