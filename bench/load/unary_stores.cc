#include "bench/load/unary_stores.h"

#include <utility>

#include "bench/load/unary_calls.h"
#include "bench/load/unary_requests.pb.h"
#include "etcdserverpb/etcd.pb.h"

namespace flotilla::bench {

namespace {

using Kind = Operation::Kind;

void Fill(etcdserverpb::Put& put, std::string key, std::string value) {
  put.set_key(std::move(key));
  put.set_value(std::move(value));
}

class UnaryFlotillaStore final : public Store {
 public:
  explicit UnaryFlotillaStore(const UnaryOptions& options)
      : calls_(options.endpoints, options.connections, options.timeout) {}

  bool Takes(Kind kind) const override {
    return Store::Takes(kind) && kind != Kind::kBatch && kind != Kind::kScan;
  }

 private:
  void Call(Operation operation, Done done) override {
    wire::FlotillaRow row;
    row.set_key(std::move(operation.key));
    row.set_value(std::move(operation.value));
    const bool puts = operation.kind == Kind::kPut;
    if (puts) row.set_ttl_ms(operation.ttl.count());
    calls_.Start(puts ? "/flotilla.v1.KvService/Put" : "/flotilla.v1.KvService/Get", row,
                 std::move(done));
  }

  UnaryCalls calls_;
};

class EtcdStore final : public Store {
 public:
  explicit EtcdStore(const UnaryOptions& options)
      : calls_(options.endpoints, options.connections, options.timeout) {}

 private:
  void Call(Operation operation, Done done) override {
    if (operation.kind == Kind::kPut) {
      etcdserverpb::Put put;
      Fill(put, std::move(operation.key), std::move(operation.value));
      return calls_.Start("/etcdserverpb.KV/Put", put, std::move(done));
    }
    if (operation.kind == Kind::kBatch) {
      etcdserverpb::TxnRequest txn;
      for (auto& [key, value] : operation.batch) {
        Fill(*txn.add_steps()->mutable_put(), std::move(key), std::move(value));
      }
      return calls_.Start("/etcdserverpb.KV/Txn", txn, std::move(done));
    }
    etcdserverpb::RangeRequest range;
    range.set_key(std::move(operation.key));
    range.set_range_end(std::move(operation.scan_end));
    calls_.Start("/etcdserverpb.KV/Range", range, std::move(done));
  }

  UnaryCalls calls_;
};

}  // namespace

std::unique_ptr<Store> NewEtcdStore(const UnaryOptions& options) {
  return std::make_unique<EtcdStore>(options);
}

std::unique_ptr<Store> NewUnaryFlotillaStore(const UnaryOptions& options) {
  return std::make_unique<UnaryFlotillaStore>(options);
}

}  // namespace flotilla::bench
