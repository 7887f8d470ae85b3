// What a process says when it ends in an unusual way, and what others in it say.
#include "server/process/crash_handler.h"

#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string>
#include <thread>

#include "absl/base/config.h"
#include "base/check.h"
#include "base/posix/posix_clock.h"
#include "gtest/gtest.h"
#include <grpc/support/log.h>

namespace flotilla::server {
namespace {

// The logger of a process that is about to die.
JsonLogger& Speaker() {
  static PosixClock clock;
  static JsonLogger* logger = new JsonLogger(clock, NodeId(1), LogLevel::kInfo, STDERR_FILENO);
  InstallCrashHandler(*logger);
  return *logger;
}

TEST(CrashHandlerDeathTest, ABrokenRuleIsALineOfTheLogAndWordsForPeople) {
  const auto die = [] {
    Speaker().Info("before");
    FLOTILLA_CHECK_MSG(1 > 2, "it must not be");
  };
  EXPECT_EXIT(die(), testing::KilledBySignal(SIGABRT),
              R"("event":"before"[^$]*"event":"aborting","why":"[^"]*CHECK failed: 1 > 2: it must )"
              R"(not be"[^$]*flotillad: .*[^$]*  why: .*[^$]*  try: )");
}

TEST(CrashHandlerDeathTest, AnExceptionThatNobodyCatchesIsNamed) {
  const auto die = [] {
    Speaker();
    std::thread([] { (void)std::string("short").at(7); }).join();
  };
  EXPECT_EXIT(die(), testing::KilledBySignal(SIGABRT),
              R"("why":"uncaught exception: basic_string)");
}

TEST(CrashHandlerDeathTest, WhatWasSaidBeforeACrashComesOut) {
  const auto die = [](int signal) {
    JsonLogger& logger = Speaker();
    for (int i = 0; i < 1000; ++i) logger.Info("filling");
    logger.Info("the_last_one");
    std::raise(signal);
  };
#ifdef ABSL_HAVE_ADDRESS_SANITIZER
  // It takes SIGSEGV for itself, and exits.
  const auto signals = {SIGABRT, SIGQUIT};
#elif defined(ABSL_HAVE_THREAD_SANITIZER)
  // It gets SIGSEGV after our handler, and exits with its own code.
  EXPECT_EXIT(die(SIGSEGV), testing::ExitedWithCode(66), "the_last_one");
  const auto signals = {SIGABRT, SIGQUIT};
#else
  const auto signals = {SIGSEGV, SIGABRT, SIGQUIT};
#endif
  for (const int signal : signals) {
    EXPECT_EXIT(die(signal), testing::KilledBySignal(signal), "the_last_one");
  }
}

TEST(CrashHandlerDeathTest, LinesOfGrpcAreLinesOfTheLog) {
  const auto speak = [] {
    JsonLogger& logger = Speaker();
    gpr_set_log_verbosity(GPR_LOG_SEVERITY_ERROR);  // as the library does when it starts
    gpr_log("/src/core/some_file.cc", 42, GPR_LOG_SEVERITY_ERROR, "no \"%s\"", "luck");
    logger.Flush();
    std::_Exit(0);
  };
  EXPECT_EXIT(speak(), testing::ExitedWithCode(0),
              R"("level":"error","node":1,"event":"grpc","at":"some_file.cc:42","message":"no )");
}

}  // namespace
}  // namespace flotilla::server
