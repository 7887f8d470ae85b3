#include "client/shell/running_client.h"

#include <algorithm>
#include <bit>
#include <random>
#include <variant>

#include "base/random.h"
#include "client/shell/handles/blocking.h"

namespace flotilla::client {

namespace {

// The server's own limits are lower. This limit keeps a call within the server's default message
// size: a larger message would break the connection, and with it all other calls.
constexpr size_t kMaxCallBytes = 15 << 20;
// The approximate memory cost of a pending call besides its payload.
constexpr size_t kCallOverheadBytes = 512;
// Renewals and replies must not wait while the core takes in all that a program has piled up.
constexpr size_t kCallsPerTurn = 4096;
// Renewals may exceed max_pending_bytes by this much.
constexpr size_t kRenewalReserveBytes = 4 << 20;
// A renewal that takes longer, while other calls are pending, is repeated on another connection.
constexpr Duration kRenewalPatience = std::chrono::milliseconds(250);
// How long Close waits for snapshots to close, and for the revocations of leases whose handles are
// gone.
constexpr Duration kRevocationTime = std::chrono::milliseconds(500);

}  // namespace

RunningClient::RunningClient(const ClientOptions& options, std::vector<std::string> endpoints,
                             Login login)
    : options_(options),
      login_(std::move(login)),
      endpoints_(std::move(endpoints)),
      loop_(
          clock_, [this] { Turn(); },
          [this] {
            return pending_bytes_.load(std::memory_order_relaxed) < 2 * kCallOverheadBytes;
          }),
      channel_(loop_, clock_, login_, cluster_, options.database),
      watch_channel_(loop_, clock_, login_, cluster_),
      coordinator_(std::make_shared<internal::Coordinator>(CoordinationHost())) {
  loop_.Start();
}

RunningClient::~RunningClient() {
  loop_.Stop([this] {
    core_.reset();
    renewal_core_.reset();
    watch_channel_.RetireConnections();
  });
}

void RunningClient::Close() {
  coordinator_->Close(kRevocationTime);
  loop_.Post([this] {
    core_->Close();
    renewal_core_->Close();
  });
}

std::unique_ptr<ClientCore> RunningClient::NewCore() {
  CoreOptions options;
  options.endpoints = endpoints_;
  options.zone = options_.zone;
  options.silence_limit = options_.attempt_timeout;
  options.backoff = {options_.backoff_min, options_.backoff_max};
  options.link.backoff = options.backoff;
  options.link.try_timeout = 4 * options_.attempt_timeout;
  options.link.quiet_after = std::min(options.link.quiet_after, options.silence_limit / 2);
  // The seed is only for jitter; different clients must not keep in step.
  auto core = std::make_unique<ClientCore>(std::move(options), clock_, loop_,
                                           Random(std::random_device{}()), channel_);
  core->ReleaseCostsTo(
      [this](size_t cost) { pending_bytes_.fetch_sub(cost, std::memory_order_relaxed); });
  return core;
}

internal::Coordinator::Host RunningClient::CoordinationHost() {
  internal::Coordinator::Host host;
  host.clock = std::make_shared<PosixClock>();
  host.executor = &loop_;
  host.execute = [this](Call call) { ExecuteForLease(std::move(call)); };
  host.submit = [this](Call call) { SubmitForLease(std::move(call)); };
  host.watch_channel = &watch_channel_;
  host.watch_router = {.endpoints = endpoints_,
                       .known_endpoints = [this] { return core_->KnownEndpoints(); },
                       .discover = [this] { core_->DiscoverNodes(); },
                       .backoff = {options_.backoff_min, options_.backoff_max},
                       .patience = 4 * options_.attempt_timeout,
                       .seed = std::random_device{}()};
  host.default_timeout = options_.timeout;
  return host;
}

const std::shared_ptr<internal::Coordinator>& RunningClient::coordinator() {
  MutexLock lock(mu_);
  // The loop may be parked, or about to park.
  if (!std::exchange(has_coordinated_, true)) loop_.Wake();
  return coordinator_;
}

Future<Status> RunningClient::CloseSnapshot(KeyRange range, ScanOptions options) {
  Scan scan;
  scan.snapshot = scan.closes_snapshot = true;
  scan.range = std::move(range);
  scan.reverse = options.reverse;
  scan.page_token = std::move(options.page_token);
  coordinator_->CountPending(1);
  return Execute<ScanPage>(std::move(scan), options.timeout, std::move(options.traceparent))
      .then([coordinator = coordinator_](const StatusOr<ScanPage>& page) {
        coordinator->CountPending(-1);
        return page.status();
      });
}

void RunningClient::Start(Call& call, absl::FunctionRef<bool()> is_done) {
  if (!Admit(call, options_.max_pending_bytes)) return;
  const bool is_lone =
      TakeBlockingCall(owner_) && pending_bytes_.load(std::memory_order_relaxed) == call.cost;
  if (is_lone && loop_.RunOnThisThread([&] { core_->Execute(std::move(call)); }, is_done)) return;
  Enqueue(std::move(call), is_lone);
}

void RunningClient::SubmitForLease(Call call) {
  const size_t limit = options_.max_pending_bytes;
  if (!std::holds_alternative<RenewLease>(call.operation)) {
    if (Admit(call, limit)) Enqueue(std::move(call));
  } else if (Admit(call, std::max(limit, limit + kRenewalReserveBytes))) {  // the sum may overflow
    loop_.Post([this, call = std::move(call)]() mutable { ExecuteForLease(std::move(call)); });
  }
}

// A renewal may be applied twice. The first try stays under way, because a limit on the user's
// connections may refuse the second.
void RunningClient::ExecuteForLease(Call call) {
  if (!std::holds_alternative<RenewLease>(call.operation)) return core_->Execute(std::move(call));
  const auto done = std::make_shared<decltype(Call::done)>(std::move(call.done));
  Call second;
  second.operation = call.operation;
  second.deadline = call.deadline;
  second.traceparent = call.traceparent;
  second.done = [done](StatusOr<Result> result) {
    if (*done != nullptr && result.ok()) std::exchange(*done, nullptr)(std::move(result));
  };
  const MonoTime now = clock_.Now();
  const Duration patience = std::min(kRenewalPatience, (call.deadline - now) / 8);
  const TimerId timer =
      loop_.PostAt(now + patience, [this, own = call.cost, second = std::move(second)]() mutable {
        if (pending_bytes_.load(std::memory_order_relaxed) <= own) return;
        for (const std::string& known : core_->KnownEndpoints()) renewal_core_->AddEndpoint(known);
        renewal_core_->Execute(std::move(second));
      });
  call.done = [this, done, timer](StatusOr<Result> result) {
    loop_.Cancel(timer);
    if (*done != nullptr) std::exchange(*done, nullptr)(std::move(result));
  };
  core_->Execute(std::move(call));
}

bool RunningClient::Admit(Call& call, size_t limit) {
  const size_t bytes = PayloadBytes(call.operation);
  if (bytes > kMaxCallBytes) {
    call.done(Status(StatusCode::kInvalidArgument,
                     "a call carries at most " + std::to_string(kMaxCallBytes) + " bytes, not " +
                         std::to_string(bytes),
                     reason::kInvalidRequest));
    return false;
  }
  call.cost = bytes + kCallOverheadBytes;
  if (pending_bytes_.fetch_add(call.cost, std::memory_order_relaxed) + call.cost <= limit)
    return true;
  pending_bytes_.fetch_sub(call.cost, std::memory_order_relaxed);
  call.done(Status(Status::Fields{.code = StatusCode::kResourceExhausted,
                                  .message = "more than max_pending_bytes (" +
                                             std::to_string(options_.max_pending_bytes) +
                                             ") are unanswered; wait for some results",
                                  .reason = std::string(reason::kClientOverloaded),
                                  .retry_after = options_.backoff_min}));
  return false;
}

void RunningClient::Enqueue(Call call, bool is_lone) {
  {
    MutexLock lock(mu_);
    if (inbox_.empty() || inbox_.back().size() == kCallsPerTurn)
      inbox_.emplace_back().reserve(std::bit_ceil(calls_in_last_turn_));
    inbox_.back().push_back(std::move(call));
    expects_lone_call_ = is_lone;
  }
  loop_.Wake();
}

void RunningClient::Turn() {
  std::vector<Call> calls;
  bool has_more = false;
  {
    MutexLock lock(mu_);
    if (expects_lone_call_ && pending_bytes_.load() == 0) {
      expects_lone_call_ = false;
      if (!has_coordinated_) loop_.AllowParking();
    }
    if (inbox_.empty()) return;
    calls = std::move(inbox_.front());
    inbox_.pop_front();
    calls_in_last_turn_ = calls.size();
    has_more = !inbox_.empty();
  }
  if (has_more) loop_.Wake();
  core_->Execute(std::move(calls));
}

}  // namespace flotilla::client
