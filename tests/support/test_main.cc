// Runs the tests without the caller's proxies, and without its settings for nodes and clients.
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace {

// The prefixes of the variables that configure the tests themselves.
constexpr std::string_view kTestSettings[] = {"FLOTILLA_FUZZ_",   "FLOTILLA_RAFT_SEED",
                                              "FLOTILLA_REWRITE", "FLOTILLA_SCENARIO_",
                                              "FLOTILLA_SIM_",    "FLOTILLA_UPDATE_"};

bool IsIgnored(std::string_view name) {
  if (name.ends_with("_proxy") || name.ends_with("_PROXY")) return true;
  const auto matches = [&](std::string_view prefix) { return name.starts_with(prefix); };
  return name.starts_with("FLOTILLA_") && std::ranges::none_of(kTestSettings, matches);
}

}  // namespace

int main(int argc, char** argv) {
  // Copied first, because unsetenv changes the list.
  std::vector<std::string> variables;
  for (char** entry = environ; *entry != nullptr; ++entry) variables.emplace_back(*entry);
  for (const std::string& variable : variables) {
    const std::string name = variable.substr(0, variable.find('='));
    if (IsIgnored(name)) ::unsetenv(name.c_str());
  }
  testing::InitGoogleTest(&argc, argv);
  return RUN_ALL_TESTS();
}
