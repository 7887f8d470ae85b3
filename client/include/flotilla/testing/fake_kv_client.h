// An in-memory store for testing programs that take a KvClient. It keeps the real client's
// contract: versions, conditions, transactions, limits, scan order, paging and snapshots,
// and watches, leases and locks. It behaves like a cluster with one shard, except that watches and
// mirrors get each hash slot's part of a write separately, as they may from a larger cluster.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TESTING_FAKE_KV_CLIENT_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TESTING_FAKE_KV_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "flotilla/kv_client.h"

namespace flotilla {
inline namespace client_v1 {
namespace testing {

// Futures are ready when they are returned, unless they wait for a lock. The fake has no thread: a
// call delivers its events and runs the callbacks before it returns. Those must not wait, as with
// the real client. Thread-safe.
//
// TTLs, renewals, progress reports and LockOptions::wait follow the fake clock. The limits of
// Watcher::Next, Lease::WaitUntilLost and Mirror::Sync are in real time.
class FakeKvClient final : public KvClient {
 public:
  // The fake clock starts at the current time, or at `start_ms` since 1970. Only AdvanceTime and
  // Pause move it.
  FakeKvClient();
  explicit FakeKvClient(uint64_t start_ms);
  ~FakeKvClient() override;

  // Makes the next call fail with `error`. A write is still applied if the error's outcome is
  // kApplied or kUnknown. Repeated calls queue more errors. Watches, the renewals of a handle
  // and the closing of a snapshot never fail this way.
  void FailNext(Status error);

  // Advances the fake clock; a negative time counts as 0. A key or lease is gone once more than its
  // ttl has passed. Handles renew their leases meanwhile.
  void AdvanceTime(std::chrono::milliseconds time);
  // Like AdvanceTime, as if the program were stopped: nothing is renewed until the time has passed.
  void Pause(std::chrono::milliseconds time);

  // Discards all changes so far. A watch or cursor that still needs them gets reason::kCompacted.
  void CompactHistory();

 private:
  class Store;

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
  Future<Status> DoCloseSnapshot(KeyRange range, ScanOptions options) override;

  std::unique_ptr<Store> store_;
};

}  // namespace testing
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TESTING_FAKE_KV_CLIENT_H_
