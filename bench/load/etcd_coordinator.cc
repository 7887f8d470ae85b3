#include <deque>
#include <future>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/status_macros.h"
#include "bench/load/coordinator.h"
#include "bench/load/stream_calls.h"
#include "bench/load/unary_calls.h"
#include "etcdserverpb/etcd.pb.h"

namespace flotilla::bench {

namespace {

// Each connection has one stream for renewals, and one for the watches that share a stream.
class EtcdCoordinator final : public Coordinator {
 public:
  explicit EtcdCoordinator(const UnaryOptions& options)
      : renewals_(options.connections),
        calls_(options.endpoints, options.connections, options.timeout),
        streams_(options.endpoints, options.connections) {
    for (int i = 0; i < options.connections; ++i) OpenWatchStream();
    MutexLock lock(mu_);
    for (Renewals& renewals : renewals_) OpenRenewals(renewals);
  }

  void Watch(WatchSpec spec) override {
    etcdserverpb::WatchRequest request;
    request.mutable_create()->set_key(spec.key);
    request.mutable_create()->set_range_end(spec.end);
    MutexLock lock(mu_);
    watches_.push_back(std::move(spec));
    // Counted from 1, because 0 would leave the choice to the server.
    request.mutable_create()->set_watch_id(std::ssize(watches_));
    const bool shares = watches_.back().shares_stream;
    streams_.Send(shares ? watches_.size() % renewals_.size() : OpenWatchStream(), request);
  }

  absl::StatusOr<std::string> Grant(const std::string& /*key*/) override {
    etcdserverpb::LeaseGrant request;
    request.set_ttl_seconds(kLeaseTtl.count());
    etcdserverpb::Lease lease;
    std::promise<absl::Status> answered;
    std::future<absl::Status> answer = answered.get_future();
    calls_.Start(
        "/etcdserverpb.Lease/LeaseGrant", request,
        [answered = std::move(answered)](const absl::Status& status) mutable {
          answered.set_value(status);
        },
        &lease);
    FLOTILLA_RETURN_IF_ERROR(answer.get());
    return std::to_string(lease.id());
  }

  void Renew(const std::string& lease, Store::Done done) override {
    etcdserverpb::LeaseKeepAlive request;
    request.set_id(std::stoll(lease));
    MutexLock lock(mu_);
    Renewals& renewals = renewals_[next_stream_++ % renewals_.size()];
    renewals.waiting.push_back(std::move(done));
    streams_.Send(renewals.stream, request);
  }

  void LockAndUnlock(const std::string& key, const std::string& lease, OnLocked on_locked,
                     Store::Done done) override {
    etcdserverpb::Lock request;
    request.set_name(key);
    request.set_lease(std::stoll(lease));
    const auto locked = std::make_shared<etcdserverpb::Locked>();
    auto unlock = [this, locked, on_locked = std::move(on_locked),
                   done = std::move(done)](const absl::Status& status) mutable {
      if (!status.ok()) return done(status);
      on_locked(locked->header().revision());
      etcdserverpb::Unlock release;
      release.set_key(locked->key());
      calls_.Start("/v3lockpb.Lock/Unlock", release, std::move(done));
    };
    calls_.Start("/v3lockpb.Lock/Lock", request, std::move(unlock), locked.get());
  }

 private:
  // Of one stream, which answers in order.
  struct Renewals {
    std::deque<Store::Done> waiting;
    size_t stream = 0;
  };

  size_t OpenWatchStream() {
    return streams_.Open("/etcdserverpb.Watch/Watch",
                         {[this](grpc::ByteBuffer& bytes) { OnEvents(bytes); },
                          [this](const absl::Status& why) { FailWatches(why); }});
  }

  void OpenRenewals(Renewals& renewals) {
    renewals.stream = streams_.Open(
        "/etcdserverpb.Lease/LeaseKeepAlive",
        {[this, &renewals](grpc::ByteBuffer& bytes) { OnRenewed(renewals, bytes); },
         [this, &renewals](const absl::Status& why) { FailRenewals(renewals, why); }});
  }

  void OnRenewed(Renewals& renewals, grpc::ByteBuffer& bytes) {
    etcdserverpb::Lease lease;
    const bool lives = ParseMessage(bytes, lease) && lease.ttl_seconds() > 0;
    Store::Done done;
    {
      MutexLock lock(mu_);
      done = std::move(renewals.waiting.front());
      renewals.waiting.pop_front();
    }
    done(lives ? absl::OkStatus() : absl::NotFoundError("a lease has ended"));
  }

  void FailRenewals(Renewals& renewals, const absl::Status& why) {
    std::deque<Store::Done> waiting;
    {
      MutexLock lock(mu_);
      OpenRenewals(renewals);
      waiting.swap(renewals.waiting);
    }
    for (Store::Done& done : waiting) done(why);
  }

  void OnEvents(grpc::ByteBuffer& bytes) {
    if (!ParseMessage(bytes, response_)) return FailWatches(absl::DataLossError("a bad response"));
    if (response_.canceled()) return FailWatches(absl::AbortedError(response_.cancel_reason()));
    MutexLock lock(mu_);
    const WatchSpec& watch = watches_.at(response_.watch_id() - 1);
    if (response_.created()) watch.on_status(absl::OkStatus());
    for (const auto& event : response_.events()) watch.on_put(event.row().value());
  }

  void FailWatches(const absl::Status& why) {
    MutexLock lock(mu_);
    for (const WatchSpec& watch : watches_) watch.on_status(why);
  }

  Mutex mu_;  // guards the next three
  std::vector<Renewals> renewals_;
  std::vector<WatchSpec> watches_;
  size_t next_stream_ = 0;
  etcdserverpb::WatchResponse response_;  // reused by the polling thread, which saves allocations
  UnaryCalls calls_;
  StreamCalls streams_;
};

}  // namespace

std::unique_ptr<Coordinator> NewEtcdCoordinator(const UnaryOptions& options) {
  return std::make_unique<EtcdCoordinator>(options);
}

}  // namespace flotilla::bench
