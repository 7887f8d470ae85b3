// What watches, mirrors, leases, locks and elections promise, on the fake and on a real cluster.
#ifndef FLOTILLA_TESTS_CLIENT_CONTRACT_COORDINATION_CONTRACT_H_
#define FLOTILLA_TESTS_CLIENT_CONTRACT_COORDINATION_CONTRACT_H_

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "flotilla/kv_client.h"
#include "tests/client/contract/kv_client_contract.h"
#include <gtest/gtest.h>

namespace flotilla::client {

// Only a failing test waits this long.
inline constexpr std::chrono::seconds kLongWait{30};

// Fails the test on an error or after kLongWait, and then returns an empty batch that is not
// synced.
WatchBatch NextBatch(Watcher& watcher);
// Reads until there are `count` events, as "put k=v", "delete k" or "expire k".
std::vector<std::string> NextEvents(Watcher& watcher, size_t count);
std::string Describe(const WatchEvent& event);

class CoordinationContract : public ::testing::TestWithParam<NamedWay> {
 protected:
  CoordinationContract() : way_(GetParam().make()) {}

  KvClient& kv() { return way_->kv(); }
  void MoveFakeClock(std::chrono::milliseconds time) { way_->MoveFakeClock(time); }
  void CloseClient() { way_.reset(); }

  // Returns a watch that has had its first batch.
  template <typename Keys>
  Watcher Established(Keys keys) {
    Watcher watcher = kv().Watch(std::move(keys));
    EXPECT_TRUE(NextBatch(watcher).synced);
    return watcher;
  }

 private:
  std::unique_ptr<Way> way_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_TESTS_CLIENT_CONTRACT_COORDINATION_CONTRACT_H_
