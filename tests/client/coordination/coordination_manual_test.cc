// The examples of docs/coordination.md, on the fake client.
#include <chrono>
#include <map>
#include <string>

#include "flotilla/testing/fake_kv_client.h"
#include <gtest/gtest.h>

namespace flotilla {
namespace {

using namespace std::chrono_literals;

Status ListConfiguration(KvClient& client, std::map<std::string, std::string>& rows) {
  for (auto& batch : client.Watch(KeyRange::Prefix("config/"), {.initial_state = true})) {
    if (!batch.ok()) return batch.status();
    if (batch->reset) rows.clear();
    for (const auto& [type, entry] : batch->events) {
      if (type == WatchEvent::Type::kPut) rows[entry.key] = entry.value;
      if (type != WatchEvent::Type::kPut) rows.erase(entry.key);
    }
    if (batch->synced && rows.contains("config/ready")) break;
  }
  return {};
}

TEST(CoordinationManual, AWatchReplacesOldRows) {
  testing::FakeKvClient client;
  ASSERT_TRUE(client.Put("config/ready", "yes").ok());
  std::map<std::string, std::string> rows = {{"config/old", "1"}};
  ASSERT_TRUE(ListConfiguration(client, rows).ok());
  EXPECT_EQ(rows, (decltype(rows){{"config/ready", "yes"}}));
}

StatusOr<GetResult> ReadFlag(KvClient& client) {
  auto flags = client.OpenMirror(KeyRange::Prefix("flags/"), {.max_lag = 5s});
  if (!flags.ok()) return flags.status();
  auto dark_mode = flags->Get("flags/dark-mode");
  return dark_mode;
}

TEST(CoordinationManual, AMirrorHasTheExistingKeys) {
  testing::FakeKvClient client;
  ASSERT_TRUE(client.Put("flags/dark-mode", "on").ok());
  EXPECT_EQ(ReadFlag(client)->value, "on");
}

Status RegisterBriefly(KvClient& client) {
  auto lease = client.GrantLease("services/a", {.ttl = 10s});
  if (!lease.ok()) return lease.status();
  auto put = lease->Put("services/a", "10.0.0.7:80");
  return put.status();
}

TEST(CoordinationManual, AKeyEndsWithTheHandleOfItsLease) {
  testing::FakeKvClient client;
  ASSERT_TRUE(RegisterBriefly(client).ok());
  EXPECT_TRUE(IsNotFound(client.Get("services/a").status()));
}

Status WriteReport(KvClient& client, const std::string& text) {
  auto lock = client.Lock("{report}/lock", {.ttl = 10s});
  if (!lock.ok()) return lock.status();
  auto txn = client.Txn(Transaction().If(lock->Fence()).Then(Mutation::Put("{report}/text", text)));
  if (!txn.ok()) return txn.status();
  if (!txn->conditions_held) return Status(StatusCode::kAborted, "the lock was lost");
  return {};
}

TEST(CoordinationManual, TheHolderPassesItsFence) {
  testing::FakeKvClient client;
  ASSERT_TRUE(WriteReport(client, "done").ok());
  EXPECT_EQ(client.Get("{report}/text")->value, "done");
}

Status LeadBriefly(KvClient& client) {
  auto leader = client.Campaign("scheduler", "host-a");
  if (!leader.ok()) return leader.status();
  Status published = leader->Proclaim("host-a:8080");  // a new value under the same token
  Status resigned = leader->Resign();
  return published.ok() ? resigned : published;
}

TEST(CoordinationManual, ALeaderResigns) {
  testing::FakeKvClient client;
  ASSERT_TRUE(LeadBriefly(client).ok());
  EXPECT_FALSE(client.Observe("scheduler").Next()->elected);
}

}  // namespace
}  // namespace flotilla
