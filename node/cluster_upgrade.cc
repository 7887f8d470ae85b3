#include "node/cluster_upgrade.h"

#include <set>
#include <string>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "node/api/members.h"
#include "node/peer/address_codec.h"

namespace flotilla::node {

namespace {

// A round opens a connection to every member.
FLOTILLA_LIMIT(int, kRoundsMax, 4, 1);

std::string PeerAddressOf(NodeId node, const NodeStatus& status) {
  for (const NodeAddress& peer : status.peers) {
    if (peer.node == node) return peer.peer_address;
  }
  for (const sharding::NodeRecord& record : status.metadata.nodes) {
    if (record.node == node) return record.peer_address;
  }
  return "";
}

NodeVersions Judge(NodeId node, const absl::StatusOr<Hello>& said, const Hello& own) {
  if (!said.ok()) {
    const std::string why(StdView(said.status().message()));
    if (absl::IsFailedPrecondition(said.status())) {
      return {.node = node, .obstacle = "it refuses this node: " + why};
    }
    return {.node = node, .obstacle = "it does not answer; start or remove it (" + why + ")"};
  }
  if (said->self.node != node || said->cluster != own.cluster) {
    return {.node = node, .obstacle = "another node answers at its address; start or remove it"};
  }
  NodeVersions versions{node, said->protocol_oldest, said->protocol_newest};
  if (said->protocol_newest < own.protocol_newest) {
    versions.obstacle = "it runs an older release; restart it with the new one";
  } else if (said->protocol_oldest < own.protocol_oldest) {
    versions.obstacle = "it cannot store the cluster version; see its log";
  }
  return versions;
}

}  // namespace

struct ClusterUpgrade::Round {
  Hello own;
  UpgradeReport report;
  size_t unanswered = 0;
  UpgradeDone done;
};

void ClusterUpgrade::Run(UpgradeMode mode, UpgradeDone done) {
  if (rounds_ >= kRoundsMax) {
    return done(absl::ResourceExhaustedError("other checks of the nodes' versions are running"));
  }
  if (mode == UpgradeMode::kCheck) return AskMembers(std::move(done));
  AskMembers([this, done = std::move(done)](absl::StatusOr<UpgradeReport> report) mutable {
    if (!report.ok()) return done(report.status());
    RaiseIfAllAgree(*std::move(report), std::move(done));
  });
}

void ClusterUpgrade::AskMembers(UpgradeDone done) {
  const NodeStatus status = status_();
  const std::set<NodeId> members = MembersOf(status);
  if (status.phase != NodePhase::kServing || members.empty()) {
    return done(absl::UnavailableError("this node does not know the cluster's nodes now"));
  }
  const auto round = std::make_shared<Round>(
      Round{.own = join_.LocalHello(), .unanswered = members.size(), .done = std::move(done)});
  for (const NodeId member : members) round->report.nodes.push_back({.node = member});
  ++rounds_;
  const std::string hello = EncodeHello(round->own);
  size_t place = 0;
  for (const NodeId member : members) {
    auto take =
        lifetime_.Guard([this, round, at = place++](const absl::StatusOr<std::string>& answer) {
          OnAnswer(*round, at, answer);
        });
    const std::string address = PeerAddressOf(member, status);
    if (member == status.self.node) {
      take(hello);
    } else if (address.empty()) {
      take(absl::UnavailableError("its address is unknown"));
    } else {
      transport_.Exchange(address, hello, std::move(take));
    }
  }
}

void ClusterUpgrade::OnAnswer(Round& round, size_t place,
                              const absl::StatusOr<std::string>& answer) {
  NodeVersions& versions = round.report.nodes[place];
  versions = Judge(versions.node, answer.ok() ? DecodeHello(*answer) : answer.status(), round.own);
  FLOTILLA_CHECK_GT(round.unanswered, size_t{0});
  if (--round.unanswered > 0) return;
  FLOTILLA_CHECK_GT(rounds_, 0);
  --rounds_;
  round.report.cluster_version = round.own.protocol_oldest;
  round.report.supported_version = round.own.protocol_newest;
  round.done(std::move(round.report));
}

void ClusterUpgrade::RaiseIfAllAgree(UpgradeReport report, UpgradeDone done) {
  if (report.cluster_version == report.supported_version) return done(std::move(report));
  std::string obstacles;
  for (const NodeVersions& versions : report.nodes) {
    if (versions.obstacle.empty()) continue;
    obstacles += obstacles.empty() ? "node " : ". Node ";
    obstacles += ToString(versions.node) + ": " + versions.obstacle;
  }
  if (!obstacles.empty()) return done(absl::FailedPreconditionError(obstacles));
  if (const absl::Status raised = join_.RaiseVersion(report.supported_version); !raised.ok()) {
    // The new IDENTITY may be on the disk all the same.
    return done(absl::UnknownError(raised.message()));
  }
  AskMembers(std::move(done));
}

}  // namespace flotilla::node
