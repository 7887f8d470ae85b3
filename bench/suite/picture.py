"""Draws, as SVG, a run's throughput and p99 over time, and several loads beside another store."""

import html
import math
from collections.abc import Iterator, Mapping

from bench.suite.case import Report

LEFT, WIDTH = 70, 800
PLOT_HEIGHT, PANEL_HEIGHT = 160, 230
PANELS = (("per_s", "calls a second", "#1f6feb"), ("p99_ms", "p99 in ms", "#bc4c00"))
BARS_LEFT, BARS_TOP, BARS_WIDTH, ROW_HEIGHT = 330, 88, 500, 30


def over_time(name: str, report: Report) -> str:
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" font-family="sans-serif" font-size="13" '
             f'viewBox="0 0 {LEFT + WIDTH + 30} {len(PANELS) * PANEL_HEIGHT}">',
             '<rect width="100%" height="100%" fill="white"/>']
    for number, (figure, title, colour) in enumerate(PANELS):
        values = [second[figure] for second in report["seconds"]]
        parts += [f'<g transform="translate({LEFT} {number * PANEL_HEIGHT + 40})">',
                  _text(0, -22, f"{name}: {title}", "start"),
                  *_plot(values, colour), *_marks(report["events"], len(values)), "</g>"]
    return "\n".join([*parts, "</svg>\n"])


def factors(title: str, subtitle: str, anchor: str, bars: Mapping[str, float]) -> str:
    """One bar for each label, the longest first. A line marks 1, where `anchor` is as good."""
    ticks = _ticks(max(bars.values()))
    unit, height = BARS_WIDTH / ticks[-1], ROW_HEIGHT * len(bars)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" font-family="sans-serif" font-size="13" '
             f'viewBox="0 0 {BARS_LEFT + BARS_WIDTH + 70} {BARS_TOP + height + 36}">',
             '<rect width="100%" height="100%" fill="white"/>',
             f'<g font-size="17" font-weight="bold">{_text(20, 30, title, "start")}</g>',
             f'<g fill="#57606a">{_text(20, 51, subtitle, "start")}</g>',
             f'<g transform="translate({BARS_LEFT} {BARS_TOP})">']
    for tick in ticks:
        parts += [f'<path d="M{tick * unit:.1f} 0v{height}" stroke="#d0d7de"/>',
                  _text(tick * unit, height + 18, f"{tick}×", "middle")]
    for row, (label, factor) in enumerate(sorted(bars.items(), key=lambda bar: -bar[1])):
        y = row * ROW_HEIGHT
        parts += [_text(-10, y + 20, label, "end"),
                  f'<rect y="{y + 5}" width="{factor * unit:.1f}" height="20" '
                  f'fill="{"#1f6feb" if factor >= 1 else "#bc4c00"}"/>',
                  # Two decimals below 1, so that a narrow loss does not read as a tie.
                  _text(max(factor, 1) * unit + 6, y + 20,
                        f"{factor:.{1 if factor >= 1 else 2}f}×", "start")]
    parts += [f'<path d="M{unit:.1f} -4v{height + 4}" stroke="#1f2328" stroke-width="2"/>',
              _text(unit, -10, f"{anchor} = 1", "middle")]
    return "\n".join([*parts, "</g>", "</svg>\n"])


def _plot(values: list[float], colour: str) -> Iterator[str]:
    ticks = _ticks(max(values))
    for tick in ticks:
        y = PLOT_HEIGHT * (1 - tick / ticks[-1])
        yield f'<path d="M0 {y:.1f}h{WIDTH}" stroke="#d0d7de"/>'
        yield _text(-8, y + 4, f"{tick:,}", "end")
    for second in _ticks(len(values)):
        if second <= len(values):
            yield _text(WIDTH * second / len(values), PLOT_HEIGHT + 18, f"{second} s", "middle")
    points = " ".join(f"{WIDTH * (second + 0.5) / len(values):.1f},"
                      f"{PLOT_HEIGHT * (1 - value / ticks[-1]):.1f}"
                      for second, value in enumerate(values))
    yield f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="1.5"/>'


def _marks(events: list[tuple[float, str]], seconds: int) -> Iterator[str]:
    for second, event in events:
        x = WIDTH * second / seconds
        yield f'<path d="M{x:.1f} 0v{PLOT_HEIGHT}" stroke="#57606a" stroke-dasharray="3"/>'
        yield _text(x, -4, event, "middle")


def _ticks(most: float) -> range:
    """Round numbers from 0 until `most` is reached, in at most six steps."""
    most = max(most, 1)
    steps = (digit * 10**power for power in range(12) for digit in (1, 2, 5))
    step = next(step for step in steps if 6 * step >= most)
    return range(0, step * math.ceil(most / step) + 1, step)


def _text(x: float, y: float, text: str, anchor: str) -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{html.escape(text)}</text>'
