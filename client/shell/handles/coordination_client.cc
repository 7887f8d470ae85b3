// The entry points for watches, mirrors, leases and locks: they check the options and start the
// work.
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "client/calls/timeouts.h"
#include "client/coordination/lease_start.h"
#include "client/shell/handles/coordinator.h"
#include "client/shell/handles/lease_state.h"
#include "client/shell/handles/lock_wait.h"
#include "client/shell/handles/mirror_state.h"
#include "client/shell/handles/watch_state.h"
#include "flotilla/coordination.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

using internal::Coordinator;
using internal::WatchState;
using std::chrono::milliseconds;

Status BadArgument(std::string message) {
  return Status(StatusCode::kInvalidArgument, std::move(message), reason::kInvalidRequest);
}

Status CheckLeaseTtl(milliseconds ttl) {
  if (ttl >= std::chrono::seconds(1) && ttl <= std::chrono::hours(24)) return Status();
  return BadArgument("a lease lasts from one second to one day, not " +
                     std::to_string(ttl.count()) + " ms");
}

Status CheckNotNegative(const char* name, milliseconds time) {
  if (time.count() >= 0) return Status();
  return BadArgument(std::string(name) + " must not be negative, but is " +
                     std::to_string(time.count()) + " ms");
}

template <typename T>
Future<StatusOr<T>> FailedFuture(const Status& why) {
  return MakeReadyFuture(StatusOr<T>(why));
}

StatusOr<client::ResumingWatch::Options> PlanWatch(const Coordinator& coordinator, KeyRange range,
                                                   WatchOptions options) {
  const milliseconds interval = options.progress_interval.count() == 0
                                    ? client::kDefaultProgressInterval
                                    : options.progress_interval;
  if (interval < milliseconds(100) || interval > std::chrono::minutes(1)) {
    return BadArgument("progress_interval is from 100 ms to a minute, not " +
                       std::to_string(interval.count()) + " ms");
  }
  if (!range.to.empty() && range.from >= range.to) {
    return BadArgument("the range of a watch must end after its start");
  }
  if (Status bad = CheckNotNegative("resume_timeout", options.resume_timeout); !bad.ok())
    return bad;
  return client::ResumingWatch::Options{
      .request = {.range = std::move(range),
                  .cursor = std::move(options.cursor),
                  .initial_state = options.initial_state,
                  .progress_interval = interval},
      .list_if_compacted = options.list_if_compacted,
      .timeout = coordinator.TimeoutOr(options.timeout),
      .resume_timeout = client::AtMostAYear(options.resume_timeout)};
}

StatusOr<client::ResumingWatch::Options> PlanWatch(const Coordinator& coordinator, std::string key,
                                                   WatchOptions options) {
  // To the server, a request without a key is one for all keys.
  if (key.empty()) return BadArgument("a key has at least one byte");
  auto plan = PlanWatch(coordinator, KeyRange(), std::move(options));
  if (plan.ok()) plan->request.key = std::move(key);
  return plan;
}

template <typename Keys>
std::shared_ptr<WatchState> StartWatch(const std::shared_ptr<Coordinator>& coordinator, Keys keys,
                                       WatchOptions options, WatchState::Callback callback) {
  return WatchState::Start(coordinator,
                           PlanWatch(*coordinator, std::move(keys), std::move(options)),
                           std::move(callback));
}

template <typename Keys>
Subscription Subscribe(const std::shared_ptr<Coordinator>& coordinator, Keys keys,
                       WatchOptions options, WatchCallback callback) {
  if (callback == nullptr) internal::AbortOnMisuse("the callback of a watch is empty");
  auto forward = [coordinator,
                  callback = std::move(callback)](StatusOr<client::WatchUpdate> update) {
    if (update.ok()) {
      callback(internal::BatchOf(*std::move(update), coordinator->Now()));
    } else {
      callback(update.status());
    }
    return true;
  };
  return Subscription(
      StartWatch(coordinator, std::move(keys), std::move(options), std::move(forward)));
}

// `begin` is StartByGrant or StartByRenewal.
template <typename Request>
Future<StatusOr<Lease>> StartLease(const std::shared_ptr<Coordinator>& coordinator,
                                   void (*begin)(Request, client::LeaseStart), Request request,
                                   milliseconds timeout, std::string traceparent) {
  Promise<StatusOr<Lease>> promise;
  Future<StatusOr<Lease>> future = promise.future();
  auto done = [coordinator,
               promise = std::move(promise)](StatusOr<client::GrantedLease> lease) mutable {
    if (!lease.ok()) return promise.set(lease.status());
    promise.set(internal::LeaseState::Keep(coordinator, *std::move(lease), std::nullopt));
  };
  client::LeaseStart start{&coordinator->clock(), coordinator->runner(),
                           coordinator->Now() + coordinator->TimeoutOr(timeout),
                           std::move(traceparent), std::move(done)};
  coordinator->Post([coordinator, begin, request = std::move(request),
                     start = std::move(start)](bool on_executor) mutable {
    if (!on_executor) return start.done(coordinator->closed_status());
    begin(std::move(request), std::move(start));
  });
  return future;
}

}  // namespace

CoordinationClient::~CoordinationClient() = default;

std::shared_ptr<Coordinator> CoordinationClient::coordinator() {
  return std::make_shared<Coordinator>(Status(
      StatusCode::kUnimplemented, "this client has no watches, leases or locks", "UNSUPPORTED"));
}

Watcher CoordinationClient::Watch(KeyRange range, WatchOptions options) {
  return Watcher(StartWatch(coordinator(), std::move(range), std::move(options), nullptr));
}

Watcher CoordinationClient::Watch(std::string key, WatchOptions options) {
  return Watcher(StartWatch(coordinator(), std::move(key), std::move(options), nullptr));
}

Subscription CoordinationClient::Watch(KeyRange range, WatchOptions options,
                                       WatchCallback callback) {
  return Subscribe(coordinator(), std::move(range), std::move(options), std::move(callback));
}

Subscription CoordinationClient::Watch(std::string key, WatchOptions options,
                                       WatchCallback callback) {
  return Subscribe(coordinator(), std::move(key), std::move(options), std::move(callback));
}

Observer CoordinationClient::Observe(std::string key, WatchOptions options) {
  options.initial_state = options.list_if_compacted = true;
  options.cursor.clear();
  return Observer(Watch(std::move(key), std::move(options)));
}

StatusOr<Mirror> CoordinationClient::OpenMirror(KeyRange range, MirrorOptions options) {
  if (Status bad = CheckNotNegative("max_lag", options.max_lag); !bad.ok()) return bad;
  const std::shared_ptr<Coordinator> host = coordinator();
  auto watch = PlanWatch(*host, range,
                         {.initial_state = true,
                          .progress_interval = options.progress_interval,
                          .list_if_compacted = true,
                          .timeout = options.timeout});
  if (!watch.ok()) return watch.status();
  watch->whole_commands = true;
  return internal::MirrorState::Open(host, std::move(range), std::move(options), *std::move(watch));
}

Future<StatusOr<Lease>> CoordinationClient::GrantLeaseAsync(std::string key, LeaseOptions options) {
  if (Status bad = CheckLeaseTtl(options.ttl); !bad.ok()) return FailedFuture<Lease>(bad);
  return StartLease(coordinator(), &client::StartByGrant,
                    client::GrantLease{std::move(key), options.ttl}, options.timeout,
                    std::move(options.traceparent));
}

StatusOr<Lease> CoordinationClient::AdoptLease(std::string lease_id, LeaseCallOptions options) {
  return StartLease(coordinator(), &client::StartByRenewal, std::move(lease_id), options.timeout,
                    std::move(options.traceparent))
      .get();
}

Future<StatusOr<HeldLock>> CoordinationClient::LockAsync(std::string key, LockOptions options) {
  Status bad = CheckLeaseTtl(options.ttl);
  if (bad.ok()) bad = CheckNotNegative("wait", options.wait.value_or(milliseconds(0)));
  if (!bad.ok()) return FailedFuture<HeldLock>(bad);
  const std::shared_ptr<Coordinator> host = coordinator();
  const MonoTime wait_until =
      options.wait.has_value() ? host->Now() + client::AtMostAYear(*options.wait) : MonoTime::max();
  return internal::WaitForLock(host,
                               {.key = std::move(key),
                                .value = std::move(options.value),
                                .ttl = options.ttl,
                                .wait_until = wait_until,
                                .timeout = host->TimeoutOr(options.timeout),
                                .traceparent = std::move(options.traceparent)},
                               options.cancellation);
}

Future<StatusOr<Leadership>> CoordinationClient::CampaignAsync(std::string key, std::string value,
                                                               LockOptions options) {
  options.value = std::move(value);
  return LockAsync(std::move(key), std::move(options))
      .then([](StatusOr<HeldLock> lock) -> StatusOr<Leadership> {
        if (!lock.ok()) return lock.status();
        return Leadership(*std::move(lock));
      });
}

Future<StatusOr<GrantResult>> LeaseCalls::GrantAsync(std::string key, LeaseOptions options) const {
  if (Status bad = CheckLeaseTtl(options.ttl); !bad.ok()) return FailedFuture<GrantResult>(bad);
  return coordinator_->Submit<GrantResult>(client::GrantLease{std::move(key), options.ttl},
                                           coordinator_->TimeoutOr(options.timeout),
                                           std::move(options.traceparent));
}

Future<StatusOr<RenewResult>> LeaseCalls::RenewAsync(std::string lease_id,
                                                     std::optional<Condition> condition,
                                                     LeaseCallOptions options) const {
  return coordinator_->Submit<RenewResult>(
      client::RenewLease{std::move(lease_id), std::move(condition)},
      coordinator_->TimeoutOr(options.timeout), std::move(options.traceparent));
}

Future<StatusOr<LeasePutResult>> LeaseCalls::PutAsync(std::string lease_id, std::string key,
                                                      std::string value,
                                                      std::optional<Condition> condition,
                                                      LeaseCallOptions options) const {
  return coordinator_->Submit<LeasePutResult>(
      client::LeasePut{std::move(lease_id), std::move(key), std::move(value), std::move(condition)},
      coordinator_->TimeoutOr(options.timeout), std::move(options.traceparent));
}

Future<StatusOr<RevokeResult>> LeaseCalls::RevokeAsync(std::string lease_id,
                                                       LeaseCallOptions options) const {
  return coordinator_->Submit<RevokeResult>(client::RevokeLease{std::move(lease_id)},
                                            coordinator_->TimeoutOr(options.timeout),
                                            std::move(options.traceparent));
}

Future<StatusOr<LeaseInfo>> LeaseCalls::TimeToLiveAsync(std::string lease_id,
                                                        ReadOptions options) const {
  return coordinator_->Submit<LeaseInfo>(client::GetLease{std::move(lease_id)},
                                         coordinator_->TimeoutOr(options.timeout),
                                         std::move(options.traceparent), options.level);
}

Future<StatusOr<LockResult>> LeaseCalls::LockAsync(std::string lease_id, std::string key,
                                                   std::string value, milliseconds wait,
                                                   LeaseCallOptions options) const {
  if (Status bad = CheckNotNegative("wait", wait); !bad.ok()) return FailedFuture<LockResult>(bad);
  wait = client::AtMostAYear(wait);
  return coordinator_->Submit<LockResult>(
      client::AcquireLock{std::move(lease_id), std::move(key), std::move(value),
                          coordinator_->Now() + wait},
      wait + coordinator_->TimeoutOr(options.timeout), std::move(options.traceparent));
}

}  // namespace client_v1
}  // namespace flotilla
