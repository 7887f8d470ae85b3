"""The top of the page: the verdict, what was run, and the figures that sum it up."""

from __future__ import annotations

from collections.abc import Iterable

from chaos.report import figures
from chaos.report.history import History
from chaos.report.markup import Markup, tag
from chaos.report.summary import Summary
from chaos.report.totals import operation_count, run_length
from chaos.report.windows import SECOND
from chaos.report.wording import SIGNS, TARGETS, VERDICT_WORDS


def draw_headline(summary: Summary, history: History) -> Markup:
    word, meaning = VERDICT_WORDS[summary.verdict]
    reasons = [tag("li", tag("a", finding.reason, href=f"#finding-{number}"))
               for number, finding in enumerate(summary.findings[:3], start=1) if finding.reason]
    return tag(
        "header",
        tag("p", "Flotilla chaos run", class_="kicker"),
        tag("h1", tag("span", SIGNS[summary.verdict], class_="sign", aria_hidden="true"), word),
        tag("p", meaning, class_="meaning"),
        tag("ul", reasons, class_="reasons") if reasons else None,
        tag("p", _what_was_run(summary, history), class_="what"),
        tag("dl", _figures(summary, history), class_="figures"),
        class_=f"headline {summary.verdict or 'unfinished'}")


def _what_was_run(summary: Summary, history: History) -> str:
    fields, header = summary.fields, history.header
    version = fields.text("flotilla") or header.text("flotilla")
    target = fields.text("target") or header.text("target")
    seed = fields.text("seed") or header.text("seed")
    nodes = len(header.array("nodes"))
    seconds = run_length(summary, history) / SECOND
    started = summary.started or header.time("started")
    text = f"Flotilla {(version or 'of an unknown version').removeprefix('flotilla ')}"
    if nodes:
        text += f" on {figures.things(nodes, 'node')}"
    if target:
        text += f" in {TARGETS.get(target, target)}"
    if seconds:
        text += f", for {figures.span(seconds)}"
    if started:
        text += f", from {figures.day_and_time(started)}"
    return f"{text}, seed {seed}." if seed else f"{text}."


def _figures(summary: Summary, history: History) -> Iterable[Markup]:
    fields = summary.fields
    seconds = run_length(summary, history) / SECOND
    operations = operation_count(summary, history)
    ends = []
    for outcome in ("ok", "fail", "info"):
        number = fields.integer(outcome)
        ends.append(f"{_counted(history, outcome) if number is None else number:,} {outcome}")
    yield draw_figure("Operations", f"{operations:,}", ", ".join(ends))
    if operations and seconds:
        yield draw_figure("Throughput", f"{operations / seconds:,.0f}/s", "on average")
    availability = fields.number("availability")
    if availability is not None:
        yield draw_figure("Availability", figures.percent(availability), "of the run")
    if summary.faults:
        yield draw_figure("Faults", f"{sum(summary.faults.values()):,}",
                          f"of {figures.things(len(summary.faults), 'kind')}")
    for kind, spread in summary.recovery.items():
        if spread.p99 is not None:
            yield draw_figure(f"Recovery, {kind.replace('_', ' ')}",
                              figures.milliseconds(spread.p99),
                              f"p99 of {spread.n:,}; p50 {figures.milliseconds(spread.p50)}")
    undecided = fields.integer("unknown_keys")
    if undecided:
        yield draw_figure("Undecided", figures.things(undecided, "key"),
                          "whose check came to no end")


def _counted(history: History, outcome: str) -> int:
    kinds = ("fail", "declined") if outcome == "fail" else (outcome,)
    return sum(completions.count(kind) for completions in history.by_workload.values()
               for kind in kinds)


def draw_figure(name: str, value: str, more: str) -> Markup:
    return tag("div", tag("dt", name), tag("dd", tag("b", value), " ", tag("small", more)))
