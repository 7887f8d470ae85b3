// Writes whole keys into a cluster that is in use, with Redis commands in ordinary writes. A key
// appears complete or not at all, and the shard decides whether it already exists.
#ifndef FLOTILLA_BACKUP_KEY_WRITER_H_
#define FLOTILLA_BACKUP_KEY_WRITER_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/random.h"
#include "kv/commands/redis_call.h"

namespace flotilla::backup {

// Waits for the result of a call that is in flight. Call it once.
template <typename T>
using Pending = absl::AnyInvocable<absl::StatusOr<T>()>;

// The cluster as a client sees it. The implementation retries through failovers and splits, and a
// write takes effect at most once.
class KeyPort {
 public:
  virtual ~KeyPort() = default;
  // Returns one reply per command, or none if a watched key had another version.
  virtual Pending<std::vector<std::string>> Write(kv::redis::Call call) = 0;
  virtual Pending<std::vector<std::string>> Read(kv::redis::Words command) = 0;
};

enum class KeyOutcome : uint8_t { kCreated, kOverwritten, kSkipped };

struct KeyWriterOptions {
  bool overwrite = false;
  // A larger hash is written in parts of about this size.
  size_t part_bytes = 256 << 10;
};

// Single-threaded. Here and below, a `ttl` of 0 means that the key does not expire.
class KeyWriter {
 public:
  // The port outlives the writer. `random` names temporary keys, so each process needs its own
  // seed.
  KeyWriter(KeyPort& port, Random random, const KeyWriterOptions& options)
      : port_(port), random_(random), options_(options) {}

  // Writes nothing, and returns the outcome that a write would have now.
  Pending<KeyOutcome> Probe(const std::string& key);
  Pending<KeyOutcome> PutString(const std::string& key, std::string value,
                                std::chrono::milliseconds ttl);

  // One hash is open at a time. A hash that exceeds one part is assembled under a temporary key in
  // the same slot, and then renamed. That key expires if the process ends first.
  void BeginHash(std::string key);
  // Within a part, the fields are added in ascending `order`. Blocks while it sends a full part.
  // kAborted, here and from FinishHash: the temporary key has been deleted or has expired.
  absl::Status AddField(std::string name, std::string value, uint64_t order = 0);
  // Precondition: a field has been added.
  Pending<KeyOutcome> FinishHash(std::chrono::milliseconds ttl);
  // Deletes the temporary key, if there is one.
  void DiscardHash();

 private:
  struct Field {
    uint64_t order = 0;
    std::string name;
    std::string value;
  };
  struct OpenHash {
    std::string key;
    std::string temporary_key;  // empty until the first part is stored
    std::vector<Field> fields;  // of the next part
    size_t bytes = 0;
  };

  // The first of the commands must reply whether the key existed.
  Pending<KeyOutcome> Store(const std::string& key, std::vector<kv::redis::Words> commands);
  // Returns the command that sets the fields of the next part.
  kv::redis::Words TakeFields(const std::string& key);
  absl::Status SendPart();
  absl::Status WritePart();
  absl::Status SendFirstPart(const kv::redis::Words& hset, std::string stem);

  KeyPort& port_;
  Random random_;
  const KeyWriterOptions options_;
  OpenHash hash_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_KEY_WRITER_H_
