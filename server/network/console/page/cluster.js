// The lists of nodes, maintenance dates, operations and shards.

import {byId, html, show} from "./dom.js";
import {capital, count, duration, hueOf, plural, size} from "./format.js";

// A follower of a busy shard is always some entries behind. The health verdict has the same limit.
const LAG_MAX = 1000;
const SHARDS_SHOWN = 500;

function stateOf(node) {
  if (node.state === "down") {
    const since = node.down_seconds >= 2 && ` for ${duration(Math.round(node.down_seconds) * 1e3)}`;
    return html("span.chip.bad", "down", since);
  }
  if (!node.answers) return html("span.chip.bad", "does not answer");
  return html(`span.chip.${node.state === "up" && !node.trouble ? "good" : "warn"}`,
    node.trouble || node.state);
}

const hasFinding = ({problems, warnings = []}, kind, nodeId) => [...problems, ...warnings]
  .some((finding) => finding.kind === kind && finding.node_id === nodeId);

// A node of an older release reports no resources.
function resourcesOf({node_id: id, resources}, health) {
  if (!resources) return false;
  const {disk_used_bytes: used, disk_free_bytes: free} = resources;
  const tone = (hasFinding(health, "disk_full", id) && "bad") ||
    (hasFinding(health, "disk_nearly_full", id) && "warn") || "plain";
  const figure = (name, ...value) =>
    html("div", {"data-figure": name}, html("dt.muted", name), html("dd", value));
  return html("dl.resources.wide",
    used + free > 0 && figure("Disk", `${size(used)} used, ${size(free)} free`,
      html(`progress.${tone}`, {value: used, max: used + free, "aria-label": "Disk space used"})),
    figure("Memory", size(resources.memory_bytes)),
    figure("CPU", `${Math.round(100 * resources.cpu_cores)}%`),
    figure("Uptime", duration(Math.max(1, resources.uptime_seconds) * 1000)));
}

function nodeRow(node, rate, health) {
  const facts = [node.client_address, node.zone && `zone ${node.zone}`,
    node.host && `host ${node.host}`,
    node.version && `v${node.version}`, node.directory_role === "leader" && "metadata leader"];
  const work = `leads ${node.leaders} of its ${plural(node.replicas, "shard")}`;
  return html("li", {"data-node": node.node_id},
    html(`span.badge.${hueOf(node.node_id)}`, {"aria-hidden": true}, node.node_id),
    html("div.grow",
      html("span", html("strong", `Node ${node.node_id} `), stateOf(node)),
      html("span.muted", facts.filter(Boolean).join(" · ")),
      html("span.muted", node.answers ? work : capital(node.why_silent),
        rate !== undefined && ` · ${count(rate)} requests/s`)),
    resourcesOf(node, health));
}

export function showNodes({nodes, health}, rates) {
  show(byId("nodes"), nodes.map((node) => nodeRow(node, rates.get(node.node_id), health)));
}

function lastBackupOf({last_backup_unix_ms: time}) {
  if (time === 0) return "None recorded";
  const age = Math.max(1, Math.round((Date.now() - time) / 1000)) * 1000;
  return html("span", {title: new Date(time).toString()}, `${duration(age)} ago`);
}

function firstExpiryOf({nodes, health}) {
  const [first] = nodes.filter((node) => "certificate_seconds_left" in node)
    .sort((a, b) => a.certificate_seconds_left - b.certificate_seconds_left);
  if (!first) return "TLS is off";
  const {node_id: id, certificate_seconds_left: left} = first;
  if (left <= 0) return html("span.chip.bad", `Expired on node ${id}`);
  return html(hasFinding(health, "certificate_expiring", id) ? "span.chip.warn" : "span",
    `In ${duration(left * 1000)}, on node ${id}`);
}

const row = (name, value) => html("li", html("span.grow", name), html("span", value));

export function showMaintenance(cluster) {
  show(byId("maintenance"), row("Last backup", lastBackupOf(cluster)),
    row("Next certificate expiry", firstExpiryOf(cluster)));
}

// `sample` has the latest rates, if there are any yet.
export function showTransactions({transactions, health}, sample) {
  const {oldest_seconds: age, oldest_shard_id: shard} = transactions;
  const oldest = html(hasFinding(health, "transaction_stuck", 0) ? "span.chip.warn" : "span",
    `${duration(age * 1000)}, in shard ${shard}`);
  show(byId("transactions"), row("Open", count(transactions.open)),
    row("Oldest", age > 0 ? oldest : "–"),
    row("Requests that wait for a transaction", count(transactions.waiting_requests)),
    row("Calls that fail with a conflict", `${count(sample?.conflicts ?? 0)}/s`),
    row("Open snapshot reads", count(transactions.snapshot_reads)));
}

const OPERATION_TONES = {running: "hue-0", cancelling: "warn", succeeded: "good", failed: "bad"};
const isRunning = ({state}) => state === "running" || state === "cancelling";

function operationRow(operation) {
  const {bytes_done: done, bytes_total: total, seconds_left: left} = operation;
  const copies = isRunning(operation) && total > 0;
  const facts = [operation.cause, duration(operation.seconds * 1000), operation.reason,
    copies && `${size(done)} of ${size(total)}`, left !== null && `${duration(left * 1000)} left`];
  return html("li",
    html("div.grow", html("span", capital(operation.what)),
      html("span.muted", facts.filter(Boolean).join(" · "))),
    html(`span.chip.${OPERATION_TONES[operation.state] ?? "plain"}`, operation.state),
    copies && html("progress.wide", {value: done, max: total, "aria-label": operation.what}));
}

export function showOperations({operations}) {
  const all = [...(operations ?? [])]
    .sort((a, b) => isRunning(b) - isRunning(a) || b.operation_id - a.operation_id);
  const note = operations ? "No move or split is running."
    : "Unknown, because the metadata shard's leader does not answer.";
  show(byId("operations"), !all.some(isRunning) && html("li.muted", note), all.map(operationRow));
}

// Returns "bad", "warn" or nothing.
export function troubleOf(replica) {
  if (["silent", "failed", "unknown"].includes(replica.state)) return "bad";
  return replica.state !== "ok" || replica.lag > LAG_MAX ? "warn" : undefined;
}

function replicaChip(replica) {
  const words = [`node ${replica.node_id}`, replica.role !== "voter" && replica.role,
    replica.state !== "ok" && replica.state, replica.lag > 0 && `lag ${count(replica.lag)}`];
  const tone = troubleOf(replica) ?? hueOf(replica.node_id);
  return html(`span.chip.${tone}${replica.role === "leader" ? ".solid" : ""}`,
    words.filter(Boolean).join(" · "));
}

function shardRow(shard) {
  const isData = shard.shard_id !== 0;
  const slots = shard.shard_version === 0 ? "unknown" : `${shard.first_slot}–${shard.last_slot}`;
  const rate = `${count(shard.requests_per_second)}/s`;
  return html("tr",
    html("th", {scope: "row"}, isData ? `Shard ${shard.shard_id}` : "Metadata"),
    isData ? html("td", {"data-label": "slots"}, slots) : html("td"),
    html("td.replicas", shard.leader_node_id === 0 && html("span.chip.bad.solid", "no leader"),
      shard.replicas.map(replicaChip)),
    html("td.figure", size(shard.bytes)),
    html("td.figure",
      isData ? html("a", {href: `#hot/${shard.shard_id}`, title: "Hot keys"}, rate) : rate));
}

export function showShards({shards, directory}) {
  const rank = (shard) => (shard.leader_node_id === 0 ? 2 : Number(shard.replicas.some(troubleOf)));
  const all = [...shards, ...(directory ? [directory] : [])].sort((a, b) => rank(b) - rank(a));
  const heads = [html("th", "Shard"), html("th", "Slots"), html("th", "Replicas"),
    html("th.figure", "Size"), html("th.figure", "Requests")];
  show(byId("shards"),
    html("p.muted", "Shards with problems come first. Lag is in log entries behind the leader.",
      " A request rate links to the shard's hot keys.",
      all.length > SHARDS_SHOWN && ` These are ${SHARDS_SHOWN} of ${all.length}.`),
    html("table", html("thead", html("tr", heads)),
      html("tbody", all.slice(0, SHARDS_SHOWN).map(shardRow))));
}
