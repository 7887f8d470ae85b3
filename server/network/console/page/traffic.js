// Turns the nodes' counters into rates and percentiles.

const KEPT_MS = 5 * 60e3;

const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
const recent = (samples, time) => samples.filter((sample) => sample.time > time - KEPT_MS);

// Interpolates within the bucket, as Prometheus does. Without requests there is no percentile.
export function percentile(buckets, bounds, share) {
  let rank = share * sum(buckets);
  if (rank === 0) return null;
  for (const [i, upper] of bounds.entries()) {
    const lower = bounds[i - 1] ?? 0;
    if (rank <= buckets[i]) return lower + ((upper - lower) * rank) / buckets[i];
    rank -= buckets[i];
  }
  return bounds.at(-1);
}

export class Traffic {
  // Requests a second, by node id.
  rates = new Map();
  #before = new Map();

  // Takes the samples from before a reload.
  constructor(samples = [], time = 0) {
    this.samples = recent(samples, time);
  }

  add(cluster, time) {
    const now = new Map(cluster.nodes.filter((node) => node.traffic)
      .map((node) => [node.node_id, node.traffic]));
    const uptimeIn = (counters) => counters.get(cluster.node_id)?.uptime_ms;
    // The node has repeated a survey that it made for another viewer.
    if (uptimeIn(now) === uptimeIn(this.#before)) return;
    const total = this.#ratesSince(now, cluster.bucket_bounds_ms.length + 1);
    this.#before = now;
    this.samples = recent(this.samples, time);
    if (this.rates.size === 0) return;
    const at = (buckets, share) => percentile(buckets, cluster.bucket_bounds_ms, share);
    this.samples.push({
      time, reads: sum(total.reads), writes: sum(total.writes), failures: total.failures,
      conflicts: total.conflicts,
      read50: at(total.reads, 0.5), read99: at(total.reads, 0.99),
      write50: at(total.writes, 0.5), write99: at(total.writes, 0.99),
    });
  }

  #ratesSince(now, buckets) {
    const total = {reads: Array(buckets).fill(0), writes: Array(buckets).fill(0), failures: 0,
      conflicts: 0};
    this.rates = new Map();
    for (const [id, after] of now) {
      const before = this.#before.get(id);
      if (!before) continue;
      const seconds = (after.uptime_ms - before.uptime_ms) / 1000;
      const [reads, writes] = ["reads", "writes"]
        .map((kind) => after[kind].map((count, i) => (count - before[kind][i]) / seconds));
      // A node that has restarted counts from zero again.
      if (seconds <= 0 || [...reads, ...writes].some((rate) => rate < 0)) continue;
      reads.forEach((rate, i) => (total.reads[i] += rate));
      writes.forEach((rate, i) => (total.writes[i] += rate));
      for (const kind of ["failures", "conflicts"]) {
        total[kind] += Math.max(0, after[kind] - before[kind]) / seconds;
      }
      this.rates.set(id, sum(reads) + sum(writes));
    }
    return total;
  }
}
