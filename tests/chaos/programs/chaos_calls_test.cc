#include "chaos/programs/chaos_calls.h"

#include <string>

#include "flotilla/testing/fake_kv_client.h"
#include <gtest/gtest.h>

namespace flotilla::chaos {
namespace {

using CallJson = Json;

Status Failure(Outcome outcome) {
  return Status({.code = StatusCode::kUnavailable,
                 .message = "gone",
                 .reason = "NO_LEADER",
                 .outcome = outcome});
}

class ChaosCallsTest : public ::testing::Test {
 protected:
  CallJson Ask(const char* question) { return calls_.Perform(CallJson::parse(question)).get(); }
  // Of an answer that must be ok.
  CallJson Value(const char* question) {
    const CallJson answer = Ask(question);
    EXPECT_EQ(answer.at("type"), "ok") << question << " -> " << answer;
    return answer.value("value", CallJson());
  }

  flotilla::testing::FakeKvClient client_;
  ChaosCalls calls_{client_, std::chrono::seconds(1)};
};

TEST_F(ChaosCallsTest, AnAbsentKeyIsReadAsNull) {
  EXPECT_EQ(Ask(R"({"f":"read","key":"k","value":null})"),
            CallJson::parse(R"({"type":"ok","value":null})"));
}

TEST_F(ChaosCallsTest, AWriteEchoesItsValueAndTellsTheVersion) {
  const CallJson written = Ask(R"({"f":"write","key":"k","value":"v"})");
  EXPECT_EQ(written.at("value"), "v");
  EXPECT_EQ(Ask(R"({"f":"read","key":"k"})"), written);
  EXPECT_EQ(Value(R"({"f":"delete","key":"k","value":null})"), CallJson());
  EXPECT_EQ(Value(R"({"f":"read","key":"k"})"), CallJson());
}

TEST_F(ChaosCallsTest, ListTransactionsReadTheirOwnAppends) {
  EXPECT_EQ(Value(R"({"f":"batch-lists","value":[["append","x","1"],["read","y",null]]})"),
            CallJson::parse(R"([["append","x","1"],["read","y",[]]])"));
  EXPECT_EQ(Value(R"({"f":"transact-lists","value":[["append","x","2"],["read","x",null]]})"),
            CallJson::parse(R"([["append","x","2"],["read","x",["1","2"]]])"));
  EXPECT_EQ(Value(R"({"f":"snapshot-get","value":["x","y"]})"),
            CallJson::parse(R"({"x":"1,2,","y":null})"));
}

TEST_F(ChaosCallsTest, TransfersAcrossSlotsLeaveReceiptsAndNeverOverdraw) {
  Value(R"({"f":"open-accounts","value":{"a":10,"b":10}})");
  Value(R"({"f":"txn-transfer","value":["a","b",3,"r1"]})");
  Value(R"({"f":"open-accounts","value":{"a":10,"b":10}})");
  Value(R"({"f":"transact-transfer","value":["a","b",4,"r2"]})");
  EXPECT_EQ(Ask(R"({"f":"transact-transfer","value":["a","b",4,"r3"]})").at("error"),
            "INSUFFICIENT");
  EXPECT_EQ(Value(R"({"f":"snapshot-scan","value":{"from":"a","to":"z"}})"),
            CallJson::parse(R"({"a":"3","b":"17","r1":"1","r2":"1"})"));
}

TEST_F(ChaosCallsTest, AnInsertStopsAtTheLimit) {
  Value(R"({"f":"transact-insert","key":"b","value":{"from":"a","to":"z","limit":1}})");
  const CallJson rows = CallJson::parse(R"({"b":"0"})");
  EXPECT_EQ(Value(R"({"f":"transact-insert","key":"c","value":{"from":"a","to":"z","limit":1}})"),
            rows);
  EXPECT_EQ(Value(R"({"f":"snapshot-scan","value":{"from":"a","to":"z"}})"), rows);
}

TEST_F(ChaosCallsTest, AWatcherResumesFromItsCursor) {
  CallJson poll = CallJson::parse(R"({"f":"watch","value":{"watcher":"w","wait_ms":60000,
      "open":{"from":"a","to":"b","initial_state":true,"progress_ms":60000,"cursor":null}}})");
  const CallJson put = Ask(R"({"f":"write","key":"a","value":"v"})").at("version");
  const CallJson listed = calls_.Perform(poll).get().at("value");
  EXPECT_EQ(listed.at("responses").at(0).at("reset"), true);
  EXPECT_EQ(listed.at("responses").at(0).at("events").at(0),
            CallJson::array({"PUT", "a", "v", put}));

  const CallJson deletion = Ask(R"({"f":"delete","key":"a"})").at("version");
  poll["value"]["open"]["cursor"] = listed.at("cursor");
  const CallJson resumed = calls_.Perform(poll).get().at("value").at("responses");
  EXPECT_EQ(resumed.at(0).at("reset"), false);
  EXPECT_EQ(resumed.at(0).at("events").at(0), CallJson::array({"DELETE", "a", nullptr, deletion}));

  poll["value"]["open"]["cursor"] = "xyz";
  EXPECT_EQ(calls_.Perform(poll).get().at("error"),
            R"(INVALID_QUESTION expected hexadecimal digits, but got "xyz")");
}

TEST_F(ChaosCallsTest, AnAbandonedLockPassesToTheNextHolderAndFencesTheFormerOne) {
  const auto ask = [&](const char* f, const char* holder, const CallJson& token = {}) {
    const CallJson value = {{"holder", holder}, {"ttl_ms", 1000},   {"wait_ms", 0},
                            {"token", token},   {"key", "{j}data"}, {"value", "v"}};
    return calls_.Perform({{"f", f}, {"key", "{j}lock"}, {"value", value}}).get();
  };
  const CallJson token = ask("acquire", "a").at("value");
  EXPECT_EQ(ask("is-held", "a").at("value"), true);
  EXPECT_GT(ask("fenced-write", "a", token).at("version"), token);
  EXPECT_EQ(ask("abandon", "a").at("type"), "ok");
  EXPECT_EQ(ask("acquire", "b").at("value"), CallJson());

  client_.AdvanceTime(std::chrono::seconds(2));
  EXPECT_GT(ask("acquire", "c").at("value"), token);
  EXPECT_EQ(ask("fenced-write", "a", token).at("error"), "MISMATCH");
  EXPECT_EQ(ask("release", "c").at("type"), "ok");
  EXPECT_EQ(Value(R"({"f":"read-settled","key":"{j}lock","value":5000})"), CallJson());
}

TEST_F(ChaosCallsTest, AStaleReadSaysHowOldItIs) {
  EXPECT_TRUE(Ask(R"({"f":"read","key":"k","read":"stale"})").contains("staleness_ms"));
  EXPECT_TRUE(Ask(R"({"f":"read-list","key":"k","read":"stale"})").contains("staleness_ms"));
  EXPECT_TRUE(Ask(R"({"f":"scan","value":{"from":"","to":"","limit":null},"read":"stale"})")
                  .contains("staleness_ms"));
  EXPECT_FALSE(Ask(R"({"f":"read","key":"k"})").contains("staleness_ms"));
}

TEST_F(ChaosCallsTest, ACasThatFindsAnotherValueFailsWithItsVersion) {
  const CallJson made = Ask(R"({"f":"cas","key":"k","value":[null,"a"]})");
  EXPECT_EQ(made.at("value"), CallJson::parse(R"([null,"a"])"));
  const CallJson mismatch = Ask(R"({"f":"cas","key":"k","value":["b","c"]})");
  EXPECT_EQ(mismatch.at("type"), "fail");
  EXPECT_EQ(mismatch.at("error"), "MISMATCH");
  EXPECT_EQ(mismatch.at("version"), made.at("version"));
  EXPECT_EQ(Value(R"({"f":"cas","key":"k","value":["a","c"]})"), CallJson::parse(R"(["a","c"])"));
}

TEST_F(ChaosCallsTest, IncrementsTellTheSum) {
  EXPECT_EQ(Value(R"({"f":"increment","key":"n","value":2})"), 2);
  EXPECT_EQ(Value(R"({"f":"increment","key":"n","value":-5})"), -3);
}

TEST_F(ChaosCallsTest, ListsAreTextWithACommaBehindEachElement) {
  EXPECT_EQ(Value(R"({"f":"read-list","key":"l"})"), CallJson::array());
  EXPECT_EQ(Value(R"({"f":"append","key":"l","value":"1"})"), "1");
  EXPECT_EQ(Value(R"({"f":"append","key":"l","value":"2"})"), "2");
  EXPECT_EQ(Value(R"({"f":"read-list","key":"l"})"), CallJson::parse(R"(["1","2"])"));
  EXPECT_EQ(client_.Get("l")->value, "1,2,");
}

TEST_F(ChaosCallsTest, ABatchIsReadBackAtOnce) {
  const char* batch =
      R"({"f":"batch","key":"t","value":[["write","{t}a","1"],["increment","{t}b",2],
                                         ["delete","{t}c",null]]})";
  EXPECT_EQ(Value(batch).size(), 3u);
  EXPECT_EQ(Value(R"({"f":"read-many","key":"t","value":["{t}a","{t}b","{t}c"]})"),
            CallJson::parse(R"({"{t}a":"1","{t}b":"2","{t}c":null})"));
}

TEST_F(ChaosCallsTest, CallsOnSeveralKeysTellAllVersions) {
  const char* batch = R"({"f":"batch","value":[["write","{t}/a","5"],["delete","{t}/b",null]]})";
  const CallJson first = Ask(batch).at("versions");
  EXPECT_EQ(first.size(), 2u);
  EXPECT_EQ(first.at(1), CallJson());
  EXPECT_EQ(Ask(R"({"f":"read-many","value":["{t}/a","{t}/b"]})").at("versions"), first);
  const CallJson moved = Ask(R"({"f":"transfer","key":"t","value":["a","b",1]})").at("versions");
  EXPECT_NE(moved.at(0), first.at(0));
  EXPECT_EQ(Ask(R"({"f":"read-accounts","key":"t","value":["a","b"]})").at("versions"), moved);
}

TEST_F(ChaosCallsTest, ATransferMovesMoneyThatIsThere) {
  client_.Put("{t}/a", "10").value();
  EXPECT_EQ(Value(R"({"f":"transfer","key":"t","value":["a","b",4]})"),
            CallJson::parse(R"(["a","b",4])"));
  EXPECT_EQ(Value(R"({"f":"read-accounts","key":"t","value":["a","b","c"]})"),
            CallJson::parse(R"({"a":6,"b":4,"c":null})"));
  EXPECT_EQ(Value(R"({"f":"read-accounts","key":"t","value":{"a":null}})"),
            CallJson::parse(R"({"a":6})"));
  EXPECT_EQ(Ask(R"({"f":"transfer","key":"t","value":["a","b",7]})").at("error"), "INSUFFICIENT");
}

TEST_F(ChaosCallsTest, ReadAllTellsTheElementsOfOneTag) {
  Value(R"({"f":"add","key":"{t}/1","value":"1"})");
  Value(R"({"f":"add","key":"{t}/2","value":2})");
  Value(R"({"f":"add","key":"{u}/3","value":"3"})");
  EXPECT_EQ(Value(R"({"f":"read-all","key":"t"})"), CallJson::parse(R"(["1","2"])"));
}

TEST_F(ChaosCallsTest, AScanTellsRowsUpToItsLimit) {
  for (const char* key : {"a", "b", "c", "d"}) client_.Put(key, "x").value();
  EXPECT_EQ(Value(R"({"f":"scan","value":{"from":"b","to":"d","limit":null}})"),
            CallJson::parse(R"([["b","x"],["c","x"]])"));
  EXPECT_EQ(Value(R"({"f":"scan","value":{"from":"a","to":"","limit":1}})"),
            CallJson::parse(R"([["a","x"]])"));
}

TEST_F(ChaosCallsTest, AScanOfManyPagesTellsAllOfThem) {
  for (int i = 0; i < 2500; ++i) client_.Put("{t}/" + std::to_string(10'000 + i), "").value();
  EXPECT_EQ(Value(R"({"f":"read-all","key":"t"})").size(), 2500u);
  EXPECT_EQ(Value(R"({"f":"scan","value":{"from":"","to":"","limit":1500}})").size(), 1500u);
}

TEST_F(ChaosCallsTest, WhatMayHaveHappenedIsUnknown) {
  client_.FailNext(Failure(Outcome::kNotApplied));
  EXPECT_EQ(Ask(R"({"f":"write","key":"k","value":"v"})"),
            CallJson::parse(R"({"type":"fail","error":"UNAVAILABLE NO_LEADER"})"));
  client_.FailNext(Failure(Outcome::kUnknown));
  EXPECT_EQ(Ask(R"({"f":"write","key":"k","value":"v"})").at("type"), "info");
  client_.FailNext(Failure(Outcome::kNotApplied));
  EXPECT_EQ(Ask(R"({"f":"read","key":"k"})").at("type"), "fail");
}

TEST_F(ChaosCallsTest, WhatIsNoQuestionFailsAndDoesNothing) {
  for (const char* question :
       {"5", "{}", R"({"f":"dance","key":"k"})", R"({"f":"write","value":"v"})",
        R"({"f":"write","key":"k","value":{}})", R"({"f":"cas","key":"k","value":["a"]})",
        R"({"f":"batch","key":"k","value":[["read","k",null]]})",
        R"({"f":"transfer","key":"t","value":["a","a",1]})", R"({"f":"scan","value":7})",
        R"({"f":"read","key":"k","read":"soon"})"}) {
    const CallJson answer = Ask(question);
    EXPECT_EQ(answer.at("type"), "fail") << question;
    EXPECT_EQ(answer.at("error").get<std::string>().rfind("INVALID_QUESTION ", 0), 0u) << answer;
  }
  EXPECT_EQ(client_.Count(KeyRange::All()).value(), 0u);
}

}  // namespace
}  // namespace flotilla::chaos
