// A Request records one call for the checkers: who has sent it when, which permissions it needs,
// how it has ended, and which steps of the model it stands for.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_REQUEST_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_REQUEST_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "sharding/slot.h"
#include "tests/simulation/store/callers/ports.h"
#include "tests/simulation/store/checkers/access_checker.h"
#include "tests/simulation/store/checkers/call_checker.h"
#include "tests/simulation/store/oracle/key_oracle.h"
#include "tests/simulation/store/store_options.h"

namespace flotilla::v1 {
class Error;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

// What all callers of a run share. The world owns it.
struct CallerContext {
  Moment Now() const;

  const StoreOptions& options;
  ClusterRun& run;
  const PromisedTime& time;
  KeyOracle& oracle;
  AccessChecker& access;
  Random random = run.world.Stream("callers");
  Ports ports{run};
  // Everything that a caller may show, revoked tokens too. The first one may do everything.
  std::vector<Login> logins{Login()};
  CallHistory history{};
  uint64_t requests = 0;
  uint64_t served = 0;
  uint64_t unanswered = 0;
  // The nodes that callers reach have a majority of every shard, and have caught up.
  bool is_settled = false;
  bool has_concurrent_action = false;  // see Concurrently
  bool uses_queue_keys = false;        // see QueueKeyBeside
};

enum class Ending { kServed, kRefused, kDenied, kUnknown };

Ending EndingOfReply(const std::string& reply);
// Returns the prefix that a permission must cover for the range.
std::string PrefixOf(const KeyRange& range);

class Request {
 public:
  enum Use { kReads, kWrites, kReadsAndWrites, kWritesAndMayRead };

  // The call is sent now.
  Request(CallerContext& context, const Endpoint& to, std::string text);

  void Uses(Use use, const std::string& key);
  void Uses(Use use, const KeyRange& range) { Uses(use, PrefixOf(range)); }
  void Uses(const Words& command);
  // For a command of a pipeline, which may be authorized under another policy than the one before.
  void UsesSeparately(const Words& command);
  void MayRead(const std::string& key);
  // Whether the user's permissions or limits may have refused this command of a pipeline.
  bool MayBeForbidden(const Words& command) const;
  UserCall& access() { return access_; }

  // The answer has come. Fails the run if the users' permissions rule the ending out, or if no
  // fault explains the error. Returns whether the call was served.
  bool End(Ending ending, const std::string& answer);
  bool End(const v1::Error& error);
  bool End(const grpc::Status& status);

  // These follow End, and record nothing for a call without an effect or an answer. The chain stays
  // valid until the next one is added.
  Chain& Add(Step step, std::set<std::string> writable = {}) {
    return Add(std::move(step), std::move(writable), ending_);
  }
  Chain& Add(Step step, std::set<std::string> writable, Ending ending);
  // Like Add, for an atomic call. Across slots, it may share a commit with others on the same
  // slots. Its slots are those of the keys for which it needs a permission, and `slots`.
  Chain& AddAtomic(Step step, std::set<std::string> writable, std::set<sharding::Slot> slots = {});
  // Fails the run if the call was served and this is false.
  void Expect(bool holds);
  // The counts of all chains so far add up to `total`.
  void AddSum(int64_t total);

  const CallerContext& context() const { return context_; }
  const Moment& sent() const { return moments_.sent; }
  const Moment& answered() const { return moments_.answered; }

 private:
  CallerContext& context_;
  const bool may_be_redirected_;
  UserCall access_;
  StepContext moments_;
  const std::shared_ptr<std::string> text_;
  Ending ending_ = Ending::kUnknown;
  size_t first_chain_ = 0;
  Chain discarded_;
};

using RequestPtr = std::shared_ptr<Request>;

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_REQUEST_H_
