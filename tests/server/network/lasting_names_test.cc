#include "server/network/peer/lasting_names.h"

#include <map>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/simulation/machine/sim_disk.h"

namespace flotilla::server {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// Tells what the test says.
class FakeNames final : public NameResolver {
 public:
  HostAddresses Find(const std::string& host) override { return answers[host]; }
  void ReportUnreachable(const std::string&, const std::string& address) override {
    unreachable.push_back(address);
  }
  std::vector<UnresolvedName> Unresolved() override { return {}; }

  void FailAll() {
    for (auto& [name, answer] : answers) answer = {.addresses = {}, .complaint = "no name server"};
  }

  std::map<std::string, HostAddresses> answers;
  std::vector<std::string> unreachable;
};

class LastingNamesTest : public testing::Test {
 protected:
  // As the next process would see it.
  std::vector<std::string> FindAnew(const std::string& host) {
    pool_.Settle();
    LastingNames names(names_, disk_, pool_, kPath);
    names.Load();
    return names.Find(host).addresses;
  }

  static constexpr char kPath[] = "ADDRESSES";

  FakeNames names_;
  simulation::SimDisk disk_{1};
  DeferredBackgroundPool pool_;
};

TEST_F(LastingNamesTest, WhatNobodyCanTellIsWhereItWas) {
  names_.answers = {{"a", {.addresses = {"10.0.0.1", "::1"}}}, {"b", {.addresses = {"10.0.0.2"}}}};
  {
    LastingNames names(names_, disk_, pool_, kPath);
    names.Load();
    EXPECT_THAT(names.Find("a").addresses, ElementsAre("10.0.0.1", "::1"));
    names.Find("b");
    names_.answers["a"].addresses = {"10.0.0.3"};
    names.Find("a");
  }
  names_.FailAll();
  EXPECT_THAT(FindAnew("a"), ElementsAre("10.0.0.3"));
  EXPECT_THAT(FindAnew("b"), ElementsAre("10.0.0.2"));
  EXPECT_THAT(FindAnew("c"), IsEmpty());
}

TEST_F(LastingNamesTest, AnAnswerThatMayStillComeIsWaitedFor) {
  names_.answers["a"] = {.addresses = {"10.0.0.1"}};
  LastingNames(names_, disk_, pool_, kPath).Find("a");
  names_.answers["a"] = {.addresses = {}, .complaint = "", .pending = true};
  EXPECT_THAT(FindAnew("a"), IsEmpty());
  names_.answers["a"].complaint = "no name server has answered yet";
  EXPECT_THAT(FindAnew("a"), ElementsAre("10.0.0.1"));
}

TEST_F(LastingNamesTest, TheOtherAddressesAreTriedWhereOneIsSilent) {
  names_.answers["a"] = {.addresses = {"10.0.0.1", "10.0.0.2"}};
  LastingNames names(names_, disk_, pool_, kPath);
  names.Find("a");
  names_.FailAll();
  names.ReportUnreachable("a", "10.0.0.1");
  EXPECT_THAT(names.Find("a").addresses, ElementsAre("10.0.0.2", "10.0.0.1"));
  EXPECT_THAT(names_.unreachable, ElementsAre("10.0.0.1"));
}

TEST_F(LastingNamesTest, AFileThatIsSpoiltCostsOnlyWhatIsSpoilt) {
  ASSERT_TRUE(ReplaceFileDurably(disk_, kPath, "a\n\n  \nb 10.0.0.2\nc 10.0").ok());
  names_.answers = {{"a", {}}, {"b", {}}};
  names_.FailAll();
  EXPECT_THAT(FindAnew("a"), IsEmpty());
  EXPECT_THAT(FindAnew("b"), ElementsAre("10.0.0.2"));
}

TEST_F(LastingNamesTest, NumbersAreNotWrittenDown) {
  names_.answers["10.0.0.1"] = {.addresses = {"10.0.0.1"}};
  LastingNames(names_, disk_, pool_, kPath).Find("10.0.0.1");
  pool_.Settle();
  EXPECT_FALSE(disk_.Exists(kPath).value());
}

}  // namespace
}  // namespace flotilla::server
