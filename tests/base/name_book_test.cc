#include "base/net/name_book.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace flotilla {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::IsEmpty;
using Family = NameLookup::Family;

class ManualClock : public Clock {
 public:
  MonoTime Now() const override { return now; }
  WallTime WallNow() const override { return WallTime(); }

  MonoTime now{seconds(100)};
};

// Notes what is asked; the test answers.
class FakeLookup : public NameLookup {
 public:
  bool Begin(const std::string& name, Family family) override {
    if (!takes) return false;
    asked.push_back(name + (family == Family::kIPv4 ? " ipv4" : ""));
    return true;
  }

  std::vector<std::string> asked;
  bool takes = true;
};

class NameBookTest : public testing::Test {
 protected:
  std::vector<std::string> Addresses(const std::string& name = "a") {
    return book_.Find(name).addresses;
  }
  std::string Complaint(const std::string& name = "a") { return book_.Find(name).complaint; }
  void Answer(NameBook::Addresses addresses, Family family = Family::kAny) {
    book_.OnAnswer("a", family, std::move(addresses));
  }
  void Fail(const char* why, Family family = Family::kAny) {
    book_.OnAnswer("a", family, absl::UnavailableError(why));
  }
  std::vector<std::string> TakeAsked() { return std::exchange(lookup_.asked, {}); }

  ManualClock clock_;
  FakeLookup lookup_;
  NameBook book_{clock_, lookup_};
};

TEST_F(NameBookTest, AsksOnceHoweverManyWantToKnow) {
  for (int i = 0; i < 5; ++i) EXPECT_THAT(Addresses(), IsEmpty());
  EXPECT_THAT(TakeAsked(), ElementsAre("a"));
  Answer({"10.0.0.1", "10.0.0.2"});
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.1", "10.0.0.2"));
  EXPECT_THAT(TakeAsked(), IsEmpty());
}

TEST_F(NameBookTest, TakesAnAnswerHoweverLateItComes) {
  Addresses();
  clock_.now += seconds(60);
  Addresses();
  Answer({"10.0.0.1"});
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.1"));
}

TEST_F(NameBookTest, UsesTheOldAddressesWhileItAsksForNewOnes) {
  Addresses();
  Answer({"10.0.0.1"});
  clock_.now += NameBook::kFresh;
  TakeAsked();
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.1"));
  EXPECT_THAT(TakeAsked(), ElementsAre("a"));
  Fail("no server");
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.1"));
  EXPECT_EQ(Complaint(), "no server");
  clock_.now += NameBook::kPauseMost;
  Addresses();
  Answer({"10.0.0.9"});
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.9"));
  EXPECT_EQ(Complaint(), "");
}

TEST_F(NameBookTest, AsksForIPv4AloneWhenTheCommonAnswerTakesLong) {
  Addresses();
  clock_.now += NameBook::kIPv4Alone;
  Addresses();
  Addresses();
  EXPECT_THAT(TakeAsked(), ElementsAre("a", "a ipv4"));
  Answer({"10.0.0.1"}, Family::kIPv4);
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.1"));
  // The server that ignores questions for IPv6 ends like this, and all is well.
  clock_.now += seconds(10);
  Fail("no server");
  EXPECT_EQ(Complaint(), "");
}

TEST_F(NameBookTest, FindsAMovedHostThoughTheCommonAnswerHangs) {
  Addresses();
  clock_.now += NameBook::kIPv4Alone;
  Addresses();
  Answer({"10.0.0.1"}, Family::kIPv4);
  clock_.now += NameBook::kMoved;
  TakeAsked();
  book_.ReportUnreachable("a", "10.0.0.1");
  Addresses();
  EXPECT_THAT(TakeAsked(), ElementsAre("a ipv4"));
  Answer({"10.0.0.2"}, Family::kIPv4);
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.2"));
}

TEST_F(NameBookTest, AnAnswerForIPv4AloneKeepsTheOthersBehind) {
  Addresses();
  Answer({"fd00::1", "10.0.0.1"});
  clock_.now += NameBook::kFresh;
  Addresses();
  clock_.now += NameBook::kIPv4Alone;
  Addresses();
  Answer({"10.0.0.2"}, Family::kIPv4);
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.2", "fd00::1"));
}

TEST_F(NameBookTest, AHostWithoutIPv4IsNotComplainedOfWhileItMayHaveAnother) {
  Addresses();
  clock_.now += NameBook::kIPv4Alone;
  Addresses();
  Fail("no address", Family::kIPv4);
  EXPECT_EQ(Complaint(), "");
  Answer({"fd00::1"});
  EXPECT_THAT(Addresses(), ElementsAre("fd00::1"));
}

TEST_F(NameBookTest, AsksForAMovedHostAtOnceButNotAllTheTime) {
  Addresses();
  Answer({"10.0.0.1"});
  TakeAsked();
  book_.ReportUnreachable("a", "10.0.0.1");
  Addresses();
  EXPECT_THAT(TakeAsked(), IsEmpty());
  clock_.now += NameBook::kMoved;
  Addresses();
  EXPECT_THAT(TakeAsked(), ElementsAre("a"));
}

TEST_F(NameBookTest, PutsAnAddressWhereNobodyAnswersBehindTheOthers) {
  Addresses();
  Answer({"10.0.0.1", "10.0.0.2", "10.0.0.3"});
  book_.ReportUnreachable("a", "10.0.0.1");
  book_.ReportUnreachable("a", "10.0.0.1");
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.2", "10.0.0.3", "10.0.0.1"));
  // Name servers shuffle what they answer.
  clock_.now += NameBook::kMoved;
  Addresses();
  Answer({"10.0.0.1", "10.0.0.3", "10.0.0.2"});
  EXPECT_THAT(Addresses(), ElementsAre("10.0.0.2", "10.0.0.3", "10.0.0.1"));
}

TEST_F(NameBookTest, SaysWhichNamesDoNotResolveForAsLongAsSomebodyAsks) {
  Addresses("b");
  Addresses("a");
  EXPECT_THAT(book_.Unresolved(), IsEmpty());
  Fail("no such name");
  clock_.now += NameBook::kSlow;
  const std::vector<UnresolvedName> unresolved = book_.Unresolved();
  ASSERT_EQ(unresolved.size(), 2u);
  EXPECT_EQ(unresolved[0].name + ": " + unresolved[0].why, "a: no such name");
  EXPECT_EQ(unresolved[1].name + ": " + unresolved[1].why, "b: no name server has answered yet");
  clock_.now += NameBook::kForgotten;
  EXPECT_THAT(book_.Unresolved(), IsEmpty());
}

TEST_F(NameBookTest, SaysThatNoMoreCanBeLookedUpAndTriesAgain) {
  lookup_.takes = false;
  EXPECT_EQ(Complaint(), "too many names are being looked up");
  lookup_.takes = true;
  clock_.now += NameBook::kPauseLeast;
  Addresses();
  EXPECT_THAT(TakeAsked(), ElementsAre("a"));
}

TEST_F(NameBookTest, ForgetsTheNameThatWasUnusedForLongestWhenItIsFull) {
  Addresses();
  Answer({"10.0.0.1"});
  for (size_t i = 0; i < NameBook::kNamesMax; ++i) {
    clock_.now += milliseconds(1);
    Addresses("n" + std::to_string(i));
  }
  // All others are being looked up.
  EXPECT_EQ(Complaint("one more"), "too many names are being looked up");
  EXPECT_EQ(Complaint("a"), "too many names are being looked up");
}

}  // namespace
}  // namespace flotilla
