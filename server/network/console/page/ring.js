// The ring of slots. A shard is an arc in its leader's colour, with its other replicas inside.

import {troubleOf} from "./cluster.js";
import {byId, html, show, svg} from "./dom.js";
import {hueOf, size} from "./format.js";

const SLOTS = 16384;
const RADIUS = 126;
const GAP_SLOTS = 22;
const LABELLED_FROM_SLOTS = 380;
const SLOTS_PER_DIGIT = 95;

function pointAt(slot, radius) {
  const angle = (2 * Math.PI * slot) / SLOTS;
  return {x: (radius * Math.sin(angle)).toFixed(2), y: (-radius * Math.cos(angle)).toFixed(2)};
}

function arc(classes, {first_slot: first, last_slot: last}, radius) {
  const gap = Math.min(GAP_SLOTS, (last + 1 - first) / 8);
  // Two halves, because one arc cannot draw a whole circle.
  const [from, via, to] = [first + gap, (first + last + 1) / 2, last + 1 - gap]
    .map((slot) => pointAt(slot, radius));
  const bend = ({x, y}) => `A${radius} ${radius} 0 0 1 ${x} ${y}`;
  return svg(`path.${classes}`, {d: `M${from.x} ${from.y}${bend(via)}${bend(to)}`});
}

// The id runs along the ring, because those of split shards have seven digits.
function idOf(shard, middle) {
  const {x, y} = pointAt(middle, RADIUS + 23);
  const degrees = (360 * middle) / SLOTS;
  const upright = degrees > 90 && degrees < 270 ? degrees + 180 : degrees;
  return shard.last_slot - shard.first_slot >= SLOTS_PER_DIGIT * String(shard.shard_id).length &&
    svg("text", {transform: `translate(${x} ${y}) rotate(${upright.toFixed(1)})`}, shard.shard_id);
}

function drawShard(shard) {
  const leader = shard.leader_node_id;
  const middle = (shard.first_slot + shard.last_slot) / 2;
  const hasRoom = shard.last_slot - shard.first_slot >= LABELLED_FROM_SLOTS;
  const followers = shard.replicas.filter((replica) => replica.node_id !== leader);
  return svg("g",
    svg("title", `Shard ${shard.shard_id}: slots ${shard.first_slot}–${shard.last_slot}, ` +
      `${size(shard.bytes)}, ${leader ? `led by node ${leader}` : "no leader"}`),
    arc(`leader.${leader ? hueOf(leader) : "bad"}`, shard, RADIUS),
    followers.map((replica, i) =>
      arc(`follower.${troubleOf(replica) ?? hueOf(replica.node_id)}`, shard, RADIUS - 18 - 7 * i)),
    hasRoom && svg("text.on-arc", pointAt(middle, RADIUS), leader || "!"),
    hasRoom && idOf(shard, middle));
}

export function showRing(cluster) {
  // A shard whose replicas all await their first snapshot has no place yet.
  const shards = cluster.shards.filter((shard) => shard.shard_version !== 0);
  const leaderless = shards.filter((shard) => shard.leader_node_id === 0).length;
  const bytes = shards.reduce((sum, shard) => sum + shard.bytes, 0);
  const label = `${shards.length} shards, ${leaderless} without a leader. See the view Shards.`;
  show(byId("ring"),
    svg("svg.ring", {viewBox: "-160 -160 320 320", role: "img", "aria-label": label},
      svg("text.count", {y: -12}, shards.length),
      svg("text", {y: 16}, `${shards.length === 1 ? "shard" : "shards"} · ${size(bytes)}`),
      leaderless > 0 && svg("text", {y: 32}, `${leaderless} without a leader`),
      shards.map(drawShard)),
    html("p.muted", "From the outside in: the shard, its leader, and its other replicas. " +
      "Dashed replicas are unresponsive or have failed."));
}
