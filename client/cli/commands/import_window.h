// Keeps puts in flight and collects their results in record order. After the first failure, every
// call returns that error.
#ifndef FLOTILLA_CLIENT_CLI_COMMANDS_IMPORT_WINDOW_H_
#define FLOTILLA_CLIENT_CLI_COMMANDS_IMPORT_WINDOW_H_

#include <chrono>
#include <deque>
#include <set>
#include <string>
#include <utility>

#include "client/cli/io/progress.h"
#include "client/cli/records/record.h"
#include "flotilla/kv_client.h"

namespace flotilla::client::cli {

class ImportWindow {
 public:
  ImportWindow(KvClient& client, size_t size, std::chrono::milliseconds timeout, Progress& progress)
      : client_(client), size_(size), progress_(progress) {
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

 private:
  static constexpr size_t kBytesInFlightMax = 64 << 20;

  struct Pending {
    Future<StatusOr<PutResult>> put;
    std::set<std::string>::iterator key;
    size_t bytes = 0;
    size_t input_bytes = 0;
  };

  Status AwaitOldest() {
    if (!failed_.ok()) return failed_;
    Pending oldest = std::move(puts_.front());
    puts_.pop_front();
    bytes_ -= oldest.bytes;
    keys_.erase(oldest.key);
    failed_ = oldest.put.get().status();
    if (failed_.ok()) progress_.Add(oldest.input_bytes);
    return failed_;
  }

  KvClient& client_;
  const size_t size_;
  WriteOptions options_;
  Progress& progress_;
  std::deque<Pending> puts_;
  std::set<std::string> keys_;  // of puts_
  size_t bytes_ = 0;            // of puts_
  Status failed_;
};

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLIENT_CLI_COMMANDS_IMPORT_WINDOW_H_
