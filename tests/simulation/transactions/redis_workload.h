// Redis clients work on the lists of a ListWorkload, with scripts, MULTI, WATCH and plain commands.
// They keep further lists in the fields of three hashes:
//
//   h/0/{tag}0                           never renamed
//   h/1/{tag}0, h/1/{tag}1               renamed within its slot
//   h/2/{tag}0, h/2/{tag}1, h/2/{other}2 renamed across slots too
//
// A read joins the field's values under all names of the hash. So a rename that is not atomic shows
// as a list with lost or repeated elements.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_REDIS_WORKLOAD_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_REDIS_WORKLOAD_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/transactions/list_workload.h"
#include "tests/simulation/transactions/redis_port.h"

namespace flotilla::simulation {

class RedisWorkload {
 public:
  using Done = std::function<void()>;

  // The arguments outlive the workload.
  RedisWorkload(ClusterRun& run, RedisPort& port, ListWorkload& lists);

  // Makes one call, or a few that belong together.
  void UseLists(const Done& done);
  // Starts scripts on a key that plain commands keep changing until all of them have succeeded.
  void StartContest();
  bool has_contestants() const { return contestants_ > 0; }

  // `values` is the final state.
  static void AddListsOfFields(const ValuesByKey& values, ListsByKey& lists);

 private:
  // Appends the element, unless that is empty, and then reads the list.
  struct Step {
    KeyWords keys;
    std::string field{};  // empty for a string
    std::string element{};

    std::string ListName() const;
  };
  using Steps = std::vector<Step>;
  // A call that is being drawn.
  struct Plan {
    std::string mark;
    RedisPort::Connection connection;
    std::vector<KeyWords> commands{};
    std::vector<ListStep> watched{};
    Steps steps{};
    // The step whose list each value in the reply shows.
    std::vector<size_t> shown{};
  };

  Step DrawStep(bool may_write);
  // No other call is likely to lock its list.
  Step AppendToNewList();
  Steps DrawSteps(bool may_write);
  void AddScript(Plan& plan, const Steps& steps, bool fails = false);
  void AddCommands(Plan& plan, const Step& step);
  void AddRename(Plan& plan);

  void UseHotKey(const Done& done);
  void WriteAfterWatch(const Done& done);
  void RaceWithExpiry(const Done& done);
  void ReadAfterEnd(const Step& mortal, const Steps& later, int tries);
  void Transact(Plan plan, const Steps& steps, const Done& done);
  void SendPlain(const Step& step, const Done& done);
  void Send(const Plan& plan, const Done& done);
  CallFate FateOf(const std::string& reply);
  void Record(const Plan& plan, Duration invoked, const std::string& reply);
  ListStep ReadOf(const Step& step, const std::optional<std::string>& value) const;
  void Contend(const KeyWords& command);

  ClusterRun& run_;
  RedisPort& port_;
  ListWorkload& lists_;
  Random random_;
  // A hash is created with so many other fields. Scripts read a large one field by field.
  const int padding_;
  std::vector<KeyWords> hashes_;  // the names of each
  int contestants_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_REDIS_WORKLOAD_H_
