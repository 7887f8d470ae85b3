// Keeps puts in flight and collects their results in record order. After the first failure, every
// call returns that error.
#ifndef FLOTILLA_CLI_COMMANDS_IMPORT_WINDOW_H_
#define FLOTILLA_CLI_COMMANDS_IMPORT_WINDOW_H_

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "cli/io/progress.h"
#include "cli/records/record.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli {

// The ttl that ends at the record's expiry time, by this machine's clock: 0 for a key that stays,
// and nullopt for one that has expired.
inline std::optional<std::chrono::milliseconds> TtlOf(const Record& record,
                                                      const Environment& environment) {
  using std::chrono::milliseconds;
  if (record.expire_time_ms == 0) return milliseconds(0);
  const auto now = std::chrono::floor<milliseconds>(environment.wall_time().time_since_epoch());
  const milliseconds end(std::min<uint64_t>(record.expire_time_ms, milliseconds::max().count()));
  return end > now ? std::optional(end - now) : std::nullopt;
}

class ImportWindow {
 public:
  ImportWindow(const Environment& environment, KvClient& client, size_t size,
               std::chrono::milliseconds timeout, Progress& progress)
      : environment_(environment), client_(client), size_(size), progress_(progress) {
    options_.timeout = timeout;
  }

  // Returns the error of an earlier record, if one is known by now.
  Status Add(Record record) {
    // Two puts of one key in flight could be applied in either order.
    while (keys_.contains(record.key)) {
      if (Status failed = AwaitOldest(); !failed.ok()) return failed;
    }
    while (puts_.size() >= size_ || (bytes_ > kBytesInFlightMax && !puts_.empty())) {
      if (Status failed = AwaitOldest(); !failed.ok()) return failed;
    }
    // The waits above come first, because they would lengthen the key's life.
    const std::optional<std::chrono::milliseconds> ttl = TtlOf(record, environment_);
    if (!ttl.has_value()) {
      ++(puts_.empty() ? expired_ : puts_.back().expired_behind);
      return Status();
    }
    options_.ttl = *ttl;
    Pending& pending = puts_.emplace_back();
    pending.bytes = record.key.size() + record.value.size();
    bytes_ += pending.bytes;
    pending.input_bytes = record.input_bytes;
    pending.key = keys_.insert(record.key).first;
    pending.put = client_.PutAsync(std::move(record.key), std::move(record.value), options_);
    return Status();
  }
  Status Drain() {
    while (failed_.ok() && !puts_.empty()) {
      (void)AwaitOldest();
    }
    return failed_;
  }
  // The expired records that were left out, up to the first put that is pending or has failed.
  uint64_t expired() const { return expired_; }

 private:
  static constexpr size_t kBytesInFlightMax = 64 << 20;

  struct Pending {
    Future<StatusOr<PutResult>> put;
    std::set<std::string>::iterator key;
    size_t bytes = 0;
    size_t input_bytes = 0;
    uint64_t expired_behind = 0;  // records between this put and the next
  };

  Status AwaitOldest() {
    if (!failed_.ok()) return failed_;
    Pending oldest = std::move(puts_.front());
    puts_.pop_front();
    bytes_ -= oldest.bytes;
    keys_.erase(oldest.key);
    failed_ = oldest.put.get().status();
    if (!failed_.ok()) return failed_;
    progress_.Add(oldest.input_bytes);
    expired_ += oldest.expired_behind;
    return Status();
  }

  const Environment& environment_;
  KvClient& client_;
  const size_t size_;
  WriteOptions options_;
  Progress& progress_;
  std::deque<Pending> puts_;
  std::set<std::string> keys_;  // of puts_
  size_t bytes_ = 0;            // of puts_
  uint64_t expired_ = 0;
  Status failed_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_IMPORT_WINDOW_H_
