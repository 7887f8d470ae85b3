// The charts of throughput and latency.

import {byId, html, show, svg} from "./dom.js";
import {count, duration} from "./format.js";

const SHORTEST_SPAN_MS = 30e3;
// Samples further apart are not joined, because nobody was looking in between.
const GAP_MS = 10e3;

function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * [1, 2, 5, 10].find((step) => unit * step >= value);
}

// Splits the samples into the runs that have the field.
function runsOf(samples, field) {
  const runs = [];
  samples.forEach((sample, i) => {
    if (sample[field] === null) return;
    const goesOn = i > 0 && samples[i - 1][field] !== null &&
      sample.time - samples[i - 1].time < GAP_MS;
    if (!goesOn) runs.push([]);
    runs.at(-1).push(sample);
  });
  return runs;
}

function plot(title, samples, series, format) {
  const end = samples.at(-1)?.time ?? 0;
  const span = Math.max(SHORTEST_SPAN_MS, end - (samples[0]?.time ?? 0));
  const top = roundUp(Math.max(1, ...series.flatMap(({field}) => samples.map((s) => s[field]))));
  const x = (sample) => (100 - (100 * (end - sample.time)) / span).toFixed(2);
  const curves = series.flatMap(({field, tone}) => runsOf(samples, field).map((run) => {
    const line = run.map((s) => `${x(s)} ${(100 - (100 * s[field]) / top).toFixed(2)}`).join("L");
    return svg(`g.${tone}`, svg("path.area", {d: `M${x(run[0])} 100L${line}V100z`}),
      svg("path.curve", {d: `M${line}h0`}));
  }));
  const frame = {viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img"};
  return [
    html("div.axis", format(top)),
    svg("svg.chart", {...frame, "aria-label": `${title} of the last ${duration(span)}`},
      svg("path.grid", {d: "M0 0H100M0 50H100M0 100H100"}), curves),
    html("div.axis", html("span", `${duration(Math.round(span / 1000) * 1000)} ago`),
      html("span", "now")),
  ];
}

function card(title, samples, series, format) {
  const latest = (field) => {
    const value = samples.at(-1)?.[field] ?? null;
    return value === null ? "–" : format(value);
  };
  const figures = series.map(({field, tone, name, median}) => html("div", {"data-series": field},
    html(`span.muted.dot.${tone}`, name), html("strong", latest(field),
      median && html("span.muted", ` p50 ${latest(median)}`))));
  // A flat line of no errors would cover the axis in red.
  const drawn = series.filter(({field}) => samples.some((sample) => sample[field] > 0));
  return html("section.card", html("h2", title), html("div.figures", figures),
    plot(title, samples, drawn, format));
}

export function showCharts(samples) {
  show(byId("traffic"),
    card("Throughput", samples, [
      {field: "reads", tone: "hue-0", name: "reads"},
      {field: "writes", tone: "hue-1", name: "writes"},
      {field: "failures", tone: "bad", name: "errors"},
    ], (rate) => `${count(rate)}/s`),
    card("Latency", samples, [
      {field: "read99", median: "read50", tone: "hue-0", name: "reads, p99"},
      {field: "write99", median: "write50", tone: "hue-1", name: "writes, p99"},
    ], duration));
}
