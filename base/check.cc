#include "base/check.h"

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace flotilla {

namespace {

void WriteToStandardError(std::string_view message) {
  std::fprintf(stderr, "%.*s\n", static_cast<int>(message.size()), message.data());
  std::fflush(stderr);
}

std::atomic<CheckReporter> global_reporter = &WriteToStandardError;

}  // namespace

void SetCheckReporter(CheckReporter reporter) { global_reporter = reporter; }

namespace check_internal {

void Fail(const char* file, int line, std::string_view what) {
  global_reporter.load()(std::string(file) + ":" + std::to_string(line) +
                         ": CHECK failed: " + std::string(what));
  std::abort();
}

void Fail(const char* file, int line, const char* condition, std::string_view meaning) {
  Fail(file, line, std::string(condition).append(": ").append(meaning));
}

}  // namespace check_internal

}  // namespace flotilla
