// The two sides of a copy, as the copier sees them. One thread makes all calls. They block, and may
// be repeated after an error. A store may read ahead on threads of its own.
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
#include "backup/collection_reader.h"
#include "backup/key_writer.h"
#include "base/clock.h"
#include "flotilla/types.h"

namespace flotilla::cli::copy {

using Millis = std::chrono::milliseconds;
using Keys = std::span<const std::string>;
using Prefixes = std::set<std::string>;
using backup::Element;
using backup::ElementVisitor;
// On the copier's monotonic clock, so that no two wall clocks need to agree.
using Expiry = std::chrono::time_point<MonoClockTag, Millis>;

// The size that a page of keys, values or changes aims at.
inline constexpr size_t kPageBytes = backup::kReadPageBytes;
// Copies keep their own state under this prefix. Such keys are neither copied nor compared.
inline constexpr std::string_view kStatePrefix = "{flotilla-copy}";
inline constexpr const char* kLeasedReason = "attached to a lease";
inline constexpr const char* kLargeValueReason = "value too large";

// What a key holds.
struct Item {
  enum class Kind : uint8_t {
    kAbsent,
    kString,
    kCollection,
    kLargeCollection,  // its elements come from Store::ReadElements
    kUnsupported,      // `value` says why it cannot be copied
  };
  Kind kind = Kind::kAbsent;
  std::string value{};
  kv::ValueType type = kv::ValueType::kString;
  backup::Elements elements{};
  std::optional<Expiry> expiry{};
  bool has_consumer_groups = false;

  static Item Unsupported(std::string why) { return {Kind::kUnsupported, std::move(why)}; }
  bool has_data() const { return kind != Kind::kAbsent && kind != Kind::kUnsupported; }
  size_t ByteSize() const;
  // Completes the item of a collection with the result of reading its first page. Returns false if
  // the key has changed its type.
  absl::StatusOr<bool> TakeFirstPage(absl::StatusOr<backup::CollectionPage> page,
                                     const Clock& clock);
};

// The keys under kStatePrefix are always excluded.
bool IsExcluded(const Prefixes& excluded, const std::string& key);
void DropExcluded(const Prefixes& excluded, std::vector<std::string>& keys);
// Whether a full disk or quota has refused a write. Deletions may still succeed.
bool IsTargetFull(const absl::Status& status);
Expiry ExpiryAfter(const Clock& clock, int64_t ttl_ms);
Millis TimeUntil(const Clock& clock, Expiry expiry);

// An empty cursor stands for the start in a request, and for the end in a result.
struct KeyPage {
  std::vector<std::string> keys;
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
  // Like Read, but the store may work while the caller does not yet wait. Until the result is
  // awaited or destroyed, the keys must last, and only ReadElements may be called.
  virtual backup::Pending<std::vector<Item>> StartRead(Keys keys) {
    return [this, keys] { return Read(keys); };
  }
  // Visits a list as it was at one moment, and of other types at least the elements that exist
  // throughout, and never none. kAborted: the key no longer has this type.
  virtual absl::Status ReadElements(const std::string& key, kv::ValueType type,
                                    const ElementVisitor& visit);
};

// FindAbsent for a store whose cursors are keys. `list` returns the first page of a range, in
// order. That costs the store much less than a read of each key.
absl::StatusOr<std::vector<std::string>> FindUnlisted(
    Keys keys, const std::function<absl::StatusOr<KeyPage>(const KeyRange&)>& list);

// Reads the items of the given keys in order, and holds one page and the next.
class ItemReader {
 public:
  ItemReader(Store& store, Keys keys) : store_(store), unread_(keys) { StartNext(); }
  // Call it at most once for each key.
  absl::StatusOr<Item> Next();
  bool is_between_pages() const { return next_ == page_.size(); }

 private:
  void StartNext() { coming_ = unread_.empty() ? nullptr : store_.StartRead(unread_); }

  Store& store_;
  Keys unread_;
  backup::Pending<std::vector<Item>> coming_;
  std::vector<Item> page_;
  size_t next_ = 0;
};

// Visits the elements of a collection of any size, until the first error.
absl::Status ForEachElement(Store& store, const std::string& key, const Item& item,
                            const ElementVisitor& visit);

struct Changes {
  absl::flat_hash_set<std::string> keys;
  size_t bytes = 0;
  std::string position;  // from which Subscribe resumes after these changes
  // Every change that the source acknowledged between Subscribe and this time has been reported.
  std::optional<MonoTime> complete_at;
  // The source's clock may have stopped or jumped, which changes TTLs without naming any key.
  bool may_have_shifted_ttls = false;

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
  std::optional<uint32_t> database{};  // set if the keys are those of another database

  static Omission OfDatabase(uint32_t database, uint64_t keys) {
    return {"in database " + std::to_string(database), keys, database};
  }
};

// If another store takes the source's place, reads fail with kDataLoss until the next Subscribe.
// Its missing keys would otherwise pass for deletions.
class Source : public Store {
 public:
  // The keys are in ascending order.
  virtual absl::StatusOr<std::vector<std::string>> FindAbsent(Keys keys) = 0;
  // Starts to collect changes: from `position` if that is possible, and otherwise from now.
  virtual absl::StatusOr<Subscribed> Subscribe(const std::string& position) = 0;
  // Any call may end the subscription.
  virtual bool subscribed() const = 0;
  // Collects changes for about `wait`, so that a busy key is copied once for many of its writes.
  // The result is meaningless if the subscription has ended.
  virtual absl::StatusOr<Changes> Poll(Millis wait) = 0;
  // If not, Poll only waits, and the copier follows by scanning again and again.
  virtual bool reports_changes() const { return true; }
  // Whether there are databases that the user may not read, and that `omissions` therefore lacks.
  virtual bool has_unreadable_databases() const { return false; }
  virtual std::vector<Omission> omissions() const { return {}; }
  // After Continuity::kRestarted: the most keys that the target may have because they were deleted
  // around the restart.
  virtual absl::StatusOr<uint64_t> MostDeletedSinceRestart() { return UINT64_MAX; }
  // Makes the next Poll look for omissions, if it otherwise does so only now and then.
  virtual void RefreshOmissions() {}
};

// Writes to the target in the background. Write a key at most once between two calls of Flush.
class Writer {
 public:
  virtual ~Writer() = default;

  // Replaces the key atomically. The elements of a large collection come from `source`.
  virtual absl::Status Put(const std::string& key, Item item, Store& source) = 0;
  virtual absl::Status Delete(const std::string& key) = 0;
  // Waits for all writes, even if one fails. Only this call reports that the target is full, and
  // only if there is no other error.
  virtual absl::Status Flush() = 0;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_STORE_H_
