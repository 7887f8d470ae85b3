// KvClient::Transact and TransactAsync. They sleep between attempts, which the client's core must
// not.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "client/calls/timeouts.h"
#include "client/shell/handles/forks.h"
#include "client/shell/handles/transact_workers.h"
#include "client/shell/transact/attempt_queue.h"
#include "client/shell/transact/tx_attempt.h"
#include "flotilla/kv_client.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

using TransactClock = internal::AttemptQueue::Clock;

// Pauses separate the callers of different clients, which share no queue. A pause is random, up to
// a multiple of the time that the attempt took. That time grows with the queues at the locks, so
// the pauses follow the load. The multiple rises to thin out the crowd, and then falls: with
// exponential backoff, the callers that have lost most often would try least often.
TransactClock::duration LongestPause(uint32_t conflicts, TransactClock::duration attempt) {
  constexpr std::array kMultiples = {0, 4, 16, 32, 32, 16, 16, 8, 8, 4};
  const int multiple = kMultiples[std::min<size_t>(conflicts, kMultiples.size()) - 1];
  return multiple * std::clamp<TransactClock::duration>(attempt, std::chrono::microseconds(100),
                                                        std::chrono::milliseconds(100));
}

// Returns nullopt after a conflict. The attempt gives way to the calls in `queue`, unless it is
// null.
std::optional<Status> RunAttempt(internal::TxAttempt& attempt, const KvClient::TxFunction& function,
                                 internal::AttemptQueue* queue) {
  Status result;
  try {
    result = function(attempt.tx());
  } catch (...) {
    std::optional<Status> end = attempt.Abandon(Status());
    if (!end.has_value() || !end->ok()) return end;
    // The exception is the caller's own.
    std::rethrow_exception(std::current_exception());
  }
  if (!result.ok()) return attempt.Abandon(std::move(result));
  if (queue != nullptr && attempt.ReadsAndWrites() && queue->HasRivalOf(attempt.Keys())) {
    return std::nullopt;
  }
  return attempt.Commit();
}

Status CheckTransact(const KvClient::TxFunction& function, const TransactOptions& options) {
  if (function != nullptr && options.timeout.count() > 0) return Status();
  return Status(StatusCode::kInvalidArgument, "Transact needs a function and a positive timeout",
                reason::kInvalidRequest);
}

// A Future cannot carry an exception.
KvClient::TxFunction WithExceptionsAsErrors(KvClient::TxFunction function) {
  return [function = std::move(function)](Tx& tx) {
    std::string message = "the transaction's function threw an exception";
    try {
      return function(tx);
    } catch (const std::exception& error) {
      message.append(": ").append(error.what());
    } catch (...) {
      message.append(" of an unknown type");
    }
    return Status(StatusCode::kInternal, std::move(message), "INTERNAL");
  };
}

}  // namespace

KvClient::KvClient() : KvClient(std::make_shared<internal::TransactWorkers>(nullptr)) {}

KvClient::KvClient(std::shared_ptr<internal::TransactWorkers> workers)
    : retry_queue_(client::MakeSharedInThisProcess<internal::AttemptQueue>()),
      transact_workers_(std::move(workers)) {}

// A literal nullptr selects this constructor too, and means a client without workers.
KvClient::KvClient(KvClient* inner)
    : retry_queue_(inner == nullptr ? client::MakeSharedInThisProcess<internal::AttemptQueue>()
                                    : inner->retry_queue_),
      inner_(inner) {}

Status KvClient::Transact(const TxFunction& function, const TransactOptions& options) {
  if (Status bad = CheckTransact(function, options); !bad.ok()) return bad;
  if (retry_queue_->is_inherited()) return client::ForkedStatus();
  const TransactClock::time_point deadline =
      TransactClock::now() + client::AtMostAYear(options.timeout);
  uint32_t attempts = 0;
  std::optional<internal::AttemptQueue::Place> place;
  do {
    const TransactClock::time_point start = TransactClock::now();
    internal::TxAttempt attempt(*this, options);
    const bool gives_way = attempts == 0 && options.max_attempts != 1;
    std::optional<Status> end =
        RunAttempt(attempt, function, gives_way ? retry_queue_.get() : nullptr);
    if (end.has_value()) return *std::move(end);
    // The function may have forked.
    if (retry_queue_->is_inherited()) return client::ForkedStatus();
    const TransactClock::time_point now = TransactClock::now();
    if (++attempts == options.max_attempts || now >= deadline) break;
    if (!place.has_value()) place.emplace(*retry_queue_, attempt.Keys());
    std::random_device random;
    std::uniform_int_distribution<TransactClock::rep> pause(
        0, std::min(LongestPause(attempts, now - start), deadline - now).count());
    retry_queue_->PauseUntil(now + TransactClock::duration(pause(random)));
  } while (place->AwaitTurn(deadline) && !retry_queue_->IsClosed());
  if (retry_queue_->IsClosed()) return internal::TransactWorkers::ClosedStatus();
  return Status(StatusCode::kAborted,
                "other writers changed what the transaction read during each of " +
                    std::to_string(attempts) + " attempts",
                reason::kConflict);
}

Future<Status> KvClient::TransactAsync(TxFunction function, TransactOptions options) {
  if (inner_ != nullptr) return inner_->TransactAsync(std::move(function), std::move(options));
  if (Status bad = CheckTransact(function, options); !bad.ok())
    return MakeReadyFuture(std::move(bad));
  if (retry_queue_->is_inherited()) return MakeReadyFuture(client::ForkedStatus());
  function = WithExceptionsAsErrors(std::move(function));
  if (transact_workers_ == nullptr) return MakeReadyFuture(Transact(function, options));
  const TransactClock::time_point deadline =
      TransactClock::now() + client::AtMostAYear(options.timeout);
  return transact_workers_->Run([this, deadline, function = std::move(function),
                                 options = std::move(options)]() mutable {
    options.timeout = std::chrono::ceil<std::chrono::milliseconds>(deadline - TransactClock::now());
    if (options.timeout.count() > 0) return Transact(function, options);
    return Status(StatusCode::kResourceExhausted,
                  "the timeout passed while the transaction waited for a free thread",
                  reason::kClientOverloaded);
  });
}

void KvClient::CloseTransactions() {
  if (retry_queue_->is_inherited()) return;
  retry_queue_->Close();
  if (transact_workers_ != nullptr) transact_workers_->Close();
}

}  // namespace client_v1
}  // namespace flotilla
