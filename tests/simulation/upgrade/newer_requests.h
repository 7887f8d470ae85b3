// NewerRequests sends any node the requests that need cluster version 2 or 3. A node must refuse
// exactly those that its version lacks. A refused write must leave no row, and an acknowledged one
// must last.
#ifndef FLOTILLA_TESTS_SIMULATION_UPGRADE_NEWER_REQUESTS_H_
#define FLOTILLA_TESTS_SIMULATION_UPGRADE_NEWER_REQUESTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>

#include "base/random.h"
#include "kv/command.h"
#include "kv/read.h"
#include "storage/engine.h"
#include "tests/simulation/cluster/healing_cluster.h"

namespace flotilla::simulation {

class NewerRequests {
 public:
  // The system rows that these requests write all begin with this hash tag.
  static constexpr std::string_view kSystemTag = "{newer}";

  // In a run with library clients, whose scans cover all keys, it writes only system rows.
  explicit NewerRequests(HealingCluster& cluster);

  void SendOne();
  void OnRows(const storage::WriteBatch& batch);
  // Waits until every node has served every kind of request, and reads the lasting writes back.
  void AwaitService();

  uint64_t sent() const { return sent_; }
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  struct Request {
    uint32_t version = 0;  // that it needs
    std::variant<kv::Command, kv::ReadRequest> what;
    bool lasts = false;  // it writes a row that stays
  };

  Request Make(uint64_t kind, const std::string& key);
  void Send(NodeIndex node, uint64_t kind);
  void OnAnswer(NodeIndex node, uint64_t kind, bool is_supported, const node::Error& error);
  void ReadBack(const std::string& key, uint32_t keyspace);
  node::RequestContext ContextAt(NodeIndex node) const;

  HealingCluster& cluster_;
  ClusterRun& run_;
  Random random_;
  const uint64_t kinds_;
  uint64_t sent_ = 0;
  uint64_t acknowledged_ = 0;
  std::set<std::string, std::less<>> refused_keys_;
  // The keyspaces of the lasting writes that are acknowledged and not yet read back, by key.
  std::map<std::string, uint32_t> unread_;
  std::map<NodeIndex, std::set<uint64_t>> served_kinds_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_UPGRADE_NEWER_REQUESTS_H_
