#include "server/core/watch/step_queue.h"

#include <deque>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::server {
namespace {

class StepQueueTest : public testing::Test, public Executor {
 protected:
  void Post(Task task) override { tasks_.push_back(std::move(task)); }
  TimerId PostAt(MonoTime, Task) override {
    ADD_FAILURE() << "the queue needs no timer";
    return 0;
  }
  void Cancel(TimerId) override {}

  void RunTasks() {
    for (; !tasks_.empty(); tasks_.pop_front()) tasks_.front()();
  }
  void PostStep(int number) {
    steps_->Post([this, number] { ran_.push_back(number); });
  }

  std::deque<Task> tasks_;
  std::optional<StepQueue> steps_{std::in_place, *this};
  std::vector<int> ran_;
};

TEST_F(StepQueueTest, RunsStepsLaterAndInOrderAndLetsOtherTasksIn) {
  std::vector<int> numbers(1000);
  std::iota(numbers.begin(), numbers.end(), 0);
  for (const int number : numbers) PostStep(number);
  EXPECT_THAT(ran_, testing::IsEmpty());
  EXPECT_EQ(tasks_.size(), 1);
  size_t ran_before_other_task = 0;
  Post([&] { ran_before_other_task = ran_.size(); });
  RunTasks();
  EXPECT_EQ(ran_, numbers);
  EXPECT_EQ(ran_before_other_task, 16);
}

TEST_F(StepQueueTest, AStepThatAStepPostsGoesToTheEnd) {
  steps_->Post([this] { PostStep(2); });
  PostStep(1);
  RunTasks();
  PostStep(3);
  RunTasks();
  EXPECT_THAT(ran_, testing::ElementsAre(1, 2, 3));
}

TEST_F(StepQueueTest, DropsItsStepsWhenItIsDestroyed) {
  PostStep(1);
  steps_.reset();
  RunTasks();
  EXPECT_THAT(ran_, testing::IsEmpty());
}

}  // namespace
}  // namespace flotilla::server
