// The client that programs hold: it checks their calls, and hands them to the running client.
#include "flotilla/client.h"

#include <cstdint>
#include <thread>
#include <utility>
#include <vector>

#include "client/calls/timeouts.h"
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "client/shell/handles/forks.h"
#include "client/shell/handles/transact_workers.h"
#include "client/shell/request_rules.h"
#include "client/shell/running_client.h"
#include "client/shell/ttl_checks.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

using client::RunningClient;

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

}  // namespace

// A Client is only a handle of this one, because it may be destroyed on a thread that cannot wait
// for the others. Those threads use nothing but this object, which then ends later.
class Client::Impl final : public KvClient {
 public:
  // `running` is null in the child of a fork.
  Impl(std::vector<std::string> endpoints, std::shared_ptr<RunningClient> running,
       std::shared_ptr<internal::TransactWorkers> workers)
      : KvClient(workers),
        endpoints_(std::move(endpoints)),
        workers_(std::move(workers)),
        running_(std::move(running)) {}

  ~Impl() override {
    if (running() != nullptr) running()->Close();
    CloseTransactions();
  }

  // Null in the child of a fork, which must not touch what it has inherited.
  RunningClient* running() const { return client::IsForkedChild() ? nullptr : running_.get(); }
  const std::vector<std::string>& endpoints() const { return endpoints_; }
  bool IsOwnThread() const {
    return running() != nullptr && (running()->loop().IsCurrent() || workers_->IsCurrent());
  }

  std::shared_ptr<internal::Coordinator> coordinator() override;
  Future<StatusOr<GetResult>> DoGet(std::string key, ReadOptions options) override;
  Future<StatusOr<BatchGetResult>> DoBatchGet(std::vector<std::string> keys,
                                              ReadOptions options) override;
  Future<StatusOr<ScanPage>> DoScanPage(KeyRange range, ScanOptions options,
                                        bool count_only) override;
  Future<StatusOr<PutResult>> DoPut(std::string key, std::string value,
                                    WriteOptions options) override;
  Future<StatusOr<DeleteResult>> DoDelete(std::string key, WriteOptions options) override;
  Future<StatusOr<CasResult>> DoCompareAndSwap(Condition condition, std::string value,
                                               WriteOptions options) override;
  Future<StatusOr<IncrementResult>> DoIncrement(std::string key, int64_t delta,
                                                WriteOptions options) override;
  Future<StatusOr<AppendResult>> DoAppend(std::string key, std::string value,
                                          WriteOptions options) override;
  Future<StatusOr<DeleteRangeResult>> DoDeleteRangePage(KeyRange range,
                                                        DeleteRangeOptions options) override;
  Future<StatusOr<BatchResult>> DoBatch(std::vector<Mutation> mutations,
                                        WriteOptions options) override;
  Future<StatusOr<TxnResult>> DoTxn(Transaction transaction, WriteOptions options) override;
  Future<StatusOr<RedisResult>> DoRedis(RedisCall call, RedisOptions options) override;
  Future<Status> DoCloseSnapshot(KeyRange range, ScanOptions options) override;

 private:
  template <typename T, typename... Args>
  Future<StatusOr<T>> Execute(Args&&... args) {
    RunningClient* const live = running();
    if (live == nullptr) return Refused<T>(client::ForkedStatus());
    return live->Execute<T>(std::forward<Args>(args)...);
  }

  const std::vector<std::string> endpoints_;
  const std::shared_ptr<internal::TransactWorkers> workers_;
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
  std::shared_ptr<RunningClient> running;
  if (!client::IsForkedChild())
    running = client::MakeSharedInThisProcess<RunningClient>(options, *parsed, *std::move(login));
  auto workers =
      std::make_shared<internal::TransactWorkers>(running == nullptr ? nullptr : &running->loop());
  return std::unique_ptr<Client>(new Client(
      std::make_unique<Impl>(*std::move(parsed), std::move(running), std::move(workers))));
}

Client::Client(std::unique_ptr<Impl> impl) : KvClient(impl.get()), impl_(std::move(impl)) {
  if (impl_->running() != nullptr) impl_->running()->set_owner(this);
}

Client::~Client() {
  if (impl_->IsOwnThread()) std::thread([impl = impl_.release()] { delete impl; }).detach();
}

ClusterStatus Client::DescribeCluster(std::chrono::milliseconds timeout) {
  const RunningClient* const running = impl_->running();
  const client::Login login = running == nullptr ? client::Login() : running->login();
  return client::AskAllNodes(impl_->endpoints(), login, client::AtMostAYear(timeout));
}

std::shared_ptr<internal::Coordinator> Client::coordinator() { return impl_->coordinator(); }

Future<StatusOr<GetResult>> Client::DoGet(std::string key, ReadOptions options) {
  return impl_->DoGet(std::move(key), std::move(options));
}

Future<StatusOr<BatchGetResult>> Client::DoBatchGet(std::vector<std::string> keys,
                                                    ReadOptions options) {
  return impl_->DoBatchGet(std::move(keys), std::move(options));
}

Future<StatusOr<ScanPage>> Client::DoScanPage(KeyRange range, ScanOptions options,
                                              bool count_only) {
  return impl_->DoScanPage(std::move(range), std::move(options), count_only);
}

Future<StatusOr<PutResult>> Client::DoPut(std::string key, std::string value,
                                          WriteOptions options) {
  return impl_->DoPut(std::move(key), std::move(value), std::move(options));
}

Future<StatusOr<DeleteResult>> Client::DoDelete(std::string key, WriteOptions options) {
  return impl_->DoDelete(std::move(key), std::move(options));
}

Future<StatusOr<CasResult>> Client::DoCompareAndSwap(Condition condition, std::string value,
                                                     WriteOptions options) {
  return impl_->DoCompareAndSwap(std::move(condition), std::move(value), std::move(options));
}

Future<StatusOr<IncrementResult>> Client::DoIncrement(std::string key, int64_t delta,
                                                      WriteOptions options) {
  return impl_->DoIncrement(std::move(key), delta, std::move(options));
}

Future<StatusOr<AppendResult>> Client::DoAppend(std::string key, std::string value,
                                                WriteOptions options) {
  return impl_->DoAppend(std::move(key), std::move(value), std::move(options));
}

Future<StatusOr<DeleteRangeResult>> Client::DoDeleteRangePage(KeyRange range,
                                                              DeleteRangeOptions options) {
  return impl_->DoDeleteRangePage(std::move(range), std::move(options));
}

Future<StatusOr<BatchResult>> Client::DoBatch(std::vector<Mutation> mutations,
                                              WriteOptions options) {
  return impl_->DoBatch(std::move(mutations), std::move(options));
}

Future<StatusOr<TxnResult>> Client::DoTxn(Transaction transaction, WriteOptions options) {
  return impl_->DoTxn(std::move(transaction), std::move(options));
}

Future<StatusOr<RedisResult>> Client::DoRedis(RedisCall call, RedisOptions options) {
  return impl_->DoRedis(std::move(call), std::move(options));
}

Future<Status> Client::DoCloseSnapshot(KeyRange range, ScanOptions options) {
  return impl_->DoCloseSnapshot(std::move(range), std::move(options));
}

std::shared_ptr<internal::Coordinator> Client::Impl::coordinator() {
  if (running() == nullptr) return std::make_shared<internal::Coordinator>(client::ForkedStatus());
  return running()->database() == 0 ? running()->coordinator() : KvClient::coordinator();
}

Future<StatusOr<GetResult>> Client::Impl::DoGet(std::string key, ReadOptions options) {
  return Execute<GetResult>(client::Get{std::move(key)}, options.timeout,
                            std::move(options.traceparent), options.level);
}

Future<StatusOr<BatchGetResult>> Client::Impl::DoBatchGet(std::vector<std::string> keys,
                                                          ReadOptions options) {
  if (Status bad = client::CheckSnapshotLevel(options); !bad.ok())
    return Refused<BatchGetResult>(bad);
  return Execute<BatchGetResult>(client::BatchGet{std::move(keys), options.snapshot},
                                 options.timeout, std::move(options.traceparent), options.level);
}

Future<StatusOr<ScanPage>> Client::Impl::DoScanPage(KeyRange range, ScanOptions options,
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
  Future<StatusOr<ScanPage>> fetched =
      Execute<ScanPage>(std::move(scan), options.timeout, options.traceparent, options.level);
  if (!closes) return fetched;
  return fetched.then(
      [this, range = std::move(range), options = std::move(options)](StatusOr<ScanPage> page) {
        if (page.ok() && page->next_page_token.empty()) (void)DoCloseSnapshot(range, options);
        return page;
      });
}

Future<Status> Client::Impl::DoCloseSnapshot(KeyRange range, ScanOptions options) {
  if (options.page_token.empty()) return MakeReadyFuture(Status());
  if (running() == nullptr) return MakeReadyFuture(client::ForkedStatus());
  return running()->CloseSnapshot(std::move(range), std::move(options));
}

Future<StatusOr<PutResult>> Client::Impl::DoPut(std::string key, std::string value,
                                                WriteOptions options) {
  if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return Refused<PutResult>(bad);
  return Execute<PutResult>(client::Put{std::move(key), std::move(value), options.ttl},
                            options.timeout, std::move(options.traceparent));
}

Future<StatusOr<DeleteResult>> Client::Impl::DoDelete(std::string key, WriteOptions options) {
  if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return Refused<DeleteResult>(bad);
  return Execute<DeleteResult>(client::Delete{std::move(key)}, options.timeout,
                               std::move(options.traceparent));
}

Future<StatusOr<CasResult>> Client::Impl::DoCompareAndSwap(Condition condition, std::string value,
                                                           WriteOptions options) {
  if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return Refused<CasResult>(bad);
  return Execute<CasResult>(
      client::CompareAndSwap{std::move(condition), std::move(value), options.ttl}, options.timeout,
      std::move(options.traceparent));
}

Future<StatusOr<IncrementResult>> Client::Impl::DoIncrement(std::string key, int64_t delta,
                                                            WriteOptions options) {
  if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return Refused<IncrementResult>(bad);
  return Execute<IncrementResult>(client::Increment{std::move(key), delta}, options.timeout,
                                  std::move(options.traceparent));
}

Future<StatusOr<AppendResult>> Client::Impl::DoAppend(std::string key, std::string value,
                                                      WriteOptions options) {
  if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return Refused<AppendResult>(bad);
  return Execute<AppendResult>(client::Append{std::move(key), std::move(value)}, options.timeout,
                               std::move(options.traceparent));
}

Future<StatusOr<DeleteRangeResult>> Client::Impl::DoDeleteRangePage(KeyRange range,
                                                                    DeleteRangeOptions options) {
  client::DeleteRange page{std::move(range), options.page_size, std::move(options.page_token)};
  return Execute<DeleteRangeResult>(std::move(page), options.timeout,
                                    std::move(options.traceparent));
}

Future<StatusOr<BatchResult>> Client::Impl::DoBatch(std::vector<Mutation> mutations,
                                                    WriteOptions options) {
  if (Status bad = client::CheckTtls(mutations, options); !bad.ok())
    return Refused<BatchResult>(bad);
  return Execute<BatchResult>(client::Batch{std::move(mutations)}, options.timeout,
                              std::move(options.traceparent));
}

Future<StatusOr<TxnResult>> Client::Impl::DoTxn(Transaction transaction, WriteOptions options) {
  if (Status bad = client::CheckTtls(transaction, options); !bad.ok())
    return Refused<TxnResult>(bad);
  return Execute<TxnResult>(client::Txn{std::move(transaction)}, options.timeout,
                            std::move(options.traceparent));
}

Future<StatusOr<RedisResult>> Client::Impl::DoRedis(RedisCall call, RedisOptions options) {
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
  return Execute<RedisResult>(client::Redis{std::move(call), std::move(options.snapshot_token)},
                              options.timeout, std::move(options.traceparent), options.level);
}

}  // namespace client_v1
}  // namespace flotilla
