#include "flotilla/testing/fake_kv_client.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <variant>

#include "client/shell/fake/fake_checks.h"
#include "client/shell/fake/fake_leases.h"
#include "client/shell/fake/fake_loop.h"
#include "client/shell/fake/fake_scans.h"
#include "client/shell/fake/fake_store.h"
#include "client/shell/fake/fake_watches.h"
#include "client/shell/handles/coordinator.h"
#include "client/shell/request_rules.h"
#include "client/shell/ttl_checks.h"

namespace flotilla {
inline namespace client_v1 {
namespace testing {

namespace {

using client::kMaxBatchGetKeys;
using client::fake::CheckKey;
using client::fake::CheckRow;
using client::fake::Invalid;
using client::fake::kMaxPageSize;

template <typename T>
using AsyncResult = Future<StatusOr<T>>;

}  // namespace

// The rows with their leases and watches, and the errors that tests asked for. The loop's lock
// guards all of it.
class FakeKvClient::Store : public client::fake::FakeStore {
 public:
  explicit Store(uint64_t now_ms)
      : FakeStore(now_ms), coordinator_(std::make_shared<internal::Coordinator>(Host())) {}
  ~Store() {
    coordinator_->Close(Duration(0));
    loop_->Run([this] { leases_.FailWaiters(coordinator_->closed_status()); });
  }

  const std::shared_ptr<internal::Coordinator>& coordinator() const { return coordinator_; }

  // With `pauses`, timers fire only at the end.
  void AdvanceTime(std::chrono::milliseconds time, bool pauses) {
    if (time.count() <= 0) return;
    loop_->Run([&] {
      const uint64_t start_ms = now_ms();
      const MonoTime start = loop_->Now();
      const MonoTime end = loop_->After(time);
      const auto next_event = [&] { return std::min(loop_->next_timer(), leases_.next_end()); };
      while (!pauses && loop_->RunDue() && next_event() < end) {
        MoveTo(next_event(), start_ms + (next_event() - start) / std::chrono::milliseconds(1));
      }
      MoveTo(end, start_ms + static_cast<uint64_t>(time.count()));
    });
  }

  void FailNext(Status error) {
    loop_->Run([&] { failures_.push_back(std::move(error)); });
  }

  void CompactHistory() {
    loop_->Run([this] { watches_.Compact(); });
  }

  client::fake::FakeScans& scans() { return scans_; }

  Status CloseSnapshot(ScanOptions options) {
    Status status;
    loop_->Run([&] { status = scans_.CloseSnapshot(std::move(options)); });
    return status;
  }

  // Runs `call` on the rows, unless it is to fail.
  template <typename T, typename F>
  AsyncResult<T> Run(bool is_write, F call) {
    AsyncResult<T> result;
    loop_->Run([&] {
      const Status error = NextFailure();
      if (!error.ok() && is_write && error.outcome() != Outcome::kNotApplied) (void)call(*this);
      result = MakeReadyFuture(error.ok() ? StatusOr<T>(call(*this)) : StatusOr<T>(error));
      Settle();
    });
    return result;
  }

 private:
  internal::Coordinator::Host Host() {
    internal::Coordinator::Host host;
    host.clock = loop_;
    host.executor = loop_.get();
    host.execute = [this](client::Call call) {
      const bool is_renewal = std::holds_alternative<client::RenewLease>(call.operation);
      Execute(std::move(call), is_renewal ? Status() : NextFailure());
    };
    host.submit = [this](client::Call call) {
      loop_->Post(
          [this, call = std::move(call)]() mutable { Execute(std::move(call), NextFailure()); });
    };
    host.watch_channel = &watches_;
    host.watch_router = {.endpoints = {"fake"},
                         .known_endpoints = [] { return std::vector<std::string>{"fake"}; },
                         .discover = [] {}};
    host.default_timeout = std::chrono::seconds(5);
    host.drive = [loop = loop_] { loop->Run([] {}); };
    return host;
  }

  Status NextFailure() {
    if (failures_.empty()) return Status();
    Status error = std::move(failures_.front());
    failures_.pop_front();
    return error;
  }

  void Execute(client::Call call, const Status& error) {
    if (!error.ok()) {
      loop_->Post([done = std::move(call.done), error]() mutable { done(error); });
      if (error.outcome() == Outcome::kNotApplied) return;
      call.done = [](const StatusOr<client::Result>&) {};
    }
    leases_.Execute(std::move(call));
    Settle();
  }

  void MoveTo(MonoTime time, uint64_t wall_ms) {
    loop_->MoveTo(time);
    SetTime(wall_ms);
    leases_.EndOverdue();
    Settle();
  }

  // Hands free locks over, and tells the watches what has changed.
  void Settle() {
    leases_.ServeWaiters();
    watches_.Publish();
  }

  const std::shared_ptr<client::fake::FakeLoop> loop_ = std::make_shared<client::fake::FakeLoop>();
  client::fake::FakeLeases leases_{*this, *loop_};
  client::fake::FakeWatches watches_{*this, *loop_};
  client::fake::FakeScans scans_{*this};
  std::deque<Status> failures_;
  const std::shared_ptr<internal::Coordinator> coordinator_;
};

FakeKvClient::FakeKvClient()
    : FakeKvClient(std::chrono::system_clock::now().time_since_epoch() /
                   std::chrono::milliseconds(1)) {}
FakeKvClient::FakeKvClient(uint64_t start_ms)
    : KvClient(/*workers=*/nullptr), store_(std::make_unique<Store>(start_ms)) {}
FakeKvClient::~FakeKvClient() = default;

void FakeKvClient::FailNext(Status error) { store_->FailNext(std::move(error)); }
void FakeKvClient::CompactHistory() { store_->CompactHistory(); }

void FakeKvClient::AdvanceTime(std::chrono::milliseconds time) {
  store_->AdvanceTime(time, /*pauses=*/false);
}

void FakeKvClient::Pause(std::chrono::milliseconds time) {
  store_->AdvanceTime(time, /*pauses=*/true);
}

std::shared_ptr<internal::Coordinator> FakeKvClient::coordinator() { return store_->coordinator(); }

AsyncResult<GetResult> FakeKvClient::DoGet(std::string key, ReadOptions) {
  return store_->Run<GetResult>(false, [&](Store& store) -> StatusOr<GetResult> {
    if (Status bad = CheckKey(key); !bad.ok()) return bad;
    std::optional<Entry> entry = store.EntryOf(key);
    if (!entry.has_value()) {
      return Status(StatusCode::kNotFound, "there is no such key", reason::kKeyNotFound);
    }
    return GetResult{*std::move(entry), {}};
  });
}

AsyncResult<BatchGetResult> FakeKvClient::DoBatchGet(std::vector<std::string> keys,
                                                     ReadOptions options) {
  return store_->Run<BatchGetResult>(false, [&](Store& store) -> StatusOr<BatchGetResult> {
    if (Status bad = client::CheckSnapshotLevel(options); !bad.ok()) return bad;
    if (keys.empty() || keys.size() > kMaxBatchGetKeys) {
      return Invalid("1 to 1000 keys, not " + std::to_string(keys.size()));
    }
    BatchGetResult result;
    for (const std::string& key : keys) {
      if (Status bad = CheckKey(key); !bad.ok()) return bad;
      result.entries.push_back(store.EntryOf(key));
    }
    return result;
  });
}

AsyncResult<ScanPage> FakeKvClient::DoScanPage(KeyRange range, ScanOptions options,
                                               bool count_only) {
  return store_->Run<ScanPage>(false, [&](Store& store) {
    return store.scans().ReadPage(range, std::move(options), count_only);
  });
}

Future<Status> FakeKvClient::DoCloseSnapshot(KeyRange /*range*/, ScanOptions options) {
  return MakeReadyFuture(store_->CloseSnapshot(std::move(options)));
}

AsyncResult<PutResult> FakeKvClient::DoPut(std::string key, std::string value,
                                           WriteOptions options) {
  return store_->Run<PutResult>(true, [&](Store& store) -> StatusOr<PutResult> {
    if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return bad;
    if (Status bad = CheckRow(key, value); !bad.ok()) return bad;
    return PutResult{store.Put(key, std::move(value), options.ttl)};
  });
}

AsyncResult<DeleteResult> FakeKvClient::DoDelete(std::string key, WriteOptions options) {
  return store_->Run<DeleteResult>(true, [&](Store& store) -> StatusOr<DeleteResult> {
    if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return bad;
    if (Status bad = CheckKey(key); !bad.ok()) return bad;
    const uint64_t version = store.Delete(key);
    return DeleteResult{version != 0, version};
  });
}

AsyncResult<CasResult> FakeKvClient::DoCompareAndSwap(Condition condition, std::string value,
                                                      WriteOptions options) {
  return store_->Run<CasResult>(true, [&](Store& store) -> StatusOr<CasResult> {
    if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return bad;
    if (Status bad = client::fake::CheckNoRangeCount(condition); !bad.ok()) return bad;
    if (Status bad = CheckRow(condition.key, value); !bad.ok()) return bad;
    if (store.Holds(condition)) {
      return CasResult{true, store.Swap(condition.key, std::move(value), options.ttl),
                       std::nullopt};
    }
    const std::optional<Entry> there = store.EntryOf(condition.key);
    if (!there.has_value()) return CasResult{false, 0, std::nullopt};
    return CasResult{false, there->version, there->value};
  });
}

AsyncResult<IncrementResult> FakeKvClient::DoIncrement(std::string key, int64_t delta,
                                                       WriteOptions options) {
  return store_->Run<IncrementResult>(true, [&](Store& store) -> StatusOr<IncrementResult> {
    if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return bad;
    if (Status bad = CheckKey(key); !bad.ok()) return bad;
    StatusOr<MutationResult> result = store.Apply(Mutation::Increment(key, delta));
    if (!result.ok()) return result.status();
    return IncrementResult{result->number, result->version};
  });
}

AsyncResult<AppendResult> FakeKvClient::DoAppend(std::string key, std::string value,
                                                 WriteOptions options) {
  return store_->Run<AppendResult>(true, [&](Store& store) -> StatusOr<AppendResult> {
    if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return bad;
    if (Status bad = CheckRow(key, value); !bad.ok()) return bad;
    StatusOr<MutationResult> result = store.Apply(Mutation::Append(key, value));
    if (!result.ok()) return result.status();
    return AppendResult{result->version};
  });
}

AsyncResult<DeleteRangeResult> FakeKvClient::DoDeleteRangePage(KeyRange range,
                                                               DeleteRangeOptions options) {
  return store_->Run<DeleteRangeResult>(true, [&](Store& store) -> StatusOr<DeleteRangeResult> {
    const uint32_t limit = options.page_size == 0 ? kMaxPageSize : options.page_size;
    const std::string from = std::max(range.from, options.page_token);
    std::vector<std::string> keys;
    DeleteRangeResult result;
    for (const auto& [key, row] : store.rows()) {
      if (key < from || (!range.to.empty() && key >= range.to)) continue;
      if (keys.size() == limit) {
        result.next_page_token = key;
        break;
      }
      keys.push_back(key);
    }
    for (const std::string& key : keys) (void)store.Delete(key);
    result.deleted = keys.size();
    return result;
  });
}

AsyncResult<BatchResult> FakeKvClient::DoBatch(std::vector<Mutation> mutations,
                                               WriteOptions options) {
  return store_->Run<BatchResult>(true, [&](Store& store) -> StatusOr<BatchResult> {
    if (Status bad = client::CheckTtls(mutations, options); !bad.ok()) return bad;
    StatusOr<TxnResult> txn = store.Txn({.then = std::move(mutations)});
    if (!txn.ok()) return txn.status();
    return BatchResult{std::move(txn->results)};
  });
}

AsyncResult<TxnResult> FakeKvClient::DoTxn(Transaction transaction, WriteOptions options) {
  return store_->Run<TxnResult>(true, [&](Store& store) -> StatusOr<TxnResult> {
    if (Status bad = client::CheckTtls(transaction, options); !bad.ok()) return bad;
    return store.Txn(transaction);
  });
}

}  // namespace testing
}  // namespace client_v1
}  // namespace flotilla
