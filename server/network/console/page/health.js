// The verdict at the top of every view: the cluster's state and its causes.

import {byId, html, show, svg} from "./dom.js";
import {capital, clock, plural} from "./format.js";

const TONES = {healthy: "good", degraded: "warn", unavailable: "bad"};
const SIGNS = {good: "M7 12.5l3.5 3.5 6.5-7", warn: "M12 6.5v7m0 4v0", bad: "M8 8l8 8m0-8l-8 8"};
const PROBLEMS_SHOWN = 12;

function showVerdict(tone, title, summary, ...details) {
  const sign = svg("svg", {viewBox: "0 0 24 24", "aria-hidden": true},
    svg("circle", {cx: 12, cy: 12, r: 12}), svg("path", {d: SIGNS[tone]}));
  show(byId("health"), html(`div.verdict.${tone}`,
    html("header", sign, html("h1", title), html("p", summary)), details));
  document.title = `${title} · Flotilla`;
  // A screen reader hears the changes of state, and is spared the ticking figures.
  if (byId("announcement").textContent !== title) byId("announcement").textContent = title;
}

function linksToOthers(cluster) {
  const links = cluster.nodes
    .filter((node) => node.node_id !== cluster.node_id && node.http_address)
    .map((node) => html("a", {href: `//${node.http_address}/`}, `node ${node.node_id}`));
  return links.length > 0 && html("p", "Try the console of", links);
}

function summaryOf({health, nodes}) {
  const has = (kind) => health.problems.some((problem) => problem.kind === kind);
  if (has("keys_refused")) {
    const answering = nodes.filter((node) => node.answers);
    return answering.every((node) => node.trouble === "refuses keys")
      ? "All keys are refused." : "Some requests for keys are refused.";
  }
  if (health.state === "unavailable") return "Some keys cannot be read or written.";
  if (has("disk_full")) return "A full disk may cause writes to be refused.";
  if (nodes.some((node) => node.certificate_seconds_left <= 0)) {
    return "Clients cannot connect to a node whose certificate has expired.";
  }
  if (health.failures_tolerated > 0) {
    const failures = plural(health.failures_tolerated, "node failure");
    return `All keys are served, and the cluster can tolerate ${failures}.`;
  }
  return "All keys are served, but the cluster cannot tolerate a node failure.";
}

export function showHealth(cluster) {
  const {health, nodes} = cluster;
  const warnings = (health.warnings ?? [])
    .map(({text}) => [html("span.chip.warn", "warning"), ` ${text}`]);
  const all = [...health.problems.map(({text}) => capital(text)), ...warnings];
  const lines = all.slice(0, PROBLEMS_SHOWN);
  if (all.length > lines.length) lines.push(`And ${all.length - lines.length} more`);
  const isAlone = nodes.length > 1 && nodes.filter((node) => node.answers).length === 1;
  showVerdict(TONES[health.state], capital(health.state), summaryOf(cluster),
    lines.length > 0 && html("ul", lines.map((line) => html("li", line))),
    isAlone && html("p", `Node ${cluster.node_id} reaches no other node, so it may be the one ` +
      "that is cut off. Ask another node too."));
}

// `last` is the newest answer with its time, if there has been one.
export function showSilence({status, error}, last) {
  const name = last ? `Node ${last.cluster.node_id}` : "This node";
  showVerdict("bad", `${name} ${status === 0 ? "does not answer" : "refuses to answer"}`,
    `${capital(error.message)}. The console keeps trying.`,
    last && html("p", `The cluster's state is unknown. The figures are from ${clock(last.time)}.`),
    last && linksToOthers(last.cluster));
}
