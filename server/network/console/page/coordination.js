// Leases, locks and watches: their numbers for every user, and their lists for administrators.

import {fromJson} from "./bytes.js";
import {byId, html, show} from "./dom.js";
import {count, duration, plural} from "./format.js";
import {keyText, Listing, obstacleOf, rowsOf} from "./listing.js";

// Each refresh reads the leases of every shard.
const PAUSE_MS = 3000;

const facts = (...all) => html("span.muted", all.filter(Boolean).join(" · "));
const userOf = ({user}) => user && `user ${user}`;

const claimRow = (chip, claim, fact) => html("div.claim.wide", chip,
  html("span", claim.value && [keyText(claim.value), " "],
    facts(userOf(claim), fact, `lease ${claim.lease}`)));

function lockRow({key, holder, waiting, waiters}) {
  const unlisted = waiting - waiters.length;
  return html("li", html("strong.grow", keyText(key)),
    holder ? claimRow(html("span.chip.good", "holds"), holder, `token ${holder.token}`)
      : html("span.muted.wide", "No holder was found among the leases that were read."),
    waiters.map((waiter) =>
      claimRow(html("span.chip.plain", "waits"), waiter, `for ${duration(waiter.waited_ms)}`)),
    unlisted > 0 && html("span.muted.wide", `and ${plural(unlisted, "more waiter")}`));
}

function leaseRow(lease) {
  const keys = lease.keys === 0 ? "No keys"
    : [keyText(lease.first_key), lease.keys > 1 && ` and ${plural(lease.keys - 1, "more key")}`];
  return html("li", html("div.grow", html("span", keys)),
    html("span", `${duration(lease.remaining_ms)} left of ${duration(lease.ttl_ms)}`),
    html("div.wide", facts(userOf(lease), `lease ${lease.lease}`)));
}

function rangeOf({from, to}) {
  if (to === "") return from === "" ? "All keys" : ["From ", keyText(from)];
  const [start, end] = [[...fromJson(from)], fromJson(to).join()];
  if ([...start, 0].join() === end) return ["Key ", keyText(from)];
  if ([...start.slice(0, -1), start.at(-1) + 1].join() === end) return ["Prefix ", keyText(from)];
  return from === "" ? ["Before ", keyText(to)] : ["From ", keyText(from), " to ", keyText(to)];
}

const watchRow = (watch) => html("li", html("div.grow", html("span", rangeOf(watch))),
  html("span", `open for ${duration(watch.age_ms)}`),
  html("div.wide", facts(userOf(watch), `client ${watch.client}`, `node ${watch.node}`)));

const LISTS = {
  locks: {row: lockRow, none: "No lock is held.", command: "locks"},
  leases: {row: leaseRow, none: "There are no leases.", command: "lease list"},
  watches: {row: watchRow, none: "No watch is open.", command: "watches"},
};

function draw(reply) {
  const obstacle = reply?.error?.reason === "PERMISSION_DENIED"
    ? "Only administrators may list the locks, leases and watches." : obstacleOf(reply);
  byId("coordination-note").textContent = obstacle;
  for (const [name, list] of Object.entries(LISTS)) {
    byId(name).parentElement.hidden = Boolean(obstacle);
    show(byId(name), !obstacle && rowsOf(reply[name], list.row, list));
  }
}

export const coordination = new Listing(draw, PAUSE_MS);

export function showCoordination({coordination: totals}) {
  const figure = (name, value) =>
    html("div", html("span.muted", name), html("strong", count(value)));
  show(byId("coordination-totals"),
    html("div.figures", figure("Leases", totals.leases),
      figure("Lock waiters", totals.lock_waiters), figure("Watches", totals.watches)),
    totals.missing_nodes.map((id) => html("p.complaint",
      `Node ${id} is not counted: it does not answer, or runs an older release.`)));
  coordination.refresh("coordination");
}
