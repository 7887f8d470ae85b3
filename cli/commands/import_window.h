// Keeps writes in flight and collects their results in record order. After the first failure, every
// call returns that error.
#ifndef FLOTILLA_CLI_COMMANDS_IMPORT_WINDOW_H_
#define FLOTILLA_CLI_COMMANDS_IMPORT_WINDOW_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>

#include "absl/functional/any_invocable.h"
#include "cli/io/client_port.h"
#include "cli/io/progress.h"
#include "cli/records/record.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli {

// The TTL that ends at the record's expiry time, by this machine's clock: 0 for a key without one,
// and nullopt for a key that has expired.
std::optional<std::chrono::milliseconds> TtlOf(const Record& record,
                                               const Environment& environment);

class ImportWindow {
 public:
  ImportWindow(const Environment& environment, DatabaseClients& clients, size_t size,
               std::chrono::milliseconds timeout, Progress& progress);

  // Returns the error of this record or an earlier one, if one is known by now. The parts of a
  // collection must come in order. They count as stored together, once the whole collection is.
  Status Add(Record record);
  // Also discards a collection whose last part has not come.
  Status Drain();
  // The expired records that were left out, up to the first write that is pending or has failed.
  uint64_t expired() const { return expired_; }

 private:
  struct Pending {
    absl::AnyInvocable<Status()> await;
    std::set<std::string>::iterator key;
    size_t bytes = 0;
    size_t input_bytes = 0;
    uint64_t records = 0;
    uint64_t expired_behind = 0;  // records between this write and the next
  };

  absl::Status AddElements(Record& record);
  absl::AnyInvocable<Status()> Send(Record record, std::chrono::milliseconds ttl);
  Status AwaitOldest();
  Status AwaitAll();

  const Environment& environment_;
  DatabaseClients& clients_;
  DatabaseWriters writers_;
  backup::KeyWriter* writer_ = nullptr;  // of the latest collection
  const size_t size_;
  const std::chrono::milliseconds timeout_;
  Progress& progress_;
  std::deque<Pending> writes_;
  std::set<std::string> keys_;  // of writes_
  size_t bytes_ = 0;            // of writes_
  size_t input_bytes_ = 0;      // of the records since the last write began
  uint64_t expired_ = 0;
  Status failed_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_IMPORT_WINDOW_H_
