// The two sides of a copy, as the copier sees them. One thread makes all calls. They block, and may
// be repeated after an error.
#ifndef FLOTILLA_CLI_COPY_STORE_H_
#define FLOTILLA_CLI_COPY_STORE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/statusor.h"
#include "base/clock.h"

namespace flotilla::cli::copy {

using Millis = std::chrono::milliseconds;
using Keys = std::span<const std::string>;
using Prefixes = std::set<std::string>;
using HashFields = std::vector<std::pair<std::string, std::string>>;
// On the copier's monotonic clock, so that no two wall clocks need to agree.
using Expiry = std::chrono::time_point<MonoClockTag, Millis>;

// The size that a page of keys, values or changes aims at.
inline constexpr size_t kPageBytes = 2 << 20;
// Copies keep their own state under this prefix. Such keys are neither copied nor compared.
inline constexpr std::string_view kStatePrefix = "{flotilla-copy}";
inline constexpr const char* kLeasedReason = "attached to a lease";
inline constexpr const char* kLargeValueReason = "value too large";

// What a key holds. A further data type needs a kind here, and a case wherever kHash has one.
struct Item {
  enum class Kind : uint8_t {
    kAbsent,
    kString,
    kHash,
    kLargeHash,    // its fields come from Store::ReadFields
    kUnsupported,  // `value` says why it cannot be copied
  };
  Kind kind = Kind::kAbsent;
  std::string value{};
  HashFields fields{};
  std::optional<Expiry> expiry{};

  static Item Unsupported(std::string why) { return {Kind::kUnsupported, std::move(why)}; }
  bool has_data() const { return kind != Kind::kAbsent && kind != Kind::kUnsupported; }
  size_t ByteSize() const;
};

// The keys under kStatePrefix are always excluded.
bool IsExcluded(const Prefixes& excluded, const std::string& key);
Expiry ExpiryAfter(const Clock& clock, int64_t ttl_ms);
Millis TimeUntil(const Clock& clock, Expiry expiry);
// How many elements to request next, after `count` of them took `bytes`.
size_t NextPageSize(size_t count, size_t bytes, size_t most);

// An empty cursor stands for the start in a request, and for the end in a result.
struct KeyPage {
  std::vector<std::string> keys;
  std::string cursor;
};
struct FieldPage {
  HashFields fields;
  std::string cursor;
};

// The keys under the copy's prefix.
class Store {
 public:
  virtual ~Store() = default;

  // The pages together have every key that exists throughout. A page has no key twice.
  virtual absl::StatusOr<KeyPage> List(const std::string& cursor) = 0;
  // Returns the current items of as many leading keys as fit a page. That may be none, if the first
  // key changed during the read.
  virtual absl::StatusOr<std::vector<Item>> Read(Keys keys) = 0;
  // Returns about `count` fields. kAborted: the key is no longer a hash.
  virtual absl::StatusOr<FieldPage> ReadFields(const std::string& key, const std::string& cursor,
                                               size_t count);
  virtual absl::StatusOr<std::vector<std::string>> FindAbsent(Keys keys);
};

// Reads the items of the given keys in order, and holds one page at a time.
class ItemReader {
 public:
  ItemReader(Store& store, Keys keys) : store_(store), unread_(keys) {}
  // Call it at most once for each key.
  absl::StatusOr<Item> Next();
  bool is_between_pages() const { return next_ == page_.size(); }

 private:
  Store& store_;
  Keys unread_;
  std::vector<Item> page_;
  size_t next_ = 0;
};

using FieldVisitor = std::function<absl::Status(const std::string& name, const std::string& value)>;
// Visits the fields of a hash of any size, until the first error.
absl::Status ForEachField(Store& store, const std::string& key, const Item& hash,
                          const FieldVisitor& visit);

struct Changes {
  absl::flat_hash_set<std::string> keys;
  size_t bytes = 0;
  std::string position;  // from which Subscribe resumes after these changes
  // Every change that the source acknowledged between Subscribe and this time has been reported.
  std::optional<MonoTime> complete_at;

  void Add(const std::string& key) {
    if (keys.insert(key).second) bytes += sizeof(std::string) + key.size();
  }
  bool full() const { return bytes >= kPageBytes; }
};

// What has happened to the source since a position.
enum class Continuity : uint8_t {
  kResumed,    // all changes since then will be reported
  kMissed,     // some will not, or there was no position
  kRestarted,  // the same, and the source may have lost its data
  kReplaced,   // it is another store, or has gone back in time
};

struct Subscribed {
  Continuity continuity = Continuity::kMissed;
  std::string position;
};

// Data that is left out, and whose keys the source does not list.
struct Omission {
  std::string reason;
  uint64_t keys = 0;
  bool is_requested = false;  // the user has chosen to leave it out
};

// If another store takes the source's place, reads fail with kDataLoss until the next Subscribe.
// Its missing keys would otherwise pass for deletions.
class Source : public Store {
 public:
  // Starts to collect changes: from `position` if that is possible, and otherwise from now.
  virtual absl::StatusOr<Subscribed> Subscribe(const std::string& position) = 0;
  // Any call may end the subscription.
  virtual bool subscribed() const = 0;
  // Collects changes for about `wait`, so that a busy key is copied once for many of its writes.
  // The result is meaningless if the subscription has ended.
  virtual absl::StatusOr<Changes> Poll(Millis wait) = 0;
  virtual std::vector<Omission> omissions() const { return {}; }
};

// Writes to the target in the background. Write a key at most once between two calls of Flush.
class Writer {
 public:
  virtual ~Writer() = default;

  // Replaces the key atomically. The fields of a large hash come from `source`.
  virtual absl::Status Put(const std::string& key, Item item, Store& source) = 0;
  virtual absl::Status Delete(const std::string& key) = 0;
  // Waits for all writes, even if one fails.
  virtual absl::Status Flush() = 0;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_STORE_H_
