#include <cstdlib>

#include <gtest/gtest.h>

namespace {

TEST(TestMain, KeepsOnlyTheSettingsOfTests) {
  const bool is_isolated = std::getenv("FLOTILLA_USER") == nullptr &&
                           std::getenv("http_proxy") == nullptr &&
                           std::getenv("FLOTILLA_SIM_SEEDS") != nullptr;
  for (const char* name : {"FLOTILLA_USER", "http_proxy", "FLOTILLA_SIM_SEEDS"}) {
    ::setenv(name, "1", 1);
  }
  // In this style the child starts again from main, now with those variables.
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(std::_Exit(is_isolated ? 0 : 1), testing::ExitedWithCode(0), "");
}

}  // namespace
