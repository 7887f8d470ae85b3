#include "tests/simulation/sweep_summary.h"

#include <algorithm>
#include <iomanip>
#include <sstream>

namespace flotilla::simulation {

namespace {

constexpr std::string_view kRaftMarks[] = {
    "nemesis.chained",
    "nemesis.clock",
    "nemesis.died_at_network_call",
    "nemesis.kill",
    "nemesis.partition",
    "nemesis.partition.chain",
    "nemesis.partition.leaders_alone",
    "nemesis.partition.swizzle",
    "nemesis.power_off",
    "nemesis.stall",
    "network.connection_gone",
    "network.held",
    "network.lost",
    "network.over_capacity",
    "network.overtaken",
    "network.replayed",
    "raft.candidate_beside_leader",
    "raft.change_proposed",
    "raft.compacted",
    "raft.entries_fetched",
    "raft.leader_elected",
    "raft.proposed",
    "raft.read_confirmed",
    "raft.replica_created",
    "raft.replica_removed",
    "raft.snapshot_installed",
    "raft.suffix_replaced",
    "raft.transfer",
};

constexpr std::string_view kClusterMarks[] = {
    "atlas.beyond",
    "atlas.wiped",
    "check.health_tolerates",
    "check.operator_answer",
    "check.operation_took_effect",
    "cluster.size_limit_stays",
    "log.peer_avoided",
    "check.slots",
    "check.state_removal",
    "caller.answer_repeated",
    "caller.answered_late",
    "caller.never_known",
    "caller.not_applied",
    "caller.page_merged_by_node",
    "caller.session_closed",
    "client.answer_replayed",
    "client.bad_request_refused",
    "client.batch",
    "client.batch_get",
    "client.batch_get.spread",
    "client.batch_get.spread.stale",
    "client.cas",
    "client.delete_range",
    "client.get.stale",
    "client.info",
    "client.message_of_many",
    "client.ok",
    "client.outcome_unknown",
    "client.refused.NOT_A_NUMBER",
    "client.refused.NUMBER_OVERFLOW",
    "client.refused.VALUE_TOO_LARGE",
    "client.retried",
    "client.scan.count",
    "client.scan.keys",
    "client.scan.stale",
    "client.scan_resumed",
    "client.session_lost",
    "client.txn",
    "check.hand_over",
    "check.read_at_replica",
    "check.refused_write",
    "check.rewritten_entries",
    "cluster.any_replica_read",
    "cluster.fatal",
    "cluster.leader_elected",
    "cluster.duty_changed",
    "cluster.membership_changed",
    "cluster.node_forgotten",
    "cluster.split_by_load",
    "cluster.split_by_size",
    "cluster.operation_asked_for",
    "cluster.operation_cancelled",
    "cluster.operation_carried_out",
    "cluster.operation_cancelling",
    "cluster.operation_failed",
    "cluster.operation_resumed",
    "cluster.operation_succeeded",
    "cluster.order_recorded",
    "cluster.step_begun",
    "cluster.replica_failed",
    "cluster.promptness_judged",
    "cluster.restarted_in_turn",
    "cluster.states_compared",
    "cluster.stopped_amid_write",
    "cluster.stopped_in_order",
    "cluster.lost_for_good",
    "cluster.lost_minority",
    "cluster.outlived_more",
    "cluster.transferred",
    "cluster.read_at_any_node",
    "cluster.written_without_session",
    "disk.changed_read",
    "disk.latent_error",
    "disk.misdirected",
    "disk.name_lost",
    "disk.no_space",
    "disk.read_error",
    "disk.short_write",
    "disk.slow_log_read",
    "disk.sync_failed",
    "disk.torn",
    "disk.unsynced_lost",
    "log.replica_removed",
    "log.replica_repaired",
    "log.shard_split made of a draft",
    "log.shard_split made of the state",
    "log.snapshot_installed",
    "log.snapshot_receive_queued",
    "log.snapshot_send_paused",
    "log.snapshot_send_queued",
    "log.snapshot_send_resumed",
    "log.snapshot_send_throttled",
    "log.step_begun for balance of load",
    "nemesis.chained",
    "nemesis.clock",
    "nemesis.crash_at_line",
    "nemesis.cut_at_snapshot",
    "nemesis.died_at_disk_call",
    "nemesis.died_at_network_call",
    "nemesis.kill",
    "nemesis.partition",
    "nemesis.partition.chain",
    "nemesis.partition.leaders_alone",
    "nemesis.partition.swizzle",
    "nemesis.power_off",
    "nemesis.stall",
    "network.connection_gone",
    "network.held",
    "network.lost",
    "network.over_capacity",
    "network.overtaken",
    "network.replayed",
    "oracle.acknowledged",
    "oracle.committed",
    "oracle.configuration_checked",
    "oracle.election_checked",
    "oracle.own_term_checked",
    "oracle.quorum_checked",
    "oracle.states_compared",
    "oracle.vote",
    "refused.forwarded_write",
    "refused.report",
    "refused.snapshot",
    "refused.write_answer",
};

double Seconds(Duration time) { return static_cast<double>(time.count()) * 1e-9; }

}  // namespace

std::span<const std::string_view> RequiredRaftMarks() { return kRaftMarks; }
std::span<const std::string_view> RequiredClusterMarks() { return kClusterMarks; }

void SweepSummary::Add(const RunResult& result) {
  ++seeds;
  if (result.replayed) ++replayed;
  if (result.nondeterministic) ++nondeterministic;
  events += result.events;
  ops += result.ops;
  acked += result.acked;
  faults += result.faults;
  virtual_time += result.virtual_time;
  for (const auto& [name, count] : result.marks) marks[name] += count;
  if (result.failed()) failures.push_back({.seed = result.seed, .what = result.failure});
}

uint64_t SweepSummary::Count(std::string_view mark) const {
  const auto it = marks.find(std::string(mark));
  return it == marks.end() ? 0 : it->second;
}

std::vector<std::string_view> SweepSummary::Missing(
    std::span<const std::string_view> required) const {
  std::vector<std::string_view> missing;
  std::copy_if(required.begin(), required.end(), std::back_inserter(missing),
               [this](std::string_view mark) { return Count(mark) == 0; });
  return missing;
}

std::string SweepSummary::DescribeMarks(std::span<const std::string_view> required) const {
  std::ostringstream os;
  for (const auto& [name, count] : marks) os << std::setw(12) << count << "  " << name << '\n';
  for (const std::string_view name : Missing(required)) os << "       never  " << name << '\n';
  return os.str();
}

std::string SweepSummary::ToJson(std::span<const std::string_view> required) const {
  std::ostringstream os;
  os << std::fixed << std::setprecision(1) << "{\"seeds\":" << seeds
     << ",\"failed\":" << failures.size() << ",\"unknown\":" << Count("check.unknown")
     << ",\"nondeterministic\":" << nondeterministic << ",\"replayed\":" << replayed
     << ",\"ops\":" << ops << ",\"acked\":" << acked << ",\"crashes\":"
     << Count("nemesis.power_off") + Count("nemesis.kill") + Count("nemesis.died_at_disk_call") +
            Count("nemesis.died_at_network_call")
     << ",\"partitions\":" << Count("nemesis.partition")
     << ",\"elections\":" << Count("cluster.leader_elected") + Count("raft.leader_elected")
     << ",\"simulated_s\":" << Seconds(virtual_time) << ",\"wall_s\":" << Seconds(wall_time)
     << ",\"core_s\":" << Seconds(core_time)
     << ",\"marks_hit\":" << required.size() - Missing(required).size()
     << ",\"marks_required\":" << required.size() << '}';
  return os.str();
}

}  // namespace flotilla::simulation
