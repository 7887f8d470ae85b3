"""The console in a headless browser, on real nodes, used by keyboard alone.

With FLOTILLA_PICTURES=FOLDER the last test also takes the pictures of docs/console.md.
"""

import contextlib
import http.server
import itertools
import os
import pathlib
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator

import pytest
from selenium.webdriver.common.keys import Keys

from browser import FAINT_TEXTS, FOREIGN_NAME, Browser
from chaos.clusters.grpc_cluster import NO_BALANCER, ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from elections import connect
from web import ADA_PASSWORD, add_users, basic, call, healthy_view, path_of, tool

MakeCluster = Callable[..., GrpcCluster]
MARKUP = b"<img src=x onerror=window.ran=1><script>window.ran=1</script>"
VIEWS = {"overview": "#nodes li", "shards": "#shards tbody tr", "keys": "#key-list li",
         "hot": "#hot-keys li", "coordination": "#locks li", "slow": "#slow .stages"}


@pytest.fixture(scope="module")
def chromium(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    started = Browser(tmp_path_factory.mktemp("profile"))
    yield started
    started.driver.quit()


@pytest.fixture
def browser(chromium: Browser) -> Iterator[Browser]:
    """Only the failed requests that a test causes may have been logged as errors."""
    chromium.emulate(1200, 800, "light")
    chromium.errors()
    yield chromium
    errors = chromium.errors()
    chromium.driver.get("about:blank")
    assert [error for error in errors if "Failed to load resource" not in error] == []


@pytest.fixture(scope="module")
def node(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("console"), 1,
                          ["--http.keys", "--shards=4", *NO_BALANCER, "--slow-request=0s"])
    try:
        first = cluster.start().nodes[0]
        healthy_view(first)
        call(first, "PUT", "/v1/keys/" + "long" * 50, b"", {"X-Request-Id": "x" * 128})
        yield first
    finally:
        cluster.stop()


@pytest.mark.parametrize("scheme, width", itertools.product(["light", "dark"], [320, 1200]))
def test_every_view_fits_and_is_readable(
        browser: Browser, node: Node, scheme: str, width: int) -> None:
    browser.emulate(width, 700, scheme)
    browser.open(f"http://{node.http}/")
    browser.wait_for("h1", "Healthy")
    for view, content in VIEWS.items():
        browser.activate(f"nav [href='#{view}']")
        browser.wait_for(content)
        assert browser.run("return document.documentElement.scrollWidth") <= width, view
        assert browser.run(FAINT_TEXTS) == [], view
    assert is_dark(browser) == (scheme == "dark")
    assert browser.errors() == []
    assert browser.run("""return performance.getEntriesByType("resource")
        .filter((entry) => !entry.name.startsWith(location.origin))""") == []


def is_dark(browser: Browser) -> bool:
    colour = browser.run("return getComputedStyle(document.body).backgroundColor")
    return int(colour.removeprefix("rgb(").split(",")[0]) < 128


def test_a_chosen_theme_outlasts_a_reload(browser: Browser, node: Node) -> None:
    browser.open(f"http://{node.http}/")
    browser.activate("#theme")
    browser.press(Keys.ENTER)
    browser.driver.refresh()
    assert is_dark(browser)
    browser.activate("#theme")
    assert not is_dark(browser)


def list_keys(browser: Browser, node: Node, prefix: str, status: str) -> None:
    browser.open(f"http://{node.http}/#keys")
    browser.wait_for("#key-list li")
    browser.tab_to("[name=prefix]")
    browser.press(prefix, Keys.ENTER)
    wait_until(lambda: browser.texts("#key-status") == [status], f"it lists {status}")


def open_first_key(browser: Browser) -> None:
    browser.activate("#key-list button")
    browser.wait_for("#editor-title", "Version")


def test_a_key_is_made_changed_and_deleted(browser: Browser, node: Node) -> None:
    list_keys(browser, node, "made/", "0 keys.")
    browser.activate("#key-new")
    browser.press(Keys.END, "../\\xff", Keys.TAB, "one", Keys.TAB, Keys.TAB, "1h", Keys.ENTER)
    browser.wait_for("#key-status", "Saved. 1 key.")
    path = path_of(b"made/../\xff")
    assert call(node, "GET", path).json["value"] == "one"

    open_first_key(browser)
    browser.tab_to("[name=value]")
    browser.press(Keys.END, " two")
    browser.activate("[name=save]")
    wait_until(lambda: call(node, "GET", path).json["value"] == "one two", "it is changed")
    entry = call(node, "GET", path).json
    assert "expire_time_ms" in entry
    browser.wait_for("#key-list li", f"v{entry['version']}")

    open_first_key(browser)
    call(node, "PUT", path, b"by somebody else")
    browser.activate("[name=save]")
    browser.wait_for("#editor .complaint", "changed meanwhile")
    browser.press(Keys.ESCAPE)
    wait_until(lambda: browser.has_focus("#key-list button"), "the focus is back")

    open_first_key(browser)
    browser.activate("[name=remove]")
    assert call(node, "GET", path).json["value"] == "by somebody else"
    browser.press(Keys.ENTER)
    browser.wait_for("#key-status", "Deleted. 0 keys.")


def test_a_leased_key_is_marked_and_saving_keeps_its_lease(browser: Browser, node: Node) -> None:
    lease = tool(node, "lease", "grant", "service/a", "--ttl", "1h").strip()
    tool(node, "lease", "put", lease, "service/a", "idle")
    list_keys(browser, node, "service/", "1 key.")
    browser.wait_for("#key-list li", "leased")
    open_first_key(browser)
    browser.wait_for("#editor-lease", "ends with its lease")
    browser.activate("[name=save]")
    browser.wait_for("#key-status", "Saved.")
    tool(node, "lease", "revoke", lease)
    assert call(node, "GET", "/v1/keys/service/a").status == 404


@pytest.mark.parametrize("value", [bytes(range(256)), b"a\r\nb", b"\n\xef\xbb\xbf\n", MARKUP])
def test_saving_keeps_every_byte_and_runs_none(browser: Browser, node: Node, value: bytes) -> None:
    path = path_of(b"bytes/\\\n" + MARKUP)
    before = call(node, "PUT", path, value).headers["ETag"]
    list_keys(browser, node, "bytes/", "1 key.")
    assert browser.texts("#key-list button") == ["bytes/\\\\\\x0a" + MARKUP.decode()]
    assert browser.texts("#key-list .muted")[0].startswith(f"{len(value)} B ")
    open_first_key(browser)
    browser.activate("[name=save]")
    browser.wait_for("#key-status", "Saved.")
    after = call(node, "GET", path + "?raw")
    assert after.body == value and after.headers["ETag"] != before
    assert browser.run("return window.ran") is None
    assert browser.errors() == []


def test_the_key_list_shows_sizes_and_the_beginning_of_values(browser: Browser, node: Node) -> None:
    for key, value in (("a", "ä".encode() * 512), ("b", b"\xff\0"), ("c", b""), ("d", MARKUP)):
        call(node, "PUT", f"/v1/keys/sized/{key}", value)
    browser.emulate(320, 700, "light")
    list_keys(browser, node, "sized/", "4 keys.")
    sizes = [text.partition(" ·")[0] for text in browser.texts("#key-list .muted")]
    assert sizes == ["1 KiB", "2 B", "0 B", f"{len(MARKUP)} B"]
    assert browser.texts("#key-list code") == ["ä" * 200 + "…", "\\xff\\x00", MARKUP.decode()]
    assert browser.run("return document.documentElement.scrollWidth") <= 320


def test_keys_come_in_pages(browser: Browser, node: Node) -> None:
    keys = [f"{{page}}/{i:02}" for i in range(60)]
    for key in keys:
        call(node, "PUT", path_of(key.encode()), b"")
    list_keys(browser, node, "{page}", "50 keys so far.")
    browser.activate("#key-more")
    browser.wait_for("#key-status", "60 keys.")
    assert browser.texts("#key-list button") == keys
    assert browser.has_focus("#key-list li:nth-child(51) button")


def assert_fits_a_phone_and_ran_nothing(browser: Browser) -> None:
    browser.emulate(320, 700, "dark")
    assert browser.run("return document.documentElement.scrollWidth") <= 320
    assert browser.run(FAINT_TEXTS) == []
    assert browser.run("return window.ran") is None


def test_a_shard_links_to_its_hot_keys(browser: Browser, node: Node) -> None:
    def read_and_look() -> list[str]:
        for key in (b"{a}\xff" + MARKUP * 60, b"{b}other"):
            call(node, "GET", path_of(key))
        return [key for key in browser.texts("#hot-keys .key") if key.startswith(("{a}", "{b}"))]

    browser.open(f"http://{node.http}/#shards")
    browser.wait_for("#shards a")
    browser.activate("[href='#hot/4']")
    (shown,) = wait_until(read_and_look, "the shard's key is shown")
    assert shown.startswith("{a}\\xff" + MARKUP.decode()) and shown.endswith("…")
    assert_fits_a_phone_and_ran_nothing(browser)
    browser.tab_to("#hot-shard")
    browser.press(Keys.HOME)
    wait_until(lambda: len(read_and_look()) == 2, "the keys of all shards are shown")


def test_holders_waiters_and_watches_are_shown(browser: Browser, node: Node) -> None:
    name = MARKUP.decode()
    browser.open(f"http://{node.http}/#coordination")
    with contextlib.ExitStack() as stack:
        for words in (*[("elect", name, "<b>me</b>")] * 7, ("watch", "--prefix", name)):
            command = [str(node.program.with_name("flotilla")), "--endpoints", node.client, *words]
            stack.callback(stack.enter_context(subprocess.Popen(command)).terminate)
        browser.wait_for("#locks", "and 1 more waiter")
        assert browser.texts("#locks .chip") == ["holds"] + ["waits"] * 5
        assert browser.texts("#locks .key") == [name] + ["<b>me</b>"] * 6
        browser.wait_for("#leases", name)
        browser.wait_for("#watches", f"Prefix {name}")
        wait_until(lambda: browser.texts("#coordination-totals strong") == ["7", "6", "1"],
                   "all are counted")
        assert_fits_a_phone_and_ran_nothing(browser)


@contextlib.contextmanager
def foreign_site() -> Iterator[str]:
    class EmptyPage(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


def test_other_pages_get_nothing_and_values_are_no_pages(browser: Browser, node: Node) -> None:
    call(node, "PUT", "/v1/keys/page.html", MARKUP)
    url = f"http://{node.http}/v1/keys/page.html"
    for query in ("", "?raw"):
        browser.open(url + query)
        assert browser.run("return [window.ran, document.images.length]") == [None, 0]
    browser.open(url.replace("127.0.0.1", FOREIGN_NAME))
    browser.wait_for("body", "UNKNOWN_HOST")
    with foreign_site() as site:
        browser.open(site)
        for method in ("GET", "PUT", "DELETE", "POST"):
            assert browser.run("""return fetch(arguments[0], {method: arguments[1]})
                .then(() => "answered", () => "blocked")""", url, method) == "blocked"
    assert call(node, "GET", "/v1/keys/page.html?raw").body == MARKUP
    assert any("CORS" in error for error in browser.errors())


def test_a_user_signs_in_and_sees_only_her_keys(
        browser: Browser, make_cluster: MakeCluster) -> None:
    node = make_cluster(1, [*ONE_SHARD, "--http.keys", "--access.max-age=10s"]).start().nodes[0]
    call(node, "PUT", "/v1/keys/shop/a", b"")
    add_users(node)
    browser.open(f"http://{node.http}/#keys")
    browser.wait_for("h1", "Sign in")
    browser.press("ada", Keys.TAB, "wrong", Keys.ENTER)
    browser.wait_for("#sign-in .complaint", "wrong")
    browser.press(Keys.TAB, ADA_PASSWORD, Keys.ENTER)
    browser.wait_for("#key-status", "user ada may not read")
    browser.tab_to("[name=prefix]")
    browser.press("shop/", Keys.ENTER)
    browser.wait_for("#key-list li", "shop/a")
    browser.activate("nav [href='#coordination']")
    browser.wait_for("#coordination-note", "Only administrators")

    browser.driver.refresh()
    browser.wait_for("#source", "ada")
    stored = browser.run("return [sessionStorage, localStorage].flatMap(Object.values)")
    secrets = (ADA_PASSWORD, basic("ada", ADA_PASSWORD)["Authorization"].split()[1])
    assert stored and not any(secret in text for secret in secrets for text in stored)
    assert call(node, "GET", "/v1/cluster", None, basic("ada", ADA_PASSWORD)).json["ticket"] == ""
    browser.activate("#sign-out")
    browser.wait_for("h1", "Sign in")
    assert browser.run("return sessionStorage.length") == 0


def test_the_key_browser_says_how_to_switch_it_on(
        browser: Browser, make_cluster: MakeCluster) -> None:
    node = make_cluster(1, ONE_SHARD).start().nodes[0]
    browser.open(f"http://{node.http}/#keys")
    browser.wait_for("#view-keys", "--http.keys")
    assert browser.errors() == []


def test_the_banner_never_says_that_refused_keys_are_served(browser: Browser, node: Node) -> None:
    browser.open(f"http://{node.http}/")
    summaries = browser.run("""return import("./console/health.js").then(({showHealth}) =>
        arguments[0].map(([state, kind, troubles]) => {
          showHealth({nodes: troubles.map((trouble) => ({answers: true, trouble})),
            health: {state, problems: [{kind, text: ""}], failures_tolerated: 1}});
          return document.querySelector("#health header p").textContent;
        }))""", [("unavailable", "keys_refused", ["refuses keys"]),
                 ("degraded", "keys_refused", ["refuses keys", ""]),
                 ("degraded", "disk_full", ["disk full"])])
    assert summaries == ["All keys are refused.", "Some requests for keys are refused.",
                         "A full disk may cause writes to be refused."]


def test_the_certificate_that_expires_first_is_shown(browser: Browser, node: Node) -> None:
    browser.open(f"http://{node.http}/")
    browser.wait_for("#maintenance", "TLS is off")
    shown = browser.run("""return import("./console/cluster.js").then(({showMaintenance}) =>
        [3 * 86400, -1].map((left) => {
          showMaintenance({last_backup_unix_ms: 0, health: {problems: []}, nodes: [
            {node_id: 1, certificate_seconds_left: 9e6}, {node_id: 2},
            {node_id: 3, certificate_seconds_left: left}]});
          return document.querySelector("#maintenance li:last-child > :last-child").textContent;
        }))""")
    assert shown == ["In 3 days, on node 3", "Expired on node 3"]


def test_transactions_and_the_oldest_one_are_shown(browser: Browser, node: Node) -> None:
    browser.open(f"http://{node.http}/")
    browser.wait_for("#transactions", "Open snapshot reads")
    shown = browser.run("""return import("./console/cluster.js").then(({showTransactions}) => {
        showTransactions({
          health: {problems: [], warnings: [{kind: "transaction_stuck", node_id: 0}]},
          transactions: {open: 2, oldest_seconds: 14, oldest_shard_id: 3, waiting_requests: 40,
            snapshot_reads: 1}}, {conflicts: 2.5});
        return ["li > :last-child", ".warn"].map((selector) =>
          [...document.querySelectorAll(`#transactions ${selector}`)].map((e) => e.textContent));
        })""")
    assert shown == [["2", "14 s, in shard 3", "40", "2.5/s", "1"], ["14 s, in shard 3"]]


def test_rates_add_up_over_nodes_and_survive_a_restart(browser: Browser, node: Node) -> None:
    browser.open(f"http://{node.http}/")
    samples = browser.run("""return import("./console/traffic.js").then(({Traffic}) => {
        const node = (node_id, uptime_ms, reads) =>
          ({node_id, traffic: {uptime_ms, reads, writes: [0, 0, 0], failures: 0}});
        const traffic = new Traffic();
        const add = (...nodes) => traffic.add({node_id: 1, bucket_bounds_ms: [1, 2], nodes}, 0);
        add(node(1, 1000, [0, 0, 0]), node(2, 1000, [90, 0, 0]));
        add(node(1, 3000, [0, 20, 0]), node(2, 3000, [90, 60, 0]));
        add(node(1, 3000, [0, 20, 0]), node(2, 3000, [90, 60, 0]));
        add(node(1, 4000, [0, 20, 5]), node(2, 3500, [1, 0, 0]));
        return traffic.samples.map((sample) => [sample.reads, sample.read50, sample.write50]);
      })""")
    assert samples == [[40, 1.5, None], [5, 2, None]]


@contextlib.contextmanager
def some_load(node: Node) -> Iterator[None]:
    stop = threading.Event()

    def work() -> None:
        with connect(node) as client:
            for i in itertools.takewhile(lambda _: not stop.is_set(), range(200_000)):
                key = b"user/%d" % (i % 5000)
                client.put(key, os.urandom(900))
                for _ in range(3):
                    client.get(key)

    worker = threading.Thread(target=work)
    worker.start()
    try:
        yield
    finally:
        stop.set()
        worker.join()


def test_traffic_a_killed_node_and_its_own_silence_show(
        browser: Browser, make_cluster: MakeCluster) -> None:
    pictures = os.environ.get("FLOTILLA_PICTURES")

    def picture(name: str) -> None:
        if pictures:
            browser.save_picture(pathlib.Path(pictures) / f"console-{name}.png")

    cluster = make_cluster(
        flags=["--shards=12", *NO_BALANCER, "--slow-request=100ms", "--http.keys"]).start()
    own, second, third = cluster.nodes
    healthy_view(own)
    tool(own, "shard", "split", 3)
    tool(own, "backup", "create", own.folder / "backup")
    browser.emulate(1100, 960, "light")
    browser.open(f"http://{own.http}/")
    with some_load(own):
        browser.wait_for("[data-series=write99]", "ms")
        browser.wait_for("#operations", "Split shard 3")
        if pictures:
            wait_until(lambda: browser.texts(".axis span")[0] != "30 s ago", "the chart is full")
        browser.wait_for("h1", "Healthy")
        browser.wait_for("#health", "the cluster can tolerate 1 node failure")
        browser.wait_for("#maintenance", " ago")
        for name, unit in {"Disk": "B free", "Memory": "iB", "CPU": "%", "Uptime": " "}.items():
            assert sum(unit in text for text in browser.texts(f"[data-figure={name}] dd")) == 3
        assert len(browser.texts(".ring .leader")) == 13
        picture("overview")
        # Without the earlier samples, the first rate would take two answers.
        browser.driver.refresh()
        browser.wait_for("[data-series=writes]")
        assert "–" not in browser.texts("[data-series=writes]")[0]

        third.kill()
        browser.emulate(390, 844, "dark")
        browser.wait_for("#health li:first-child", "Node 3 is down")
        browser.wait_for("h1", "Degraded")
        browser.wait_for("[data-node='3']", "down")
        browser.wait_for(".ring .follower.bad")
        assert browser.run(FAINT_TEXTS) == []
        picture("phone")

    second.process.send_signal(signal.SIGSTOP)
    for method in ("PUT", "GET"):
        call(own, method, "/v1/keys/user/1?timeout=1s", None, {"X-Request-Id": "checkout-4711"})
    browser.wait_for("h1", "Unavailable")
    browser.wait_for("#health", "reaches no other node")
    second.process.send_signal(signal.SIGCONT)
    browser.emulate(1100, 420, "dark")
    browser.activate("nav [href='#slow']")
    browser.wait_for("#slow", "checkout-4711")
    browser.wait_for("h1", "Degraded")
    picture("slow")
    assert browser.errors() == []

    own.kill()
    browser.wait_for("h1", "Node 1 does not answer")
    browser.wait_for(".is-stale #health", "The figures are from")
    browser.tab_to(f"#health [href='//{second.http}/']")
    own.start()
    browser.wait_for("body:not(.is-stale) h1", "Degraded")
