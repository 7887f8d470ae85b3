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
#include "backup/element.h"
#include "base/random.h"
#include "kv/commands/redis_call.h"
#include "kv/commands/value_type.h"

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
  size_t part_bytes = kCollectionPartBytes;
};

// Whether the key is named like those under which large collections are assembled.
bool IsTemporaryKey(std::string_view key);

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

  // One collection is open at a time. If it exceeds one part, it is assembled under a temporary key
  // in the same slot, and then renamed. That key expires if the process ends first. Each attempt
  // has a new one, so a repetition never appends to a list again.
  void BeginCollection(std::string key, kv::ValueType type);
  // The element must be valid for the type. Blocks while it sends a full part. After an error,
  // discard the collection or begin it again. kAborted, here and from FinishCollection: the
  // temporary key has been deleted or has expired.
  absl::Status AddElement(Element element);
  // Precondition: an element has been added.
  Pending<KeyOutcome> FinishCollection(std::chrono::milliseconds ttl);
  // Deletes the temporary key, if there is one.
  void DiscardCollection();

 private:
  struct OpenCollection {
    std::string key;
    kv::ValueType type = kv::ValueType::kHash;
    std::string temporary_key;  // empty until the first part is stored
    Elements elements;          // of the next part
    size_t bytes = 0;
  };

  // The first of the commands must reply whether the key existed.
  Pending<KeyOutcome> Store(const std::string& key, std::vector<kv::redis::Words> commands);
  // Appends the commands that add the next part to `key`.
  void AppendPart(const std::string& key, std::vector<kv::redis::Words>& commands) const;
  absl::Status SendPart();
  absl::Status WritePart();
  absl::Status SendFirstPart(std::string stem);

  KeyPort& port_;
  Random random_;
  const KeyWriterOptions options_;
  OpenCollection open_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_KEY_WRITER_H_
