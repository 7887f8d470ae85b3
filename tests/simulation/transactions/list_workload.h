// Callers append to lists and read them, in transactions and in plain calls, and the workload keeps
// the history for JudgeLists. All lists move to a new prefix now and then, so that they stay short
// and appends keep creating keys.
//
//   l/7/{tag}     a list
//   l/7/{tag}p    a list that gets one element, by a blind put
//   m/12/{tag}    a mortal key: it has a TTL or a lease, and is never created again
//
// In the history, a mortal key is a list too. That is empty while the key exists, and an anonymous
// call of unknown time appends one element when the key goes. So a key that returns, or expires
// under a transaction that depends on it, closes a cycle.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_WORKLOAD_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_WORKLOAD_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "tests/simulation/transactions/list_history.h"
#include "tests/simulation/transactions/txn_caller.h"
#include "tests/simulation/transactions/txn_oracle.h"

namespace flotilla::simulation {

inline constexpr char kListPrefix[] = "l/";
inline constexpr char kMortalPrefix[] = "m/";

// A value that is no list gives an element that nobody has appended.
Elements ParseList(const std::string& value);

class ListWorkload {
 public:
  using Done = std::function<void()>;

  // The run outlives the workload.
  explicit ListWorkload(ClusterRun& run);

  // Each makes one call, or a few that belong together.
  void UseLists(TxnCaller& caller, const Done& done);
  void UseMortalKeys(TxnCaller& caller, const Done& done);

  // `values` is the final state.
  ListHistory HistoryUpTo(const ValuesByKey& values) const;

  // For another workload that shares the lists and their history.
  std::string Prefix() const;
  std::string DrawList();
  std::string NewElement();
  // Empty if there is none.
  std::string NewestMortalKey() const { return newest_.empty() ? "" : newest_.back().key; }
  // Takes a mortal key that has been created.
  void ExpectEndOf(const std::string& key);
  ListStep ReadOf(const std::string& key, const kv::Row* row) const;
  void Record(ListCall call) { calls_.push_back(std::move(call)); }

 private:
  struct MortalKey {
    std::string prefix;  // that no other key has
    std::string key;
    std::optional<kv::LeaseId> lease{};
    uint64_t created_version = 0;
    Duration expires_at{};  // roughly, unless it is renewed
  };
  // A call that is being drawn.
  struct Plan {
    kv::TxnBody body{};
    // What the conditions and counts say if they hold, and what it means if they do not.
    std::vector<ListStep> if_held{};
    std::vector<ListStep> if_not_held{};
  };

  const std::string& DrawTag() { return random_.Pick(run_.options.client.workload.groups).tag; }
  std::vector<std::string> AllKeys() const;
  void AddOperations(Plan& plan, uint64_t count);

  void Get(TxnCaller& caller, const std::string& key, const TxnCaller::OnRows& done);
  void Scan(TxnCaller& caller, const TxnCaller::OnRows& done);
  void Snapshot(TxnCaller& caller, const Done& done);
  void WriteInOneSlot(TxnCaller& caller, const Done& done);
  void WriteAfterGet(TxnCaller& caller, const Done& done);
  void WriteAfterScan(TxnCaller& caller, const Done& done);
  void WriteIfEmpty(TxnCaller& caller, const Done& done);
  void Transact(TxnCaller& caller, Plan plan, const Done& done);

  void CreateMortalKey(TxnCaller& caller, const Done& done);
  void DependOn(TxnCaller& caller, const MortalKey& mortal, const Done& done);
  void ReadAfterEnd(TxnCaller& caller, const std::string& mortal, const std::string& list,
                    int tries);
  void Remove(TxnCaller& caller, const MortalKey& mortal, const Done& done);
  // Callers stop using a key that is gone.
  void Retire(const std::string& key);
  uint64_t DrawTtl() { return random_.Between(1, random_.Chance(1, 2) ? 60 : 600); }

  void RecordReads(Duration invoked, const std::vector<std::string>& keys, const RowsByKey& rows);
  void RecordWrite(Duration invoked, const Plan& plan, const WriteEnd& end);

  ClusterRun& run_;
  Random random_;
  const uint64_t elements_per_prefix_;
  std::vector<ListCall> calls_;
  uint64_t elements_ = 0;
  std::set<std::string> put_keys_;
  uint64_t mortal_keys_ = 0;
  // These have been created. The first has the element that stands for each one's end.
  std::map<std::string, uint64_t> ends_;
  std::deque<MortalKey> newest_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_WORKLOAD_H_
