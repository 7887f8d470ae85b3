"""The report of a soak: its verdict, its resources over time, and what it has done."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator, Sequence

from chaos.report import figures
from chaos.report.chart import TimeAxis, drawing, path, row, scale_label
from chaos.report.document import write_document
from chaos.report.headline import draw_figure
from chaos.report.markup import Markup, tag
from chaos.report.scales import linear_scale
from chaos.report.wording import SIGNS, VERDICT_WORDS
from chaos.soak import levels
from chaos.soak.cluster import SPARED_NODE
from chaos.soak.state import GROWTH_MAX, GROWTH_MINUTES_MIN, State, cpu_per_request


def write_report(folder: pathlib.Path, state: State) -> pathlib.Path:
    verdict = state.last_line()["verdict"]
    word, meaning = VERDICT_WORDS[verdict]
    headline = tag(
        "header", tag("p", "Flotilla soak test", class_="kicker"),
        tag("h1", tag("span", SIGNS[verdict], class_="sign", aria_hidden="true"), word),
        tag("p", meaning, class_="meaning"),
        tag("ul", (tag("li", reason) for _, reason in state.objections()), class_="reasons"),
        tag("p", f"{figures.things(state.rounds, 'round')} in {figures.span(state.seconds)}, seed "
            f"{state.seed}; {', '.join(state.servers)}. ",
            tag("a", "The report of each round", href="rounds/index.html"), class_="what"),
        tag("dl", _figures(state), class_="figures"), class_=f"headline {verdict}")
    activities = tag("section", tag("h2", "Completed attempts"), tag("dl", (
        draw_figure(name, f"{completed} of {attempted}", "")
        for name, (attempted, completed) in sorted(state.attempts.items())), class_="figures"))
    return write_document(folder / "report.html", f"{word}: soak test {folder.name}", verdict,
                          headline, _resources(state) if state.samples else None, activities)


def _figures(state: State) -> Iterator[Markup]:
    counts = state.counts
    yield draw_figure("Successful requests", f"{counts['ok']:,}",
                      f"under {figures.things(counts['faults'], 'fault')}")
    yield draw_figure("Lost, revived, diverged",
                      f"{counts['lost']}, {counts['revived']}, {counts['diverged']}",
                      figures.things(counts["crashes"], "crash", "crashes"))
    yield draw_figure("Levels of LevelDB", str(levels.depth(state.level_bytes)), ", ".join(
        f"L{level} {size / 1e6:.0f} MB" for level, size in enumerate(state.level_bytes) if size))
    for name, growth in zip(("Memory", "Disk", "CPU"), state.growths().values()):
        yield draw_figure(f"{name} growth", "unknown" if growth is None else f"{growth:.2f}",
                          f"limit {GROWTH_MAX} after {GROWTH_MINUTES_MIN} min")


def _resources(state: State) -> Markup:
    samples = list(state.samples)
    axis = TimeAxis(int(samples[-1].seconds * 1e9))
    # Between rounds there are few requests, so each point averages about the last round.
    reach = len(samples) // max(state.rounds, 2) + 1
    curves = {
        "Memory of all nodes, MB": [sample.rss / 1e6 for sample in samples],
        f"Memory of node {SPARED_NODE}, which faults do not restart, MB":
            [sample.spared_rss / 1e6 for sample in samples],
        "Open files": [sample.files for sample in samples],
        "Disk use, MB": [sample.disk / 1e6 for sample in samples],
        "CPU per request, ms": [1000 * cpu_per_request(samples[max(at - reach, 0):at + 2])
                                for at in range(len(samples))]}
    places = [axis.percent(sample.seconds * 1e9) for sample in samples]
    shades = [tag("i", class_="shade", style=f"left:{left}%;width:25%") for left in (25, 75)]
    canvas = tag("div", tag("div", shades, axis.draw(), class_="behind"),
                 (_curve(name, places, values) for name, values in curves.items()), class_="canvas")
    return tag("section", tag("h2", "Resources"), tag("div", canvas, class_="chart"),
               tag("p", "A growth compares the two shaded quarters.", class_="note"))


def _curve(name: str, places: Sequence[float], values: Sequence[float]) -> Markup:
    scale = linear_scale(max(values))
    points = "L".join(f"{x:g} {scale.place(value):g}" for x, value in zip(places, values))
    grid = [path(f"M0 {scale.place(tick):g}H100", "grid") for tick in scale.ticks[1:]]
    return row(name, drawing(f"{name}: at most {max(values):,.1f}", 100, grid,
                             path(f"M{points}", "line p50")), "answered",
               [scale_label(f"{tick:,g}", scale.place(tick)) for tick in scale.ticks[1:]])
