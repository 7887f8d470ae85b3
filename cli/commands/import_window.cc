#include "cli/commands/import_window.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"

namespace flotilla::cli {

namespace {

constexpr size_t kImportBytesInFlightMax = 64 << 20;

}  // namespace

std::optional<std::chrono::milliseconds> TtlOf(const Record& record,
                                               const Environment& environment) {
  using std::chrono::milliseconds;
  if (record.expire_time_ms == 0) return milliseconds(0);
  const auto now = std::chrono::floor<milliseconds>(environment.wall_time().time_since_epoch());
  const milliseconds end(std::min<uint64_t>(record.expire_time_ms, milliseconds::max().count()));
  return end > now ? std::optional(end - now) : std::nullopt;
}

ImportWindow::ImportWindow(const Environment& environment, DatabaseClients& clients, size_t size,
                           std::chrono::milliseconds timeout, Progress& progress)
    : environment_(environment),
      clients_(clients),
      writers_(clients, timeout, /*overwrite=*/true),
      size_(size),
      timeout_(timeout),
      progress_(progress) {}

Status ImportWindow::Add(Record record) {
  input_bytes_ += record.input_bytes;
  const bool is_collection = record.collection.has_value();
  if (is_collection) {
    if (const absl::Status added = AddElements(record); !added.ok()) {
      // The records before this collection decide how many are stored.
      if (AwaitAll().ok()) failed_ = FromAbsl(added);
      return failed_;
    }
    if (record.collection->has_more) return Status();
  }
  // Two writes of one key in flight could be applied in either order.
  while (keys_.contains(record.key)) {
    if (Status failed = AwaitOldest(); !failed.ok()) return failed;
  }
  while (writes_.size() >= size_ || (bytes_ > kImportBytesInFlightMax && !writes_.empty())) {
    if (Status failed = AwaitOldest(); !failed.ok()) return failed;
  }
  const size_t input_bytes = std::exchange(input_bytes_, 0);
  const uint64_t records = is_collection ? record.collection->number : 1;
  // The waits above come first, because they would lengthen the key's life.
  const std::optional<std::chrono::milliseconds> ttl = TtlOf(record, environment_);
  if (!ttl.has_value()) {
    if (is_collection) writer_->DiscardCollection();
    (writes_.empty() ? expired_ : writes_.back().expired_behind) += records;
    return Status();
  }
  Pending& pending = writes_.emplace_back();
  pending.bytes = is_collection ? input_bytes : record.key.size() + record.value.size();
  bytes_ += pending.bytes;
  pending.input_bytes = input_bytes;
  pending.records = records;
  pending.key = keys_.insert(record.key).first;
  pending.await = Send(std::move(record), *ttl);
  return Status();
}

absl::Status ImportWindow::AddElements(Record& record) {
  CollectionPart& part = *record.collection;
  FLOTILLA_ASSIGN_OR_RETURN(writer_, writers_.Get(record.database));
  if (part.number == 1) writer_->BeginCollection(record.key, part.type);
  for (backup::Element& element : part.elements) {
    FLOTILLA_RETURN_IF_ERROR(writer_->AddElement(std::move(element)));
  }
  return absl::OkStatus();
}

absl::AnyInvocable<Status()> ImportWindow::Send(Record record, std::chrono::milliseconds ttl) {
  if (record.collection.has_value()) {
    return [collection = writer_->FinishCollection(ttl)]() mutable {
      return FromAbsl(collection().status());
    };
  }
  const StatusOr<KvClient*> client = clients_.Get(record.database);
  if (!client.ok()) return [client] { return client.status(); };
  WriteOptions options;
  options.timeout = timeout_;
  options.ttl = ttl;
  return [put = (*client)->PutAsync(std::move(record.key), std::move(record.value),
                                    std::move(options))]() mutable { return put.get().status(); };
}

Status ImportWindow::Drain() {
  // After a failure the cluster may be out of reach, and the temporary key expires anyway.
  if (AwaitAll().ok() && writer_ != nullptr) writer_->DiscardCollection();
  return failed_;
}

Status ImportWindow::AwaitAll() {
  while (failed_.ok() && !writes_.empty()) (void)AwaitOldest();
  return failed_;
}

Status ImportWindow::AwaitOldest() {
  if (!failed_.ok()) return failed_;
  Pending oldest = std::move(writes_.front());
  writes_.pop_front();
  bytes_ -= oldest.bytes;
  keys_.erase(oldest.key);
  failed_ = oldest.await();
  if (!failed_.ok()) return failed_;
  progress_.Add(oldest.input_bytes);
  for (uint64_t part = 1; part < oldest.records; ++part) progress_.Add(0);
  expired_ += oldest.expired_behind;
  return Status();
}

}  // namespace flotilla::cli
