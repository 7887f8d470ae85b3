#include "tests/simulation/upgrade/newer_requests.h"

#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/rows/rows.h"

namespace flotilla::simulation {

namespace {

// The first kinds change no key of a user.
constexpr uint64_t kUnseenKinds = 6;
constexpr uint64_t kAllKinds = 11;
constexpr uint64_t kYearMs = uint64_t{365} * 24 * 60 * 60 * 1000;

kv::Command CommandOf(kv::Operation operation) { return {.operation = std::move(operation)}; }

// None of these changes a key, because the key of `never` is absent and no lease exists.
kv::Operation OperationOfVersion3(uint64_t choice, const kv::Condition& never) {
  const std::string& key = never.key;
  const kv::Condition compared{
      .kind = kv::Condition::Kind::kCompareNumber, .key = key, .relation = kv::Relation::kLess};
  const kv::LeaseId lease{sharding::SlotOf(key), 1};
  const std::vector<kv::Operation> operations = {
      kv::CompareAndSwap{compared, "v"},
      kv::Txn{.conditions = {never, compared}},
      kv::CompareAndDelete{never},
      kv::Expire{key, 1},
      kv::Batch{{kv::ReadKey{key}}},
      kv::Txn{.conditions = {never}, .then = {kv::SetValue{key, "v"}}},
      kv::OpenSession{key},
      kv::CompareAndSwap{{.kind = kv::Condition::Kind::kCreatedVersion, .key = key}, "v"},
      kv::RenewLease{lease},
      kv::LeasePut{lease, key, "v"},
      kv::RevokeLease{lease},
      kv::Lock{lease, key, "v"},
      kv::DeleteRange{.from = key, .to = key + '\0', .limit = 1, .slot = sharding::SlotOf(key)}};
  return operations[choice % operations.size()];
}

// The newer command follows an older one. Only with `creates` does it change a key.
kv::redis::Call CallOfVersion4(uint64_t choice, const std::string& key, bool creates) {
  const std::vector<kv::redis::Words> reads = {
      {"llen", key},     {"scard", key},      {"zcard", key},  {"xlen", key},
      {"bitcount", key}, {"hrandfield", key}, {"sort_ro", key}};
  const std::vector<kv::redis::Words> writes = {
      {"rpush", key, "a", "b"},     {"sadd", key, "a"},        {"zadd", key, "1", "a"},
      {"xadd", key, "*", "a", "b"}, {"setbit", key, "1", "1"}, {"copy", key, "{" + key + "}"}};
  const std::vector<kv::redis::Words>& all = creates ? writes : reads;
  return {.commands = {{"exists", key}, all[choice % all.size()]}};
}

}  // namespace

NewerRequests::NewerRequests(HealingCluster& cluster)
    : cluster_(cluster),
      run_(cluster.run()),
      random_(run_.world.Stream("newer requests")),
      kinds_(run_.options.clients > 0 ? kUnseenKinds : kAllKinds) {}

NewerRequests::Request NewerRequests::Make(uint64_t kind, const std::string& key) {
  const kv::Condition never{.kind = kv::Condition::Kind::kExists, .key = key};
  const kv::Put far{key, "v", 200 * kYearMs};
  const uint64_t brief_ms = random_.Between(1, 2'000);
  // The newer operation may stand anywhere in a list, and in either branch.
  const auto beside_older = [&](const kv::Put& newer) {
    std::vector<kv::SimpleOperation> operations{newer, kv::Delete{absl::StrCat("{", key, "}")}};
    if (sent_ % 2 == 0) std::swap(operations.front(), operations.back());
    return operations;
  };
  const sharding::Slot slot = sharding::SlotOf(key);
  switch (kind) {
    case 0:
      return {2, kv::Command{.keyspace = kv::kSystemKeyspace, .operation = kv::Put{key, "v"}},
              true};
    case 1:
      if (brief_ms % 3 == 0)
        return {4, kv::Command{.keyspace = 1, .operation = kv::CompareAndSwap{never, "v"}}};
      return {2, CommandOf(kv::CompareAndSwap{never, "v", brief_ms})};
    case 2:
      if (brief_ms % 2 == 0) return {3, CommandOf(OperationOfVersion3(brief_ms / 2, never))};
      return {3, CommandOf(kv::CompareAndSwap{never, "v", far.ttl_ms})};
    case 3: {
      const bool is_far = brief_ms % 2 == 0;
      const auto branch = beside_older(is_far ? far : kv::Put{key, "v", brief_ms});
      const kv::Condition always{.kind = kv::Condition::Kind::kAbsent, .key = key};
      return {is_far ? 3U : 2U,
              CommandOf(brief_ms % 4 < 2 ? kv::Txn{.conditions = {never}, .then = branch}
                                         : kv::Txn{.conditions = {always}, .otherwise = branch})};
    }
    case 4:
      if (brief_ms % 2 == 0)
        return {4, kv::ReadRequest{
                       .operation = kv::redis::ReadCall{CallOfVersion4(brief_ms / 2, key, false)}}};
      return {2, kv::ReadRequest{.operation = kv::redis::ReadCall{{.commands = {{"get", key}}}}}};
    case 5:
      return {2, kv::ReadRequest{.operation = kv::ScanPage{.count_only = true,
                                                           .slots = sharding::SlotRange{slot, slot},
                                                           .counts_bytes = true}}};
    case 6:
      return {2, CommandOf(kv::Put{key, "v", brief_ms})};
    case 7:
      return {2, CommandOf(kv::Batch{beside_older({key, "v", kYearMs})}), true};
    case 8:
      return {3, CommandOf(far), true};
    case 9:
      if (brief_ms % 2 == 0) return {4, CommandOf(CallOfVersion4(brief_ms / 2, key, true))};
      return {2, CommandOf(kv::redis::Call{.commands = {{"set", key, "v"}}}), true};
    default:
      // A hash that outlasts its cluster version must get an owner row.
      if (brief_ms % 4 == 0) {
        return {2, CommandOf(kv::redis::Call{.commands = {{"hset", key, "a", "1"}}})};
      }
      // The shard must reap this hash and its fields, in the formats of its version.
      return {2,
              CommandOf(kv::redis::Call{.commands = {{"hset", key, "a", "1", "b", "2"},
                                                     {"pexpire", key, absl::StrCat(brief_ms)}}})};
  }
}

void NewerRequests::SendOne() {
  const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
  Send(node, random_.Below(kinds_));
}

void NewerRequests::Send(NodeIndex node, uint64_t kind) {
  if (run_.host->node(node) == nullptr) return;
  run_.host->machine(node).executor().Post([this, node, kind] {
    const std::string key = absl::StrCat(std::string(kind == 0 ? kSystemTag : "newer"), ++sent_);
    const Request request = Make(kind, key);
    node::Node& entry = *run_.host->node(node);
    const bool is_supported = entry.Status().cluster_version >= request.version;
    if (!is_supported) refused_keys_.insert(key);
    if (const auto* read = std::get_if<kv::ReadRequest>(&request.what)) {
      return entry.Read({.context = ContextAt(node), .read = *read},
                        [this, node, kind, is_supported](const node::ReadReply& reply) {
                          OnAnswer(node, kind, is_supported, reply.error);
                        });
    }
    const auto& command = std::get<kv::Command>(request.what);
    entry.Write({.context = ContextAt(node), .command = MakeBytes(kv::EncodeCommand(command))},
                [this, node, kind, is_supported, key, lasts = request.lasts,
                 keyspace = command.keyspace](const node::WriteReply& reply) {
                  if (reply.error.ok() && lasts) unread_[key] = keyspace;
                  OnAnswer(node, kind, is_supported, reply.error);
                });
  });
}

void NewerRequests::OnAnswer(NodeIndex node, uint64_t kind, bool is_supported,
                             const node::Error& error) {
  const auto fail = [&](const char* what) {
    run_.record.Fail(absl::StrCat("version: node ", node, " ", what, " (kind ", kind, ")"));
  };
  if (error.code == absl::StatusCode::kUnimplemented) {
    run_.record.Mark("upgrade.request_refused");
    if (is_supported) fail("refuses a request that its version has");
  }
  if (!is_supported && (error.ok() || error.outcome != node::Outcome::kNotApplied)) {
    fail("takes a request that its version lacks");
  }
  if (!error.ok()) return;
  ++acknowledged_;
  served_kinds_[node].insert(kind);
}

void NewerRequests::OnRows(const storage::WriteBatch& batch) {
  for (const auto& [key, value] : batch.operations()) {
    const bool is_data = key >= kv::AllDataRowsBegin() && key < kv::AllDataRowsEnd();
    if (!is_data || !refused_keys_.contains(kv::UserKey(key))) continue;
    run_.record.Fail("version: a refused write has changed " + std::string(kv::UserKey(key)));
  }
}

void NewerRequests::AwaitService() {
  served_kinds_.clear();
  cluster_.Await([this] {
    std::string lack;
    for (NodeIndex node = 0; node < run_.host->size(); ++node) {
      uint64_t kind = 0;
      while (served_kinds_[node].contains(kind)) ++kind;
      if (kind == kinds_) continue;
      Send(node, kind);
      lack = absl::StrCat("liveness: node ", node, " serves no request of kind ", kind);
    }
    return lack;
  });
  cluster_.Await([this] {
    // A node may take as few as ten requests at a time.
    int room = 8;
    for (auto next = unread_.begin(); next != unread_.end() && room-- > 0; ++next) {
      ReadBack(next->first, next->second);
    }
    return unread_.empty() ? "" : "liveness: acknowledged writes cannot be read";
  });
}

void NewerRequests::ReadBack(const std::string& key, uint32_t keyspace) {
  const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
  if (run_.host->node(node) == nullptr) return;
  run_.host->machine(node).executor().Post([this, node, key, keyspace] {
    run_.host->node(node)->Read({.context = ContextAt(node), .read = {keyspace, kv::Get{key}}},
                                [this, key](const node::ReadReply& reply) {
                                  if (!reply.error.ok()) return;
                                  run_.record.Mark("upgrade.write_read_back");
                                  if (reply.result.rows.empty())
                                    run_.record.Fail("version: " + key + " is lost");
                                  unread_.erase(key);
                                });
  });
}

node::RequestContext NewerRequests::ContextAt(NodeIndex node) const {
  return {.deadline = run_.host->machine(node).clock().Now() + std::chrono::seconds(3)};
}

}  // namespace flotilla::simulation
