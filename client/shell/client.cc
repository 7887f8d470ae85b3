// The client that programs hold: it hands their calls, from any thread, to the core on its one
// thread.
#include "flotilla/client.h"

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>
#include <random>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/posix/posix_clock.h"
#include "base/random.h"
#include "client/calls/result_as.h"
#include "client/calls/timeouts.h"
#include "client/client_core.h"
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "client/shell/grpc_event_loop.h"
#include "client/shell/grpc_kv_channel.h"
#include "client/shell/grpc_watch_channel.h"
#include "client/shell/handles/blocking.h"
#include "client/shell/handles/coordinator.h"
#include "client/shell/handles/forks.h"
#include "client/shell/handles/transact_workers.h"
#include "client/shell/request_rules.h"
#include "client/shell/ttl_checks.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

// The server's own limits are lower. This limit keeps a call within the server's default message
// size: a larger message would break the connection, and with it all other calls.
constexpr size_t kMaxCallBytes = 15 << 20;
// The approximate memory cost of a pending call besides its payload.
constexpr size_t kCallOverheadBytes = 512;
// How long the destructor waits for snapshots to close, and for the revocations of leases whose
// handles are gone.
constexpr Duration kRevocationTime = std::chrono::milliseconds(500);

template <typename T>
Future<StatusOr<T>> Refused(const Status& why) {
  return MakeReadyFuture(StatusOr<T>(why));
}

Status CheckOptions(const ClientOptions& options) {
  const auto refuse = [](const char* what) {
    return Status(StatusCode::kInvalidArgument, std::string("ClientOptions: ") + what,
                  reason::kInvalidRequest);
  };
  if (options.timeout.count() <= 0) return refuse("timeout must be positive");
  if (options.attempt_timeout.count() <= 0) return refuse("attempt_timeout must be positive");
  if (options.backoff_min.count() <= 0) return refuse("backoff_min must be positive");
  if (options.backoff_max < options.backoff_min) return refuse("backoff_max is below backoff_min");
  return Status();
}

client::CoreOptions CoreOptionsOf(const ClientOptions& options,
                                  std::vector<std::string> endpoints) {
  client::CoreOptions core;
  core.endpoints = std::move(endpoints);
  core.zone = options.zone;
  core.silence_limit = options.attempt_timeout;
  core.backoff = {options.backoff_min, options.backoff_max};
  core.link.backoff = core.backoff;
  core.link.try_timeout = 4 * options.attempt_timeout;
  core.link.quiet_after = std::min(core.link.quiet_after, core.silence_limit / 2);
  return core;
}

class RunningClient {
 public:
  RunningClient(const ClientOptions& options, std::vector<std::string> endpoints,
                client::Login login)
      : options_(options),
        login_(std::move(login)),
        endpoints_(std::move(endpoints)),
        loop_(
            clock_, [this] { (void)Turn(); },
            [this] {
              return pending_bytes_.load(std::memory_order_relaxed) < 2 * kCallOverheadBytes;
            }),
        channel_(loop_, clock_, login_, cluster_, options.database),
        watch_channel_(loop_, clock_, login_, cluster_),
        core_(std::make_unique<client::ClientCore>(
            CoreOptionsOf(options, endpoints_), clock_, loop_,
            // Only for jitter; different clients must not keep in step.
            Random(std::random_device{}()), channel_)),
        coordinator_(std::make_shared<internal::Coordinator>(CoordinationHost())) {
    core_->ReleaseCostsTo(
        [this](size_t cost) { pending_bytes_.fetch_sub(cost, std::memory_order_relaxed); });
    loop_.Start();
  }

  // Fails all pending and later calls. The loop keeps running to deliver those results.
  void Close() {
    coordinator_->Close(kRevocationTime);
    loop_.Post([this] { core_->Close(); });
  }

  // Requires Close.
  ~RunningClient() {
    loop_.Stop([this] {
      // Continuations may have made new calls; those end at once.
      while (Turn()) {
      }
      core_.reset();
      watch_channel_.RetireConnections();
    });
  }

  template <typename T>
  Future<StatusOr<T>> Execute(client::Operation operation, std::chrono::milliseconds timeout,
                              std::string traceparent, ReadLevel level = ReadLevel::kLinearizable) {
    Promise<StatusOr<T>> promise;
    Future<StatusOr<T>> future = promise.future();
    client::Call call;
    call.operation = std::move(operation);
    call.level = level;
    call.deadline =
        clock_.Now() + client::AtMostAYear(timeout.count() > 0 ? timeout : options_.timeout);
    call.traceparent = std::move(traceparent);
    call.done = [promise = std::move(promise)](StatusOr<client::Result> result) mutable {
      promise.set(client::ResultAs<T>(std::move(result)));
    };
    if (!Admit(call)) return future;
    const bool is_lone = client::TakeBlockingCall(owner_) &&
                         pending_bytes_.load(std::memory_order_relaxed) == call.cost;
    if (!is_lone || !loop_.RunOnThisThread([&] { core_->Execute(std::move(call)); },
                                           [&] { return future.ready(); })) {
      Enqueue(std::move(call), is_lone);
    }
    return future;
  }

  Future<Status> CloseSnapshot(KeyRange range, ScanOptions options) {
    client::Scan scan;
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

  uint32_t database() const { return options_.database; }
  const client::Login& login() const { return login_; }
  const std::shared_ptr<internal::Coordinator>& coordinator() {
    MutexLock lock(mu_);
    // The loop may be parked, or about to park.
    if (!std::exchange(has_coordinated_, true)) loop_.Wake();
    return coordinator_;
  }
  Executor& executor() { return loop_; }
  void set_owner(const KvClient* owner) { owner_ = owner; }

 private:
  internal::Coordinator::Host CoordinationHost() {
    internal::Coordinator::Host host;
    host.clock = std::make_shared<PosixClock>();
    host.executor = &loop_;
    host.execute = [this](client::Call call) { core_->Execute(std::move(call)); };
    host.submit = [this](client::Call call) {
      if (Admit(call)) Enqueue(std::move(call));
    };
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

  Status TakeIn(size_t bytes) {
    if (bytes > kMaxCallBytes) {
      return Status(StatusCode::kInvalidArgument,
                    "a call carries at most " + std::to_string(kMaxCallBytes) + " bytes, not " +
                        std::to_string(bytes),
                    reason::kInvalidRequest);
    }
    const size_t cost = bytes + kCallOverheadBytes;
    if (pending_bytes_.fetch_add(cost, std::memory_order_relaxed) + cost <=
        options_.max_pending_bytes) {
      return Status();
    }
    pending_bytes_.fetch_sub(cost, std::memory_order_relaxed);
    return Status(Status::Fields{.code = StatusCode::kResourceExhausted,
                                 .message = "more than max_pending_bytes (" +
                                            std::to_string(options_.max_pending_bytes) +
                                            ") are unanswered; wait for some results",
                                 .reason = std::string(reason::kClientOverloaded),
                                 .retry_after = options_.backoff_min});
  }

  // Answers the call if it is refused.
  bool Admit(client::Call& call) {
    const size_t payload = PayloadBytes(call.operation);
    if (Status refused = TakeIn(payload); !refused.ok()) {
      call.done(std::move(refused));
      return false;
    }
    call.cost = payload + kCallOverheadBytes;
    return true;
  }

  // `is_lone`: the call blocks its thread, and no other is pending.
  void Enqueue(client::Call call, bool is_lone = false) {
    {
      MutexLock lock(mu_);
      inbox_.push_back(std::move(call));
      expects_lone_call_ = is_lone;
    }
    loop_.Wake();
  }

  // On the loop's thread. Returns whether there were new calls.
  bool Turn() {
    std::vector<client::Call> calls;
    {
      MutexLock lock(mu_);
      if (expects_lone_call_ && pending_bytes_.load() == 0) {
        expects_lone_call_ = false;
        if (!has_coordinated_) loop_.AllowParking();
      }
      if (inbox_.empty()) return false;
      calls.swap(inbox_);
      // Growing from nothing would move each call of the next batch once more.
      constexpr size_t kReservedCallsMax = 4096;
      inbox_.reserve(std::min(std::bit_ceil(calls.size()), kReservedCallsMax));
    }
    core_->Execute(std::move(calls));
    return true;
  }

  const ClientOptions options_;
  const client::Login login_;
  const std::vector<std::string> endpoints_;
  PosixClock clock_;
  client::GrpcEventLoop loop_;
  client::KnownCluster cluster_;  // on the loop's thread
  client::GrpcKvChannel channel_;
  client::GrpcWatchChannel watch_channel_;

  std::unique_ptr<client::ClientCore> core_;  // on the loop's thread
  const std::shared_ptr<internal::Coordinator> coordinator_;

  std::atomic<size_t> pending_bytes_{0};
  Mutex mu_;
  std::vector<client::Call> inbox_ ABSL_GUARDED_BY(mu_);
  bool expects_lone_call_ ABSL_GUARDED_BY(mu_) = false;
  // Watches, leases and locks need the loop's thread while no call is pending.
  bool has_coordinated_ ABSL_GUARDED_BY(mu_) = false;
  const KvClient* owner_ = nullptr;
};

}  // namespace

// Keeps the child of a fork from touching the running client, or from starting one.
class Client::Impl {
 public:
  Impl(const ClientOptions& options, std::vector<std::string> endpoints, client::Login login)
      : endpoints_(std::move(endpoints)) {
    if (client::IsForkedChild()) return;
    running_ =
        client::MakeSharedInThisProcess<RunningClient>(options, endpoints_, std::move(login));
  }

  // Null in the child of a fork.
  RunningClient* running() const { return client::IsForkedChild() ? nullptr : running_.get(); }
  const std::vector<std::string>& endpoints() const { return endpoints_; }

  template <typename T, typename... Args>
  Future<StatusOr<T>> Execute(Args&&... args) {
    RunningClient* const live = running();
    if (live == nullptr) return Refused<T>(client::ForkedStatus());
    return live->Execute<T>(std::forward<Args>(args)...);
  }

  Future<Status> CloseSnapshot(KeyRange range, ScanOptions options) {
    if (running() == nullptr) return MakeReadyFuture(client::ForkedStatus());
    return running()->CloseSnapshot(std::move(range), std::move(options));
  }

 private:
  const std::vector<std::string> endpoints_;
  // The continuations that its destructor runs may still make calls, so it comes last.
  std::shared_ptr<RunningClient> running_;
};

StatusOr<std::unique_ptr<Client>> Client::Connect(std::string_view endpoints,
                                                  ClientOptions options) {
  if (Status refused = CheckOptions(options); !refused.ok()) return refused;
  for (auto* time : {&options.attempt_timeout, &options.backoff_min, &options.backoff_max}) {
    *time = client::AtMostAYear(*time);
  }
  auto parsed = client::ParseEndpoints(endpoints);
  if (!parsed.ok()) return parsed.status();
  auto login = client::Login::Of(endpoints, options.credentials);
  if (!login.ok()) return login.status();
  auto impl = std::make_unique<Impl>(options, *std::move(parsed), *std::move(login));
  return std::unique_ptr<Client>(new Client(std::move(impl)));
}

Client::Client(std::unique_ptr<Impl> impl)
    : KvClient(std::make_shared<internal::TransactWorkers>(
          impl->running() == nullptr ? nullptr : &impl->running()->executor())),
      impl_(std::move(impl)) {
  if (impl_->running() != nullptr) impl_->running()->set_owner(this);
}

Client::~Client() {
  if (impl_->running() != nullptr) impl_->running()->Close();
  CloseTransactions();
}

ClusterStatus Client::DescribeCluster(std::chrono::milliseconds timeout) {
  const RunningClient* const running = impl_->running();
  const client::Login login = running == nullptr ? client::Login() : running->login();
  return client::AskAllNodes(impl_->endpoints(), login, client::AtMostAYear(timeout));
}

std::shared_ptr<internal::Coordinator> Client::coordinator() {
  RunningClient* const running = impl_->running();
  if (running == nullptr) return std::make_shared<internal::Coordinator>(client::ForkedStatus());
  return running->database() == 0 ? running->coordinator() : KvClient::coordinator();
}

Future<StatusOr<GetResult>> Client::DoGet(std::string key, ReadOptions options) {
  return impl_->Execute<GetResult>(client::Get{std::move(key)}, options.timeout,
                                   std::move(options.traceparent), options.level);
}

Future<StatusOr<BatchGetResult>> Client::DoBatchGet(std::vector<std::string> keys,
                                                    ReadOptions options) {
  if (Status bad = client::CheckSnapshotLevel(options); !bad.ok())
    return Refused<BatchGetResult>(bad);
  return impl_->Execute<BatchGetResult>(client::BatchGet{std::move(keys), options.snapshot},
                                        options.timeout, std::move(options.traceparent),
                                        options.level);
}

Future<StatusOr<ScanPage>> Client::DoScanPage(KeyRange range, ScanOptions options,
                                              bool count_only) {
  if (Status bad = client::CheckSnapshotLevel(options); !bad.ok()) return Refused<ScanPage>(bad);
  client::Scan scan;
  scan.snapshot = options.snapshot;
  // If the node ended the snapshot with a last page that is then lost, the retry would fail. The
  // retry of a first page opens another snapshot.
  const bool closes = options.snapshot && !options.keep_snapshot && !options.page_token.empty();
  scan.keeps_snapshot = options.keep_snapshot || closes;
  scan.range = range;
  scan.reverse = options.reverse;
  scan.keys_only = options.keys_only;
  scan.count_only = count_only;
  scan.limit = options.limit;
  scan.page_size = options.page_size;
  scan.page_token = options.page_token;
  Future<StatusOr<ScanPage>> fetched = impl_->Execute<ScanPage>(std::move(scan), options.timeout,
                                                                options.traceparent, options.level);
  if (!closes) return fetched;
  return fetched.then([impl = impl_.get(), range = std::move(range),
                       options = std::move(options)](StatusOr<ScanPage> page) {
    if (page.ok() && page->next_page_token.empty()) (void)impl->CloseSnapshot(range, options);
    return page;
  });
}

Future<Status> Client::DoCloseSnapshot(KeyRange range, ScanOptions options) {
  if (options.page_token.empty()) return MakeReadyFuture(Status());
  return impl_->CloseSnapshot(std::move(range), std::move(options));
}

Future<StatusOr<PutResult>> Client::DoPut(std::string key, std::string value,
                                          WriteOptions options) {
  if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return Refused<PutResult>(bad);
  return impl_->Execute<PutResult>(client::Put{std::move(key), std::move(value), options.ttl},
                                   options.timeout, std::move(options.traceparent));
}

Future<StatusOr<DeleteResult>> Client::DoDelete(std::string key, WriteOptions options) {
  if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return Refused<DeleteResult>(bad);
  return impl_->Execute<DeleteResult>(client::Delete{std::move(key)}, options.timeout,
                                      std::move(options.traceparent));
}

Future<StatusOr<CasResult>> Client::DoCompareAndSwap(Condition condition, std::string value,
                                                     WriteOptions options) {
  if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return Refused<CasResult>(bad);
  return impl_->Execute<CasResult>(
      client::CompareAndSwap{std::move(condition), std::move(value), options.ttl}, options.timeout,
      std::move(options.traceparent));
}

Future<StatusOr<IncrementResult>> Client::DoIncrement(std::string key, int64_t delta,
                                                      WriteOptions options) {
  if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return Refused<IncrementResult>(bad);
  return impl_->Execute<IncrementResult>(client::Increment{std::move(key), delta}, options.timeout,
                                         std::move(options.traceparent));
}

Future<StatusOr<AppendResult>> Client::DoAppend(std::string key, std::string value,
                                                WriteOptions options) {
  if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return Refused<AppendResult>(bad);
  return impl_->Execute<AppendResult>(client::Append{std::move(key), std::move(value)},
                                      options.timeout, std::move(options.traceparent));
}

Future<StatusOr<DeleteRangeResult>> Client::DoDeleteRangePage(KeyRange range,
                                                              DeleteRangeOptions options) {
  client::DeleteRange page{std::move(range), options.page_size, std::move(options.page_token)};
  return impl_->Execute<DeleteRangeResult>(std::move(page), options.timeout,
                                           std::move(options.traceparent));
}

Future<StatusOr<BatchResult>> Client::DoBatch(std::vector<Mutation> mutations,
                                              WriteOptions options) {
  if (Status bad = client::CheckTtls(mutations, options); !bad.ok())
    return Refused<BatchResult>(bad);
  return impl_->Execute<BatchResult>(client::Batch{std::move(mutations)}, options.timeout,
                                     std::move(options.traceparent));
}

Future<StatusOr<TxnResult>> Client::DoTxn(Transaction transaction, WriteOptions options) {
  if (Status bad = client::CheckTtls(transaction, options); !bad.ok())
    return Refused<TxnResult>(bad);
  return impl_->Execute<TxnResult>(client::Txn{std::move(transaction)}, options.timeout,
                                   std::move(options.traceparent));
}

Future<StatusOr<RedisResult>> Client::DoRedis(RedisCall call, RedisOptions options) {
  if (call.read_only && !call.watched.empty()) {
    return Refused<RedisResult>(Status(StatusCode::kInvalidArgument,
                                       "a read-only call cannot watch keys",
                                       reason::kInvalidRequest));
  }
  if (!call.read_only && !options.snapshot_token.empty()) {
    return Refused<RedisResult>(Status(StatusCode::kInvalidArgument,
                                       "only a read-only call can use a snapshot",
                                       reason::kInvalidRequest));
  }
  return impl_->Execute<RedisResult>(
      client::Redis{std::move(call), std::move(options.snapshot_token)}, options.timeout,
      std::move(options.traceparent), options.level);
}

}  // namespace client_v1
}  // namespace flotilla
