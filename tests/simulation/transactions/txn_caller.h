// A TxnCaller is a program that makes one write at a time. It keeps sessions and repeats its writes
// in them, at times before the first attempt has been answered, or after it has succeeded. It reads
// ranges page by page, as a gateway does.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TXN_CALLER_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TXN_CALLER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/transactions/list_history.h"
#include "tests/simulation/transactions/node_port.h"

namespace flotilla::simulation {

using RowsByKey = std::map<std::string, kv::Row>;

// The keys that begin with the prefix.
kv::KeySpan SpanOfPrefix(const std::string& prefix);

struct WriteEnd {
  // Whether the operations of a transaction have run.
  CallFate FateOfTxn() const;

  std::optional<kv::CommandResult> answer{};
  bool may_have_applied = false;  // without an answer
};

// One page of a scan has all the keys of `range` in these slots.
struct ScannedPage {
  bool Covers(const std::string& key) const;

  Duration invoked{};
  kv::KeySpan range;
  sharding::Arc slots;
  RowsByKey rows{};
};

class TxnCaller {
 public:
  using OnWrite = std::function<void(const WriteEnd&)>;
  // Gets nullopt if the read has failed.
  using OnRows = std::function<void(const std::optional<RowsByKey>&)>;
  using OnPage = std::function<void(const ScannedPage&)>;

  // The three references outlive the caller.
  TxnCaller(ClusterRun& run, const KnownShards& shards, NodePort& port, Random random)
      : run_(run), shards_(shards), port_(port), random_(random) {}

  // Mostly in a session.
  void Write(kv::Operation operation, OnWrite done);
  // One attempt without a session.
  void WriteOnce(kv::Operation operation, OnWrite done);

  void Get(const std::string& key, OnRows done);
  void Scan(const kv::KeySpan& range, OnPage on_page, OnRows done);
  // These two read one moment: by a transaction that only reads, and by views.
  void SnapshotOfKeys(const std::vector<std::string>& keys, OnRows done);
  void SnapshotOfRanges(const std::vector<kv::KeySpan>& ranges, const OnRows& done);

  // Of the calls that have succeeded.
  uint64_t transactions() const { return transactions_; }
  uint64_t snapshots() const { return snapshots_; }

 private:
  struct Session {
    kv::SessionToken token;
    uint64_t sequence = 0;
  };
  struct Call {
    kv::Command command;
    OnWrite done;  // null once it has run
    WriteEnd end{};
    int unanswered = 0;  // attempts
  };
  struct Paging {
    uint64_t view = 0;  // 0: the pages are plain reads
    std::vector<kv::ScanPage> left{};
    OnPage on_page;
    OnRows done;
    RowsByKey rows{};
  };

  ShardId ShardOf(sharding::Slot slot) const;
  void OpenSession(sharding::Slot slot, kv::Operation operation, OnWrite done);
  void Attempt(const std::shared_ptr<Call>& call);
  void OnReply(const std::shared_ptr<Call>& call, const node::WriteReply& reply);
  void OnAnswer(Call& call, kv::CommandResult answer);
  void CheckError(const node::Error& error);
  kv::ScanPage DrawPage(const kv::KeySpan& range, const sharding::Arc& slots);
  void ReadPage(const std::shared_ptr<Paging>& paging);
  void TakePage(Paging& paging, const kv::ReadResult& result, Duration invoked);

  ClusterRun& run_;
  const KnownShards& shards_;
  NodePort& port_;
  Random random_;
  std::map<ShardId, Session> sessions_;
  uint64_t transactions_ = 0;
  uint64_t snapshots_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TXN_CALLER_H_
