#include "server/core/scripts/script_thread.h"

#include <chrono>
#include <string>

#include "base/clock.h"
#include "gtest/gtest.h"
#include "tests/server/inline_sequences.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::server::scripts {
namespace {

// Only work moves it.
struct WorkClock final : Clock {
  MonoTime Now() const override { return now; }
  WallTime WallNow() const override { return {}; }

  MonoTime now;
};

class ScriptThreadTest : public testing::Test {
 protected:
  static constexpr const Duration& kSlow = ScriptThread::kTimeSlice;

  ScriptThreadTest() {
    sequences_.before_work = [this] { events_ += '|'; };
  }
  ~ScriptThreadTest() override { executor_.Stop(); }

  // The events get the user's letter for the work, and a dot for its completion.
  void Add(char user, Duration takes = Duration::zero()) {
    thread_.Run(
        std::string(1, user),
        [this, user, takes] {
          events_ += user;
          work_clock_.now += takes;
        },
        [this] { events_ += '.'; });
  }
  std::string RunAll() {
    world_.RunFor(std::chrono::seconds(1));
    return events_;
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  WorkClock work_clock_;
  InlineSequences sequences_;
  ScriptThread thread_{&sequences_, executor_, work_clock_};
  std::string events_;  // a bar for each hand-over to the thread
};

TEST_F(ScriptThreadTest, ShortWorkOfAllUsersSharesOneHandOver) {
  for (const char user : {'a', 'b', 'a'}) Add(user);
  EXPECT_EQ(RunAll(), "|aab...");
}

TEST_F(ScriptThreadTest, SlowUsersTakeTurns) {
  for (const char user : {'a', 'a', 'a', 'b', 'b'}) Add(user, kSlow);
  EXPECT_EQ(RunAll(), "|a.|b.|a.|b.|a.");
}

TEST_F(ScriptThreadTest, AUserWaitsOnlyForTheRunningScriptOfAnother) {
  thread_.Run(
      "a", [this] { work_clock_.now += kSlow; },
      [this] {
        Add('b');
        Add('b');
      });
  Add('a', kSlow);
  Add('a', kSlow);
  EXPECT_EQ(RunAll(), "||bb..|a.|a.");
}

}  // namespace
}  // namespace flotilla::server::scripts
