// The keys with the most requests: of the cluster at #hot, and of shard 3 at #hot/3.

import {byId, html, show} from "./dom.js";
import {count} from "./format.js";
import {keyText, Listing, obstacleOf, rowsOf} from "./listing.js";

const SHOWN = 20;

const choice = byId("hot-shard");
// The newest version comes first, because a replica that lags may still claim a split's other half.
let shards = [];

const rateOf = (hot) => hot.reads_per_second + hot.writes_per_second;

function row(hot, index, [hottest]) {
  const owner = shards.find((one) => one.first_slot <= hot.slot && hot.slot <= one.last_slot);
  return html("li",
    html("div.grow", keyText(hot.key),
      html("span.muted", hot.database ? `database ${hot.database} · ` : "",
        owner && `shard ${owner.shard_id} · `, `slot ${hot.slot}`)),
    html("span",
      `${count(hot.reads_per_second)} reads/s · ${count(hot.writes_per_second)} writes/s`),
    html("progress.wide", {value: rateOf(hot), max: rateOf(hottest), "aria-hidden": true}));
}

function draw(reply) {
  const obstacle = obstacleOf(reply);
  show(byId("hot-keys"), obstacle ? html("li.muted", obstacle) : rowsOf(reply, row, {
    none: "No key that you may read has been used often in the last seconds.",
    command: `shard hot-keys ${choice.value} --limit 100`}));
}

export const hotKeys = new Listing(draw, 0);

export function showHotKeys(cluster, shardId) {
  const known = cluster.shards.filter((shard) => shard.shard_version > 0);
  shards = known.toSorted((a, b) => b.shard_version - a.shard_version);
  const chosen = known.find((shard) => String(shard.shard_id) === shardId);
  show(choice, html("option", {value: ""}, "All shards"),
    known.map(({shard_id: id}) => html("option", {value: id}, `Shard ${id}`)));
  const value = chosen ? shardId : "";
  if (choice.value !== value) choice.value = value;
  const slots = chosen ? `&first_slot=${chosen.first_slot}&last_slot=${chosen.last_slot}` : "";
  hotKeys.refresh(`hot-keys?limit=${SHOWN}${slots}`);
}

choice.addEventListener("change", () => (location.hash = `#hot/${choice.value}`));
