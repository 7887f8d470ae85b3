"""The alerts and the dashboard of packaging/monitoring, against promtool and real nodes."""

import itertools
import json
import pathlib
import re
import subprocess
from collections.abc import Callable, Iterator

import jsonschema
import pytest
import yaml

import prometheus
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import SOURCE
from prometheus import Prometheus
from resp import add_redis_ports
from shell import Shell
from web import call

FOLDER = SOURCE / "packaging/monitoring"
RULES = yaml.safe_load((FOLDER / "alerts.yml").read_text())["groups"][0]["rules"]
OBJECTIVES = yaml.safe_load((FOLDER / "objectives.yml").read_text())["groups"][0]["rules"]
ALERTS = [rule for rule in RULES + OBJECTIVES if "alert" in rule]
CASES = ("alerts_test.yml", "objectives_test.yml")
DASHBOARD = json.loads((FOLDER / "dashboard.json").read_text())
TARGETS = [target for panel in DASHBOARD["panels"] for target in panel.get("targets", ())]
SELECTOR = re.compile(r"(?<!:)\b(?:up|(?:flotilla|process)_\w+)\b(?:\{[^}]*\})?")
INSTALLED_PAGES = "file:///usr/share/doc/flotilla/docs/"


def promtool(*args: str) -> None:
    done = subprocess.run([prometheus.program("promtool"), *args], cwd=FOLDER, text=True,
                          capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture(scope="module")
def scraper(program: pathlib.Path,
            tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    """Scrapes three nodes over TLS with a token, as docs/monitoring.md tells."""
    folder = tmp_path_factory.mktemp("scraped")
    cluster = GrpcCluster(program, folder, flags=(f"--tls.dir={folder}/certs", "--tls.mode=accept"))
    add_redis_ports(cluster)
    shell = Shell(program, cluster.nodes[0], folder)
    shell.run("flotilla cert ca && flotilla cert client root && "
              "for n in 1 2 3; do flotilla cert node $n 127.0.0.1; done")
    server = None
    try:
        cluster.start()
        shell.run("set -e; export FLOTILLA_CERTS=certs FLOTILLA_USER=root; flotilla put k v;"
                  "flotilla user add root --role admin --no-password; flotilla auth enable;"
                  "flotilla user add scraper --no-password;"
                  "flotilla user token create scraper >token; flotilla backup create backup")
        # No test can wait for the rules' own interval of a minute.
        (folder / "objectives.yml").write_text(
            json.dumps({"groups": [{"name": "objectives", "interval": "1s", "rules": OBJECTIVES}]}))
        server = Prometheus(folder, {
            "rule_files": [str(FOLDER / "alerts.yml"), "objectives.yml"],
            "scrape_configs": [{
                "job_name": "flotilla", "scrape_interval": "1s", "scheme": "https",
                "tls_config": {"ca_file": "certs/ca.crt"},
                "authorization": {"credentials_file": "token"},
                "static_configs": [{"targets": [node.http for node in cluster.nodes]}]}]})
        server.await_data("count(count_over_time(flotilla_build_info[1m]) >= 2) == 3", 60)
        yield server
    finally:
        cluster.stop()
        if server is not None:
            server.stop()


def test_promtool_accepts_the_rules_and_their_cases() -> None:
    promtool("check", "rules", "--lint-fatal", "alerts.yml", "objectives.yml")
    promtool("test", "rules", *CASES)


def test_every_alert_has_a_firing_and_a_quiet_case() -> None:
    tests = [test for file in CASES
             for test in yaml.safe_load((FOLDER / file).read_text())["tests"]]
    cases = {(case["alertname"], bool(case["exp_alerts"]))
             for test in tests for case in test.get("alert_rule_test", ())}
    assert cases == set(itertools.product((rule["alert"] for rule in ALERTS), (True, False)))


def test_every_alert_links_its_page_and_every_page_has_its_alert() -> None:
    overview = (SOURCE / "docs/monitoring.md").read_text()
    pages = set()
    for rule in ALERTS:
        page = rule["annotations"]["runbook_url"].removeprefix(INSTALLED_PAGES)
        headings = re.findall(r"^#+ (.*)", (SOURCE / "docs" / page).read_text(), re.MULTILINE)
        assert headings == [rule["alert"], "Meaning", "What to look at", "What to do"]
        assert f"| [{rule['alert']}]({page}) | {rule['labels']['severity']} |" in overview
        pages.add(SOURCE / "docs" / page)
    assert pages == set((SOURCE / "docs/alerts").iterdir())


def test_the_dashboard_fits_its_schema_and_its_grid() -> None:
    schema = json.loads(pathlib.Path(__file__).with_name("dashboard.schema.json").read_text())
    jsonschema.validate(DASHBOARD, schema)
    panels = DASHBOARD["panels"]
    assert len({panel["id"] for panel in panels}) == len(panels)
    cells = [(x, y) for box in (panel["gridPos"] for panel in panels)
             for x in range(box["x"], box["x"] + box["w"])
             for y in range(box["y"], box["y"] + box["h"])]
    assert len(set(cells)) == len(cells) and max(cells)[0] < 24
    declared = {variable["name"] for variable in DASHBOARD["templating"]["list"]}
    assert set(re.findall(r"\$\{?([a-z]\w*)", json.dumps(DASHBOARD))) == declared


def require_exported(scraper: Prometheus, selector: str) -> set[str]:
    """Returns the names of the series' labels."""
    for label, choices in re.findall(r'(\w+)[=!]~"([\w|]+)"', selector):
        exported = scraper.await_data(selector.partition("{")[0])
        assert set(choices.split("|")) <= {each["metric"][label] for each in exported}
    return set(scraper.await_data(selector)[0]["metric"])


def test_the_objectives_get_their_series_from_real_nodes(scraper: Prometheus) -> None:
    for rule in (each for each in OBJECTIVES if "record" in each):
        for selector in SELECTOR.findall(rule["expr"]):
            require_exported(scraper, selector)
        scraper.await_data(rule["record"])
    scraper.await_data('job:flotilla_bad:ratio{objective="availability"} < 0.1')
    scraper.await_data("count(job:flotilla_error_budget_left:30d <= 1) == 2")


def test_only_a_tiny_timeout_is_the_callers_fault(make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(2, [*ONE_SHARD, "--http.keys"]).start()
    leader, follower = cluster.leader_first()
    follower.kill()

    def is_excused(timeout: str) -> bool:
        assert call(leader, "PUT", f"/v1/keys/k?timeout={timeout}", b"v").status == 504
        return "\nflotilla_request_short_timeouts_total 0\n" not in leader.get_page("/metrics")[1]

    assert not is_excused("100ms")
    # A loaded machine may notice the deadline late.
    wait_until(lambda: is_excused("1ms"), "the timeout counts as short")


def test_real_nodes_export_all_that_the_rules_select(scraper: Prometheus) -> None:
    for rule in RULES:
        selectors = SELECTOR.findall(rule["expr"])
        assert selectors, rule["alert"]
        for selector in selectors:
            labels = require_exported(scraper, selector)
        named = re.findall(r"\$labels\.(\w+)", rule["annotations"]["summary"])
        assert set(named) <= labels, rule["alert"]


def test_no_rule_holds_on_a_healthy_cluster(scraper: Prometheus) -> None:
    # These judge the speed and the free space of the machine that runs the test.
    of_machine = ("FlotillaSlow", "FlotillaDiskNearlyFull")
    for rule in (each for each in RULES if not each["alert"].startswith(of_machine)):
        scraper.await_data(f"absent({rule['expr']})")


def test_every_query_of_the_dashboard_returns_data(scraper: Prometheus) -> None:
    for variable in DASHBOARD["templating"]["list"][1:]:
        selector, = SELECTOR.findall(variable["query"].replace("$job", "flotilla"))
        assert variable["name"] in scraper.await_data(selector)[0]["metric"]
    for target in TARGETS:
        query = target["expr"].replace("$job", "flotilla").replace("$instance", ".*")
        series = scraper.await_data(query.replace("$__rate_interval", "1m"))
        legend = re.findall(r"\{\{(\w+)\}\}", target.get("legendFormat", ""))
        assert set(legend) <= set(series[0]["metric"]), query


def test_the_metrics_of_tls_are_documented_too(scraper: Prometheus) -> None:
    exported = {each["metric"]["__name__"]
                for each in scraper.await_data('{__name__=~"flotilla_certificate.*"}')}
    manual = (SOURCE / "docs/metrics.md").read_text()
    assert exported == set(re.findall(r"^\| `(flotilla_certificate\w+)", manual, re.MULTILINE))
