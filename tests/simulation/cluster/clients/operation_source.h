// What a logical client asks for next, drawn from all that the library offers: everything to the
// keys of a group, and to the others what suits them. Also what must be refused.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_OPERATION_SOURCE_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_OPERATION_SOURCE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/random.h"
#include "client/calls/operation.h"
#include "tests/simulation/cluster/clients/workload.h"
#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

struct Question {
  client::Operation operation;
  ReadLevel level = ReadLevel::kLinearizable;
  // Nobody may carry it out.
  bool bad = false;
};

class OperationSource {
 public:
  // `name` is the client's, and makes its values its own. Options and history outlive the source.
  OperationSource(const WorkloadOptions& options, const History& history, Random random,
                  uint32_t name)
      : options_(options), history_(history), random_(random), name_(name) {}

  Question Next();
  // A call that goes to all shards. The one after a delete reads whether the keys are gone.
  Question NextOfAllShards();
  bool has_delete_to_verify() const { return verifies_delete_; }

  // One of a kind.
  Question Read(const std::string& key);
  Question Write(const std::string& key);
  Question Batch();
  Question Transact();
  Question ReadMany();
  Question Scan();
  Question DeleteRange();

  // What became of the last question: later conditions are about what was seen, and pages follow
  // upon each other.
  void Learn(const HistoryCall& call);
  void GoOnWith(client::Operation next_page) { next_page_ = std::move(next_page); }

 private:
  struct Seen {
    std::string value;
    uint64_t version = 0;
  };

  Question OfRegister(const std::string& key);
  Question OfGroup(const KeyGroup& group);
  Question Bad();
  ReadLevel DrawLevel();

  std::vector<Mutation> DrawMutations(const KeyGroup& group, uint64_t least);
  Mutation DrawMutation(const KeyGroup& group);
  // Of so many writes there is nobody knows whether they happened that only such are added whose
  // traces can be told from all others.
  bool IsObscure(const KeyGroup& group) const;
  Condition DrawCondition(const std::string& key);
  KeyRange DrawRange();
  KeyRange DrawRangeOf(const KeyGroup& group);
  int64_t DrawDelta();
  std::string DrawValue();
  std::string NewValue();
  // As NewValue, and now and then so long that little more fits.
  std::string NewLongValue();

  const WorkloadOptions& options_;
  const History& history_;
  Random random_;
  const uint32_t name_;
  uint32_t values_ = 0;
  bool verifies_delete_ = false;
  // What was seen last of each key; nullopt: absent.
  std::map<std::string, std::optional<Seen>> seen_;
  std::optional<client::Operation> next_page_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_OPERATION_SOURCE_H_
