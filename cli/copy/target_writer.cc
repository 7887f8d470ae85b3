#include "cli/copy/target_writer.h"

#include <algorithm>
#include <random>

#include "base/status_macros.h"
#include "cli/copy/flotilla_store.h"

namespace flotilla::cli::copy {

namespace {

absl::Status CreatedMeanwhile() {
  return absl::AbortedError("another client is writing the same keys in the target");
}

}  // namespace

TargetWriter::TargetWriter(KvClient& client, const Clock& clock, Options options)
    : client_(client),
      clock_(clock),
      options_(std::move(options)),
      collections_(*this, Random(std::random_device()()),
                   {.overwrite = options_.overwrite,
                    .part_bytes = std::min<size_t>(backup::kCollectionPartBytes,
                                                   options_.max_command_bytes / 2)}) {}

absl::Status TargetWriter::Put(const std::string& key, Item item, Store& source) {
  if (item.kind != Item::Kind::kString) return PutCollection(key, item, source);
  const size_t bytes = key.size() + item.ByteSize();
  WriteOptions options{.ttl = TtlOf(item)};
  FLOTILLA_ASSIGN_OR_RETURN(options.timeout, Timeout());
  if (options_.overwrite) {
    return Track(bytes, [put = client_.PutAsync(key, std::move(item.value), options)]() mutable {
      return ClusterError(put.get().status());
    });
  }
  auto future = client_.CompareAndSwapAsync(Condition::Absent(key), std::move(item.value), options);
  return Track(bytes, [put = std::move(future)]() mutable {
    const StatusOr<CasResult> result = put.get();
    return result.ok() && !result->swapped ? CreatedMeanwhile() : ClusterError(result.status());
  });
}

absl::Status TargetWriter::PutCollection(const std::string& key, const Item& collection,
                                         Store& source) {
  collections_.BeginCollection(key, collection.type);
  absl::Status added = ForEachElement(source, key, collection, [&](Element element) {
    return collections_.AddElement(std::move(element));
  });
  // An element may have outgrown the limits since the collection was measured.
  if (absl::IsInvalidArgument(added)) added = absl::AbortedError(added.message());
  if (!added.ok()) {
    collections_.DiscardCollection();
    return DeferIfFull(std::move(added));
  }
  return Track(key.size() + collection.ByteSize(),
               [put = collections_.FinishCollection(TtlOf(collection))]() mutable {
                 const absl::StatusOr<backup::KeyOutcome> outcome = put();
                 return outcome.ok() && *outcome == backup::KeyOutcome::kSkipped
                            ? CreatedMeanwhile()
                            : outcome.status();
               });
}

absl::Status TargetWriter::Delete(const std::string& key) {
  FLOTILLA_ASSIGN_OR_RETURN(const Millis timeout, Timeout());
  return Track(key.size(), [deletion = client_.DeleteAsync(key, {.timeout = timeout})]() mutable {
    return ClusterError(deletion.get().status());
  });
}

absl::Status TargetWriter::Flush() {
  absl::Status status;
  while (!writes_.empty()) status.Update(AwaitOldest());
  status.Update(std::exchange(no_space_, absl::OkStatus()));
  return status;
}

backup::Pending<std::vector<std::string>> TargetWriter::Write(kv::redis::Call call) {
  using Replies = absl::StatusOr<std::vector<std::string>>;
  const absl::StatusOr<Millis> timeout = Timeout();
  if (!timeout.ok()) return [timeout]() -> Replies { return timeout.status(); };
  RedisCall converted{.commands = std::move(call.commands)};
  for (const auto& watched : call.watched)
    converted.watched.push_back({watched.key, watched.version});
  return [sent = client_.RedisAsync(std::move(converted),
                                    {.timeout = *timeout})]() mutable -> Replies {
    StatusOr<RedisResult> result = sent.get();
    if (!result.ok()) return ClusterError(result.status());
    return std::move(result->replies);
  };
}

backup::Pending<std::vector<std::string>> TargetWriter::Read(kv::redis::Words command) {
  return Write({.commands = {std::move(command)}});
}

absl::StatusOr<Millis> TargetWriter::Timeout() const {
  const Millis left = options_.time_left();
  if (left <= Millis(0)) return absl::UnavailableError("the copy's lock in the target has expired");
  return left;
}

Millis TargetWriter::TtlOf(const Item& item) const {
  // A TTL of 0 would make the key permanent.
  return item.expiry.has_value() ? std::max(TimeUntil(clock_, *item.expiry), Millis(1)) : Millis(0);
}

absl::Status TargetWriter::Track(size_t bytes, Await await) {
  constexpr size_t kBytesPerWrite = 1 << 10;
  bytes_ += writes_.emplace_back(kBytesPerWrite + bytes, std::move(await)).first;
  while (bytes_ > 2 * kPageBytes) FLOTILLA_RETURN_IF_ERROR(AwaitOldest());
  return absl::OkStatus();
}

absl::Status TargetWriter::AwaitOldest() {
  auto [bytes, await] = std::move(writes_.front());
  writes_.pop_front();
  bytes_ -= bytes;
  return DeferIfFull(await());
}

absl::Status TargetWriter::DeferIfFull(absl::Status status) {
  if (!IsTargetFull(status)) return status;
  no_space_ = std::move(status);
  return absl::OkStatus();
}

}  // namespace flotilla::cli::copy
