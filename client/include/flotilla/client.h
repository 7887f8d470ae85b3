// The client of a Flotilla cluster.
//
//   auto client = flotilla::Client::Connect("localhost:6170");
//   if (!client.ok()) return Fail(client.status());
//   auto put = (*client)->Put("greeting", "hello");
//
// A Client owns all its state, so the library needs no global setup or cleanup. It runs one thread,
// connects to the nodes that it needs, and batches the calls of all threads. A program may exit at
// any moment.
//
// If a process forks while a client is open, all calls in the child fail with reason::kForked.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLIENT_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLIENT_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "flotilla/cluster_status.h"
#include "flotilla/credentials.h"
#include "flotilla/export.h"
#include "flotilla/future.h"
#include "flotilla/kv_client.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

struct ClientOptions {
  // The default timeout of a call, including its retries.
  std::chrono::milliseconds timeout{5000};
  // The client switches to another node when its node has been silent for this long.
  std::chrono::milliseconds attempt_timeout{500};
  // The delay between retries doubles from backoff_min to backoff_max, with jitter.
  std::chrono::milliseconds backoff_min{10};
  std::chrono::milliseconds backoff_max{500};
  // The limit on the keys and values of all pending calls. Beyond it, calls fail at once with
  // RESOURCE_EXHAUSTED (reason::kClientOverloaded).
  size_t max_pending_bytes = 256 << 20;
  Credentials credentials{};
  // The zone that this program runs in, as in the nodes' --zone. Stale reads then go to a replica
  // in that zone, if there is one that answers.
  std::string zone{};
  // The Redis database of all keys, from 0 to 15. Only database 0 has watches, leases and locks.
  uint32_t database = 0;
};

class FLOTILLA_EXPORT Client final : public KvClient {
 public:
  // `endpoints` lists some nodes as "host:port", separated by commas; the client discovers the
  // rest. Returns without waiting for a connection, so an unreachable cluster fails the first call.
  // INVALID_ARGUMENT: an endpoint or option is malformed.
  static StatusOr<std::unique_ptr<Client>> Connect(std::string_view endpoints,
                                                   ClientOptions options = {});

  // Fails pending calls with reason::kClientClosed; a write that was already sent gets the outcome
  // UNKNOWN. Watches end and leases count as lost, with the same reason; their handles stay usable.
  // Returns within a second, whatever the network does, but waits for running functions of
  // TransactAsync. No other thread may be inside a call of the client itself. If continuations keep
  // starting new calls meanwhile, the last ones are destroyed without running.
  //
  // In a continuation, a callback or a function of TransactAsync, it returns at once and the rest
  // follows in the background. The continuations that run then must not use the client.
  ~Client() override;

  // Requests the status of every node in parallel.
  ClusterStatus DescribeCluster(std::chrono::milliseconds timeout = std::chrono::seconds(2));

 private:
  class Impl;
  explicit Client(std::unique_ptr<Impl> impl);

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

  std::unique_ptr<Impl> impl_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLIENT_H_
