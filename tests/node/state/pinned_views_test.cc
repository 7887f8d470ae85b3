#include "node/state/pinned_views.h"

#include <cstdint>
#include <memory>

#include "gtest/gtest.h"

namespace flotilla::node {
namespace {

TEST(PinnedViewsTest, AUserWithManyViewsLosesOnlyItsOwn) {
  PinnedViews views;
  for (uint64_t i = 1; i < 100; ++i) {
    const uint64_t number = i == 1 ? i : (uint64_t{1} << kv::kViewReaderShift) + i;
    const auto pinned_as = std::make_shared<kv::ViewToPin>(kv::ViewToPin{{number}});
    views.Pin(std::make_shared<PinnedView>(PinnedView{pinned_as}), MonoTime(Duration(i)));
  }
  EXPECT_NE(views.Find(1), nullptr);
}

TEST(PinnedViewsTest, AViewThatIsBeingReadOutlastsManyThatAreNot) {
  PinnedViews views;
  const auto pin = [&views](uint64_t number) {
    const auto pinned_as = std::make_shared<kv::ViewToPin>(kv::ViewToPin{{number}});
    views.Pin(std::make_shared<PinnedView>(PinnedView{pinned_as}), MonoTime(Duration(number)));
  };
  pin(1);
  EXPECT_TRUE(views.Touch(1, MonoTime(Duration(1))));
  for (uint64_t number = 2; number < 200; ++number) pin(number);
  EXPECT_EQ(views.size(), PinnedViews::kMaxViews);
  EXPECT_NE(views.Find(1), nullptr);
  EXPECT_NE(views.Find(199), nullptr);

  for (uint64_t number = 2; number < 200; ++number) views.Touch(number, MonoTime(Duration(200)));
  const auto shared = std::make_shared<kv::ViewToPin>(kv::ViewToPin{{201, 202}});
  views.Pin(std::make_shared<PinnedView>(PinnedView{shared}), MonoTime(Duration(201)));
  EXPECT_TRUE(views.Find(201) != nullptr && views.Find(202) != nullptr);
}

}  // namespace
}  // namespace flotilla::node
