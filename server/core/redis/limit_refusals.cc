#include "server/core/redis/limit_refusals.h"

#include <chrono>
#include <string>
#include <utility>

namespace flotilla::server::redis {

namespace {

// The name of a limit, and a part of its errors. The first match counts.
constexpr std::pair<std::string_view, std::string_view> kLimitErrors[] = {
    {"max-key-size", "a key, in bytes,"},
    {"max-value-size", "a value, in bytes,"},
    {"max-value-size", "(max-value-size)"},
    {"max-command-size", "(max-command-size)"},
    {"max-command-size", "a command, in bytes,"},
    {"max-command-size", "the messages exceed"},
    {"max-command-size", "exceeds the cluster's limits"},
    {"transaction-size", "the transaction exceeds"},
    {"transaction-size", "a transaction, in "},
    {"transaction-size", "an atomic command, in "},
    {"transaction-size", "a call, in watched keys,"},
    {"transaction-size", "handles too much data"},
    {"transaction-size", "; nothing was written; "},
    {"reply-size", " 10 MiB"},
    {"reply-size", "pop fewer at a time"},
    {"collection-size", " 32 MiB"},
    {"collection-size", "remove fewer at a time"},
    {"script", "the script exceeded"},
    {"script", "exceed the limit on instructions"},
    {"request.max-input-size", "request.max-input-size"},
    {"request.max-answer-size", "request.max-answer-size"},
};

// An error may quote its command, which can be long.
constexpr size_t kErrorBytes = 300;

}  // namespace

LimitRefusals::LimitRefusals(const Clock& clock, Logger& logger, MetricsRegistry& metrics)
    : clock_(clock), logger_(logger) {
  for (const auto& [name, text] : kLimitErrors) {
    if (limits_.contains(name)) continue;
    limits_[name].refusals = &metrics.AddCounter("flotilla_redis_limit_refusals_total",
                                                 "Redis commands that a size limit has refused.",
                                                 {{"limit", std::string(name)}});
  }
}

void LimitRefusals::NoteError(std::string_view error, const AuthContext& caller) {
  error = error.substr(0, kErrorBytes);
  for (const auto& [name, text] : kLimitErrors) {
    if (error.find(text) == std::string_view::npos) continue;
    Limit& limit = limits_.at(name);
    limit.refusals->Add();
    if (clock_.Now() < limit.next_log_line) return;
    limit.next_log_line = clock_.Now() + std::chrono::seconds(1);
    return logger_.Warning("redis_limit_exceeded", {{"limit", name},
                                                    {"client", caller.credentials().address},
                                                    {"user", caller.user()},
                                                    {"error", error}});
  }
}

}  // namespace flotilla::server::redis
