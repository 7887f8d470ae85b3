// The key-value interface. Client (client.h) talks to a cluster; FakeKvClient
// (testing/fake_kv_client.h) keeps everything in memory for your own tests.
//
// Every call that takes one request has a synchronous form and one that returns a Future.
// Thread-safe.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_KV_CLIENT_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_KV_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "flotilla/coordination.h"
#include "flotilla/export.h"
#include "flotilla/future.h"
#include "flotilla/redis.h"
#include "flotilla/scan.h"
#include "flotilla/status.h"
#include "flotilla/tx.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

// The hash slot of a key, in [0, 16384): CRC16 of its {hash tag}, or of the whole key. Keys of one
// slot stay in one shard, so a transaction on them is as fast as a single write.
FLOTILLA_EXPORT uint16_t HashSlot(std::string_view key);

class KvClient;

namespace internal {

// Tells `client` that this thread will do nothing but wait for its next call.
class FLOTILLA_EXPORT BlockingCall {
 public:
  explicit BlockingCall(const KvClient* client);
  BlockingCall(const BlockingCall&) = delete;
  BlockingCall& operator=(const BlockingCall&) = delete;
  ~BlockingCall();
};

}  // namespace internal

// Reads are linearizable unless their options say otherwise. Writes are exactly-once: the client
// retries them until the timeout, and each takes effect at most once. Status::outcome tells whether
// a failed write was applied. The calls for watches, leases and locks are in coordination.h.
class FLOTILLA_EXPORT KvClient : public CoordinationClient {
 public:
  KvClient();
  KvClient(const KvClient&) = delete;
  KvClient& operator=(const KvClient&) = delete;
  ~KvClient() override;

  // NOT_FOUND (reason::kKeyNotFound) when there is no such key.
  StatusOr<GetResult> Get(std::string key, ReadOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return GetAsync(std::move(key), std::move(options)).get();
  }
  Future<StatusOr<GetResult>> GetAsync(std::string key, ReadOptions options = ReadOptions()) {
    return DoGet(std::move(key), std::move(options));
  }

  // Reads up to 1,000 keys. Keys that share a hash slot are read atomically, and with
  // ReadOptions::snapshot all of them are.
  StatusOr<BatchGetResult> BatchGet(std::vector<std::string> keys, ReadOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return BatchGetAsync(std::move(keys), std::move(options)).get();
  }
  Future<StatusOr<BatchGetResult>> BatchGetAsync(std::vector<std::string> keys,
                                                 ReadOptions options = ReadOptions()) {
    return DoBatchGet(std::move(keys), std::move(options));
  }

  // Returns the entries in key order, as a range that fetches pages on demand.
  ScanRange Scan(KeyRange range, ScanOptions options = {}) {
    return ScanRange(*this, std::move(range), std::move(options));
  }
  // Fetches one page. Continue with its next_page_token.
  Future<StatusOr<ScanPage>> ScanPageAsync(KeyRange range, ScanOptions options = ScanOptions()) {
    return DoScanPage(std::move(range), std::move(options), /*count_only=*/false);
  }
  // Ends the snapshot of a scan whose remaining pages nobody will fetch, so that the cluster need
  // not keep it for another minute. Pass the scan's range and options, with its latest page token.
  // Scan and Count do this themselves.
  Future<Status> CloseSnapshotAsync(KeyRange range, ScanOptions options) {
    return DoCloseSnapshot(std::move(range), std::move(options));
  }
  // Counts keys page by page, like a scan. Respects options.limit.
  StatusOr<uint64_t> Count(const KeyRange& range, ScanOptions options = {});

  StatusOr<PutResult> Put(std::string key, std::string value, WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return PutAsync(std::move(key), std::move(value), std::move(options)).get();
  }
  Future<StatusOr<PutResult>> PutAsync(std::string key, std::string value,
                                       WriteOptions options = WriteOptions()) {
    return DoPut(std::move(key), std::move(value), std::move(options));
  }

  // Deleting an absent key succeeds, with DeleteResult::found false.
  StatusOr<DeleteResult> Delete(std::string key, WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return DeleteAsync(std::move(key), std::move(options)).get();
  }
  Future<StatusOr<DeleteResult>> DeleteAsync(std::string key,
                                             WriteOptions options = WriteOptions()) {
    return DoDelete(std::move(key), std::move(options));
  }

  // Writes `value` to the condition's key if the condition holds. Otherwise the call succeeds with
  // CasResult::swapped false.
  StatusOr<CasResult> CompareAndSwap(Condition condition, std::string value,
                                     WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return CompareAndSwapAsync(std::move(condition), std::move(value), std::move(options)).get();
  }
  Future<StatusOr<CasResult>> CompareAndSwapAsync(Condition condition, std::string value,
                                                  WriteOptions options = WriteOptions()) {
    return DoCompareAndSwap(std::move(condition), std::move(value), std::move(options));
  }

  // Deletes the condition's key if the condition holds. Otherwise the call succeeds with
  // CompareAndDeleteResult::conditions_held false.
  StatusOr<CompareAndDeleteResult> CompareAndDelete(Condition condition,
                                                    WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return CompareAndDeleteAsync(std::move(condition), std::move(options)).get();
  }
  Future<StatusOr<CompareAndDeleteResult>> CompareAndDeleteAsync(
      Condition condition, WriteOptions options = WriteOptions());

  // Makes an existing key expire after `ttl`, or never if that is 0. The key keeps its value and
  // gets a new version. An absent key stays absent, with ExpireResult::found false.
  StatusOr<ExpireResult> Expire(std::string key, std::chrono::milliseconds ttl,
                                WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return ExpireAsync(std::move(key), ttl, std::move(options)).get();
  }
  Future<StatusOr<ExpireResult>> ExpireAsync(std::string key, std::chrono::milliseconds ttl,
                                             WriteOptions options = WriteOptions());

  // Returns the new value for the current entry, which is nullopt for an absent key.
  using Change = std::function<StatusOr<std::string>(const std::optional<Entry>& current)>;
  // Reads the key, and writes what `change` returns unless the key has changed meanwhile. In that
  // case it backs off and starts again, so `change` may run several times, on the calling thread.
  // Any error, including one from `change`, ends the update and is returned as it is.
  StatusOr<UpdateResult> Update(const std::string& key, const Change& change,
                                const UpdateOptions& options = {});

  // Adds to a signed 64-bit integer stored as decimal text; an absent key counts as 0. A
  // non-numeric value (FAILED_PRECONDITION) or an overflow (OUT_OF_RANGE) leaves the key unchanged.
  StatusOr<IncrementResult> Increment(std::string key, int64_t delta = 1,
                                      WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return IncrementAsync(std::move(key), delta, std::move(options)).get();
  }
  Future<StatusOr<IncrementResult>> IncrementAsync(std::string key, int64_t delta = 1,
                                                   WriteOptions options = WriteOptions()) {
    return DoIncrement(std::move(key), delta, std::move(options));
  }

  // Concatenates; an absent key counts as empty.
  StatusOr<AppendResult> Append(std::string key, std::string value, WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return AppendAsync(std::move(key), std::move(value), std::move(options)).get();
  }
  Future<StatusOr<AppendResult>> AppendAsync(std::string key, std::string value,
                                             WriteOptions options = WriteOptions()) {
    return DoAppend(std::move(key), std::move(value), std::move(options));
  }

  // Deletes the whole range page by page, so it is not atomic. After a failure with the outcome
  // kUnknown some pages may be gone; the status detail "deleted" counts the confirmed deletions.
  StatusOr<DeleteRangeResult> DeleteRange(const KeyRange& range, DeleteRangeOptions options = {});
  // Deletes one page, atomically within each shard. Continue with its next_page_token.
  Future<StatusOr<DeleteRangeResult>> DeleteRangePageAsync(
      KeyRange range, DeleteRangeOptions options = DeleteRangeOptions()) {
    return DoDeleteRangePage(std::move(range), std::move(options));
  }

  // Applies up to 4,096 operations to any keys, atomically and in order. Below cluster version 3 it
  // takes 256 operations in one hash slot.
  StatusOr<BatchResult> Batch(std::vector<Mutation> mutations, WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return BatchAsync(std::move(mutations), std::move(options)).get();
  }
  Future<StatusOr<BatchResult>> BatchAsync(std::vector<Mutation> mutations,
                                           WriteOptions options = WriteOptions()) {
    return DoBatch(std::move(mutations), std::move(options));
  }

  StatusOr<TxnResult> Txn(Transaction transaction, WriteOptions options = {}) {
    const internal::BlockingCall blocking(this);
    return TxnAsync(std::move(transaction), std::move(options)).get();
  }
  Future<StatusOr<TxnResult>> TxnAsync(Transaction transaction,
                                       WriteOptions options = WriteOptions()) {
    return DoTxn(std::move(transaction), std::move(options));
  }

  using TxFunction = std::function<Status(Tx& tx)>;
  // Runs `function` as one strictly serializable transaction (tx.h), and commits its writes if it
  // returns OK. If another writer has changed what it read, Transact backs off and runs it again,
  // on the calling thread, so it must have no other effects. Past the limits of `options` the
  // result is ABORTED (reason::kConflict). It never runs again after a commit whose outcome is
  // unknown.
  //
  // An attempt that is going to conflict may read values that never existed together. So an error
  // or exception of the function reaches the caller only once its reads have proved current.
  Status Transact(const TxFunction& function, const TransactOptions& options = {});
  // Runs Transact on one of the client's worker threads, so continuations and coroutines may call
  // it. Whatever `function` refers to must last until the future is ready. An exception of the
  // function becomes an INTERNAL error.
  Future<Status> TransactAsync(TxFunction function, TransactOptions options = TransactOptions());
  // The same. It lets g++ 12 warn of a lambda that it would corrupt (await_check.h).
  template <typename F, typename = std::enable_if_t<!std::is_trivially_destructible_v<F>>>
  Future<Status> TransactAsync(F&& function, TransactOptions options = TransactOptions(),
                               const internal::AwaitCheck& /*check*/ = internal::AwaitCheck()) {
    return TransactAsync(TxFunction(std::forward<F>(function)), std::move(options));
  }

  // Runs Redis commands, such as those on hashes. UNIMPLEMENTED: the node runs an older release, or
  // this client is not a Client.
  Future<StatusOr<RedisResult>> RedisAsync(RedisCall call, RedisOptions options = RedisOptions()) {
    return DoRedis(std::move(call), std::move(options));
  }

 protected:
  // For the library's own clients. With null, TransactAsync runs on the calling thread.
  explicit KvClient(std::shared_ptr<internal::TransactWorkers> workers);

  // For a client that is only a handle of `inner`, and may end before it. TransactAsync then runs
  // on `inner`.
  explicit KvClient(KvClient* inner);

  // Fails the calls of TransactAsync that are waiting, and waits for the attempts that are running.
  // A subclass that may be destroyed during such a call must begin its destructor with this.
  void CloseTransactions();

 private:
  // Users subclass KvClient, so a new call builds on these or has a default implementation.
  virtual Future<StatusOr<GetResult>> DoGet(std::string key, ReadOptions options) = 0;
  virtual Future<StatusOr<BatchGetResult>> DoBatchGet(std::vector<std::string> keys,
                                                      ReadOptions options) = 0;
  // With count_only the page has a count and no entries.
  virtual Future<StatusOr<ScanPage>> DoScanPage(KeyRange range, ScanOptions options,
                                                bool count_only) = 0;
  virtual Future<StatusOr<PutResult>> DoPut(std::string key, std::string value,
                                            WriteOptions options) = 0;
  virtual Future<StatusOr<DeleteResult>> DoDelete(std::string key, WriteOptions options) = 0;
  virtual Future<StatusOr<CasResult>> DoCompareAndSwap(Condition condition, std::string value,
                                                       WriteOptions options) = 0;
  virtual Future<StatusOr<IncrementResult>> DoIncrement(std::string key, int64_t delta,
                                                        WriteOptions options) = 0;
  virtual Future<StatusOr<AppendResult>> DoAppend(std::string key, std::string value,
                                                  WriteOptions options) = 0;
  virtual Future<StatusOr<DeleteRangeResult>> DoDeleteRangePage(KeyRange range,
                                                                DeleteRangeOptions options) = 0;
  virtual Future<StatusOr<BatchResult>> DoBatch(std::vector<Mutation> mutations,
                                                WriteOptions options) = 0;
  virtual Future<StatusOr<TxnResult>> DoTxn(Transaction transaction, WriteOptions options) = 0;
  virtual Future<StatusOr<RedisResult>> DoRedis(RedisCall call, RedisOptions options);
  virtual Future<Status> DoCloseSnapshot(KeyRange range, ScanOptions options);

  std::shared_ptr<internal::AttemptQueue> retry_queue_;  // of Transact
  std::shared_ptr<internal::TransactWorkers> transact_workers_;
  KvClient* const inner_ = nullptr;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_KV_CLIENT_H_
