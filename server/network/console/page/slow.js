// The slow requests of all nodes, each with the stages in which it spent its time.

import {byId, html, show, svg} from "./dom.js";
import {clock, duration} from "./format.js";

const SHOWN = 100;
const STAGES = {
  queue: {tone: "hue-5", words: "waiting for a leader or for its turn"},
  forward: {tone: "hue-4", words: "waiting for node"},
  log_sync: {tone: "hue-2", words: "waiting for the leader's disk"},
  replication: {tone: "hue-0", words: "waiting for a majority to store it"},
  apply: {tone: "hue-1", words: "being applied to the storage engine"},
  prepare: {tone: "hue-4", words: "waiting for the other shards to lock its keys"},
  commit: {tone: "hue-3", words: "waiting for its decision to be stored"},
  read_index: {tone: "hue-0", words: "waiting for a majority to confirm the leader"},
  read: {tone: "hue-3", words: "catching up and reading the storage engine"},
};
// A newer node may know further stages.
const stageOf = (name) => STAGES[name] ?? {tone: "plain", words: `in ${name}`};

function bar(request) {
  let x = 0;
  const parts = Object.entries(request.stages_ms).map(([name, ms]) => {
    const width = (100 * ms) / (request.duration_ms || 1);
    x += width;
    return svg(`rect.${stageOf(name).tone}`, {x: x - width, width, height: 1});
  });
  return svg("svg.stages.wide",
    {viewBox: "0 0 100 1", preserveAspectRatio: "none", "aria-hidden": true}, parts);
}

function row(request) {
  const where = request.stage === "forward" ? ` ${request.forwarded_to}` : "";
  return html("li",
    html("div.grow", html("span",
      html("strong", `${request.op} ${duration(request.duration_ms)}`),
      `, mostly ${stageOf(request.stage).words}${where} `,
      request.reason && html("span.chip.bad", request.reason))),
    html("span.muted", `node ${request.node_id} · ${new Date(request.time_ms).toDateString()} `,
      clock(request.time_ms)),
    bar(request),
    html("div.legend.muted.wide",
      Object.entries(request.stages_ms).map(([name, ms]) =>
        html(`span.dot.${stageOf(name).tone}`, `${name} ${duration(ms)}`)),
      request.request_id && html("span", `id ${request.request_id}`)));
}

export function showSlowRequests(cluster) {
  const newest = [...cluster.slow_requests].sort((a, b) => b.time_ms - a.time_ms).slice(0, SHOWN);
  show(byId("slow"), newest.map(row), newest.length === 0 && html("li.muted",
    "The nodes that answer have had no request slower than --slow-request since they started."));
}
