#include "tests/simulation/upgrade/version_judge.h"

#include <algorithm>
#include <memory>
#include <variant>

#include "absl/strings/str_cat.h"
#include "kv/cluster_version.h"
#include "node/state/data_dir.h"
#include "storage/wal/log_dump.h"
#include "tests/simulation/cluster/world/durable_log.h"
#include "tests/simulation/upgrade/released_formats.h"

namespace flotilla::simulation {

namespace {

uint32_t VersionOfDir(const SimDisk& disk) {
  const auto identity = node::DecodeIdentity(disk.Peek("/data/IDENTITY"));
  return identity.ok() ? identity->cluster_version : 1;
}

}  // namespace

VersionJudge::VersionJudge(ClusterRun& run, NodeIndex members, uint32_t version)
    : run_(run),
      members_(members),
      nodes_(run.options.machines()),
      highest_(version),
      permitted_(version) {}

void VersionJudge::OnStarting(NodeIndex node, uint32_t build) {
  nodes_[node].build = build;
  for (auto& [number, raise] : raises_) {
    const auto member = raise.builds.find(node);
    if (member != raise.builds.end()) member->second = std::max(member->second, build);
  }
  const uint32_t stored = VersionOfDir(run_.host->machine(node).disk());
  if (build < stored) nodes_[node].files = FilesOf(node);
  if (stored < kv::kNewestClusterVersion) CheckItemsOfLog(node, stored);
  if (stored < kv::kVersionWithCopyHistory) CheckLogHasNoCopyHistory(node);
}

void VersionJudge::OnStarted(NodeIndex node) {
  NoteUse(node, run_.host->node(node)->Status().cluster_version);
  if (nodes_[node].build < highest_) run_.record.Mark("upgrade.shut_out");
}

bool VersionJudge::MayStop(NodeIndex node, const absl::Status& why) {
  const NodeFacts& facts = nodes_[node];
  if (absl::IsUnimplemented(why)) {
    if (facts.files.empty()) {
      Fail(node, "cannot go back although its version was not raised");
    } else if (facts.files != FilesOf(node)) {
      Fail(node, "has changed the folder that it refuses");
    }
    run_.record.Mark("upgrade.folder_refused");
    return true;
  }
  // A node gives up when all that it can ask are on the other side of a raise.
  return absl::IsFailedPrecondition(why) &&
         why.message().find("no common version") != std::string::npos;
}

void VersionJudge::OnDeath(NodeIndex node) {
  nodes_[node].build = 0;
  nodes_[node].files.clear();
  permitted_ = Permitted();
  std::erase_if(raises_, [node](const auto& raise) { return raise.second.node == node; });
}

void VersionJudge::OnLogged(NodeIndex node, std::string_view event) {
  if (event != "cluster_version_raised" && event != "cluster_joined") return;
  NoteUse(node, VersionOfDir(run_.host->machine(node).disk()));
}

void VersionJudge::NoteUse(NodeIndex node, uint32_t version) {
  NodeFacts& facts = nodes_[node];
  if (version < facts.used) {
    return Fail(node, absl::StrCat("falls from version ", facts.used, " to ", version));
  }
  if (version > facts.build) return Fail(node, absl::StrCat("lacks its version ", version));
  if (version == facts.used) return;
  facts.used = version;
  if (VersionOfDir(*DurablePartOf(run_.host->machine(node).disk())) < version) {
    Fail(node, absl::StrCat("uses version ", version, " before it is durable"));
  }
  if (version > Permitted()) {
    Fail(node, absl::StrCat("rises to version ", version, " without the support of all members"));
  }
  if (version > highest_ && run_.safety_phase) run_.record.Mark("upgrade.raised_under_faults");
  highest_ = std::max(highest_, version);
}

void VersionJudge::OnSent(NodeIndex node, std::string_view envelope) {
  const uint32_t version = node::ClusterVersionOf(envelope);
  NoteUse(node, version);
  // The cluster's oracle reports an envelope that cannot be read.
  node::ReadEnvelope(envelope, MonoTime(), [&](const node::PeerItem& item) {
    const uint32_t needed = version == kv::kNewestClusterVersion ? version : VersionOfItem(item);
    if (needed > version) {
      Fail(node, absl::StrCat("sends at version ", version, " what needs version ", needed,
                              ", in alternative ", item.index(), " of PeerItem"));
    }
    if (const auto* message = std::get_if<raft::Message>(&item)) {
      JudgeReplication(node, version, *message);
    }
  }).IgnoreError();
}

// A member that accepts an index has stored all entries of its leader up to there.
void VersionJudge::JudgeReplication(NodeIndex node, uint32_t version,
                                    const raft::Message& message) {
  if (const auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
    for (const raft::Entry& entry : append->entries) {
      const auto [first, added] = first_needing_.try_emplace(
          {message.group, message.term, VersionOfEntry(entry)}, entry.index);
      first->second = std::min(first->second, entry.index);
    }
  }
  const auto* answer = std::get_if<raft::AppendResponse>(&message.body);
  if (answer == nullptr || answer->rejected.has_value()) return;
  for (uint32_t lacked = version + 1; lacked <= kv::kNewestClusterVersion; ++lacked) {
    const auto first = first_needing_.find({message.group, message.term, lacked});
    if (first == first_needing_.end() || answer->index < first->second) continue;
    Fail(node, absl::StrCat("stores at version ", version, " an entry that needs ", lacked));
  }
}

void VersionJudge::OnRows(const storage::WriteBatch& batch) {
  for (const auto& [key, value] : batch.operations()) {
    if (!value.has_value() || VersionOfRow(key, *value) <= highest_) continue;
    run_.record.Fail(absl::StrCat("version: a replica stores at version ", highest_,
                                  " a newer row, whose key begins with byte ", int{key.front()}));
  }
}

uint64_t VersionJudge::OnRaiseBegun(NodeIndex node) {
  Raise& raise = raises_[++last_raise_];
  raise.node = node;
  raise.builds[node] = build(node);
  for (NodeIndex member = 0; member < members_; ++member) raise.builds[member] = build(member);
  // A node that has come later counts once the raising node has heard of it.
  const node::NodeStatus status = run_.host->node(node)->Status();
  for (const sharding::NodeRecord& record : status.metadata.nodes) {
    raise.builds[MachineOf(record.node)] = build(MachineOf(record.node));
  }
  return last_raise_;
}

void VersionJudge::OnRaiseAnswered(uint64_t number,
                                   const absl::StatusOr<node::UpgradeReport>& report) {
  const Raise raise = raises_.extract(number).mapped();
  if (absl::IsFailedPrecondition(report.status())) return run_.record.Mark("upgrade.obstacle");
  permitted_ = std::max(permitted_, raise.SupportedByAll());
  if (!report.ok()) return;
  if (report->cluster_version != build(raise.node))
    Fail(raise.node, "reports a raise that is none");
  for (const node::NodeVersions& member : report->nodes) {
    if (member.cluster_version <= nodes_[MachineOf(member.node)].used) continue;
    Fail(MachineOf(member.node), "is reported at a version that it has not stored");
  }
}

uint32_t VersionJudge::Permitted() const {
  uint32_t permitted = permitted_;
  for (const auto& [number, raise] : raises_)
    permitted = std::max(permitted, raise.SupportedByAll());
  return permitted;
}

uint32_t VersionJudge::Raise::SupportedByAll() const {
  uint32_t version = kv::kNewestClusterVersion;
  for (const auto& [member, newest] : builds) version = std::min(version, newest);
  return version;
}

void VersionJudge::CheckItemsOfLog(NodeIndex node, uint32_t version) {
  const auto look = [this, node, version](std::string_view line) {
    constexpr std::string_view kItem = "    item kind=";
    if (!line.starts_with(kItem)) return;
    line.remove_prefix(kItem.size());
    const std::string_view kind = line.substr(0, line.find(' '));
    if (VersionOfLogItem(kind) <= version) return;
    Fail(node, "stores a " + std::string(kind) + " at version " + std::to_string(version));
  };
  // A node that starts for the first time has no log.
  storage::DumpLog(*DurablePartOf(run_.host->machine(node).disk()), "/data/log",
                   storage::DumpFormat::kText, look)
      .IgnoreError();
}

void VersionJudge::CheckLogHasNoCopyHistory(NodeIndex node) {
  const auto log = ReadDurableLog(run_.host->machine(node).disk());
  if (!log.ok()) return;
  for (const storage::RecoveredGroup& group : log->recovery.groups) {
    if (!group.copy_history.empty()) Fail(node, "stores a descent before version 3");
  }
}

std::map<std::string, std::string> VersionJudge::FilesOf(NodeIndex node) const {
  const SimDisk& disk = run_.host->machine(node).disk();
  std::map<std::string, std::string> files;
  for (const std::string& path : disk.FilesBelow("/data")) files[path] = disk.Peek(path);
  return files;
}

void VersionJudge::Fail(NodeIndex node, const std::string& what) {
  run_.record.Fail(absl::StrCat("version: node ", node, " ", what));
}

}  // namespace flotilla::simulation
