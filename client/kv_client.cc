#include "flotilla/kv_client.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "sharding/slot.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

// A subclass of KvClient may predate an operation, and answer as if it had not been asked.
Status MissingResult() {
  return Status({.code = StatusCode::kInternal,
                 .message = "the answer lacks the result of an operation",
                 .reason = "INTERNAL",
                 .outcome = Outcome::kUnknown});
}

}  // namespace

uint16_t HashSlot(std::string_view key) { return sharding::SlotOf(key).value; }

KvClient::~KvClient() { CloseTransactions(); }

StatusOr<uint64_t> KvClient::Count(const KeyRange& range, ScanOptions options) {
  uint64_t count = 0;
  const uint64_t limit = options.limit;
  options.keep_snapshot = false;  // the caller gets no token to close it with
  while (true) {
    if (limit != 0) options.limit = limit - count;
    StatusOr<ScanPage> page = DoScanPage(range, options, /*count_only=*/true).get();
    if (!page.ok()) return page.status();
    count += page->count;
    options.page_token = std::move(page->next_page_token);
    // A server may count to the end of its page.
    if (limit != 0 && count >= limit) {
      if (options.snapshot && !options.page_token.empty()) (void)DoCloseSnapshot(range, options);
      return limit;
    }
    if (options.page_token.empty()) return count;
  }
}

Future<StatusOr<CompareAndDeleteResult>> KvClient::CompareAndDeleteAsync(Condition condition,
                                                                         WriteOptions options) {
  Transaction transaction;
  transaction.Then(Mutation::Delete(condition.key));
  transaction.If(std::move(condition)).ElseGetCurrent();
  return DoTxn(std::move(transaction), std::move(options))
      .then([](StatusOr<TxnResult> txn) -> StatusOr<CompareAndDeleteResult> {
        if (!txn.ok()) return txn.status();
        if (txn->results.empty()) return MissingResult();
        MutationResult& only = txn->results.front();
        CompareAndDeleteResult result{txn->conditions_held, only.version};
        if (only.entry.has_value()) result.current = std::move(only.entry->value);
        return result;
      });
}

Future<StatusOr<ExpireResult>> KvClient::ExpireAsync(std::string key, std::chrono::milliseconds ttl,
                                                     WriteOptions options) {
  return DoBatch({Mutation::Expire(std::move(key), ttl)}, std::move(options))
      .then([](StatusOr<BatchResult> batch) -> StatusOr<ExpireResult> {
        if (!batch.ok()) return batch.status();
        if (batch->results.empty()) return MissingResult();
        return ExpireResult{!batch->results.front().not_found, batch->results.front().version};
      });
}

StatusOr<DeleteRangeResult> KvClient::DeleteRange(const KeyRange& range,
                                                  DeleteRangeOptions options) {
  DeleteRangeResult total;
  while (true) {
    StatusOr<DeleteRangeResult> page = DoDeleteRangePage(range, options).get();
    if (!page.ok()) {
      const Status& error = page.status();
      // The outcome is unknown once a page is deleted while others may remain.
      const bool nothing = total.deleted == 0 && error.outcome() == Outcome::kNotApplied;
      Status::Fields fields{error.code(),        error.message(),
                            error.reason(),      nothing ? Outcome::kNotApplied : Outcome::kUnknown,
                            error.retry_after(), error.details()};
      fields.details.emplace_back("deleted", std::to_string(total.deleted));
      return Status(std::move(fields));
    }
    total.deleted += page->deleted;
    if (page->next_page_token.empty()) return total;
    options.page_token = std::move(page->next_page_token);
  }
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the overrides keep their arguments
Future<StatusOr<RedisResult>> KvClient::DoRedis(RedisCall /*call*/, RedisOptions /*options*/) {
  return MakeReadyFuture(StatusOr<RedisResult>(
      Status(StatusCode::kUnimplemented, "this client runs no Redis commands", "UNSUPPORTED")));
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the overrides keep their arguments
Future<Status> KvClient::DoCloseSnapshot(KeyRange /*range*/, ScanOptions /*options*/) {
  return MakeReadyFuture(Status());
}

}  // namespace client_v1
}  // namespace flotilla
