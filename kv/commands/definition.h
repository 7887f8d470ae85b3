// What an operation or a kind of read must declare (CONTRIBUTING.md, "Adding an operation").
//
// Each is one struct that holds its arguments and states its facts as members. The codecs,
// validation, routing, permissions, the version gate and the metrics derive from those members. A
// struct that lacks one fails its concept below and does not compile.
#ifndef FLOTILLA_KV_COMMANDS_DEFINITION_H_
#define FLOTILLA_KV_COMMANDS_DEFINITION_H_

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "absl/functional/function_ref.h"
#include "base/field_codec.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// The byte that precedes the fields in the log and between nodes. A number is never reused.
struct Tag {
  uint8_t number;
  uint32_t since;  // the first cluster version that has it (docs/upgrades.md)

  friend bool operator==(Tag, Tag) = default;
};

enum class Role : uint8_t {
  kData,         // works on a client's keys; a session records its result
  kOpenSession,  // runs outside any session
  kOnSession,    // names a session, but has no sequence number in it
  kInternal,     // is proposed by a node or an administrator, outside any session
};

// The queue at the leader that decides when a command is proposed.
enum class LeaderQueue : uint8_t {
  kNone,          // it goes into the next entry
  kTransactions,  // node/txn/transactions.h
  kLeaseLocks,    // node/requests/lease_lock_queues.h
};

// How nodes treat an operation on its way to the state machine.
struct Handling {
  LeaderQueue queue = LeaderQueue::kNone;
  // An overloaded node still admits it, because a refusal would end leases or keep locks.
  bool passes_overload = false;
  // A follower may delay it to apply a larger batch.
  bool may_be_applied_late = false;
  // It counts against its user's separate rate limit for keeping and ending leases.
  bool maintains_lease = false;
  // It creates state that is limited by user, so the node adds Command::user.
  bool names_user = false;
};

// A write that tests the stored value or returns it also reads the key. Append and Delete, which
// reveal only a length or whether the key existed, count as plain writes.
enum class Access : uint8_t { kRead, kWrite, kReadWrite };

// One key, or the range [key, *range_end). An empty end is no bound.
struct KeyUse {
  Access access;
  const std::string& key;
  const std::string* range_end = nullptr;

  // Returns nullopt for a range whose keys may have different slots.
  std::optional<sharding::Slot> Slot() const {
    return range_end == nullptr ? sharding::SlotOf(key) : sharding::SlotOfRange(key, *range_end);
  }
};
using KeyVisitor = absl::FunctionRef<void(const KeyUse&)>;

template <typename T>
concept Definition = requires(const T& self, FieldWriter& codec, Validator& check) {
  // Its name in metrics and logs.
  { T::kName } -> std::convertible_to<std::string_view>;
  // All tags under which it is decoded. If there are several, `tag()` picks the one to write.
  { T::kTags[0] } -> std::convertible_to<Tag>;
  requires std::size(T::kTags) == 1 || requires { self.tag(); };
  // Hands its fields to the codec in their order, for encoding and decoding alike (field_codec.h).
  T::Fields(self, codec);
  // Checks what needs no state, apart from the keys that `ListKeys` reports.
  self.Validate(check);
};

// Reports every key and range that it uses. The first one routes the request.
template <typename T>
concept ListsKeys = requires(const T& self, KeyVisitor use) { self.ListKeys(use); };

template <typename T>
concept DataOperation =
    Definition<T> && T::kRole == Role::kData && ListsKeys<T> && requires(const T& self) {
      // Whether it may need more space. A disk or quota that is nearly full then refuses it.
      { self.Grows() } -> std::same_as<bool>;
    };

template <typename T>
concept OperationDefinition = (DataOperation<T> || (Definition<T> && T::kRole != Role::kData)) &&
                              std::same_as<decltype(T::kHandling), const Handling>;

template <typename T>
concept ReadDefinition = Definition<T> && ListsKeys<T> && requires(const T& self) {
  // The memory that it holds while it waits.
  { self.ByteSize() } -> std::same_as<size_t>;
};

// Optional, for contents that may need a newer cluster version than the tag does: `VersionNeeded`
// looks at them, and `kNewestVersion` is the most that it returns.
template <typename T>
concept HasVersionedContents = requires(const T& self) { self.VersionNeeded(); };

// Optional, for a request that goes to the owner of a slot although it may have no key.
template <typename T>
concept AddressesSlot = requires(const T& self) { self.AddressedSlot(); };

// Optional, for a data operation that is safe to repeat and whose result no session may record.
template <typename T>
concept RunsOutsideSessions = T::kRunsOutsideSessions;

// Optional, for a kind of read that only nodes send.
template <typename T>
concept InternalRead = T::kIsInternal;

template <OperationDefinition... Ts>
using OperationVariant = std::variant<Ts...>;
template <ReadDefinition... Ts>
using ReadVariant = std::variant<Ts...>;

template <Definition T>
uint32_t VersionOf(const T& self) {
  if constexpr (HasVersionedContents<T>) {
    return std::max(TagOf(self).since, self.VersionNeeded());
  } else {
    return TagOf(self).since;
  }
}

// The tags of all alternatives of a variant.
template <typename Variant>
class TagTable;

template <Definition... Ts>
class TagTable<std::variant<Ts...>> {
 public:
  // The cluster versions that a request under one tag may need. Both are 0 for an unused number.
  struct Versions {
    uint32_t oldest = 0;
    uint32_t newest = 0;
  };

  constexpr TagTable() { (Add<Ts>(), ...); }

  constexpr Versions operator[](uint8_t number) const { return versions_[number]; }
  constexpr Handling HandlingOf(uint8_t number) const { return handlings_[number]; }
  constexpr uint32_t newest_version() const { return newest_version_; }
  // Tag 0 is reserved, because a decoder returns 0 past the end of its input.
  constexpr bool has_duplicates() const { return has_duplicates_; }

  // Whether every tag names the version that its number belongs to. Version 1 has the numbers up to
  // `last_released[0]`, and so on; the version that is not yet released has all others.
  template <size_t N>
  constexpr bool FitsReleases(const uint8_t (&last_released)[N]) const {
    uint32_t version = 1;
    for (size_t number = 1; number < versions_.size(); ++number) {
      while (version <= N && number > last_released[version - 1]) ++version;
      if (versions_[number].oldest != 0 && versions_[number].oldest != version) return false;
    }
    return true;
  }

 private:
  template <typename T>
  constexpr void Add() {
    for (const Tag tag : T::kTags) {
      Versions& versions = versions_[tag.number];
      has_duplicates_ |= tag.number == 0 || versions.oldest != 0;
      // A tag that leaves out its version must not pass for an unused one.
      versions.oldest = versions.newest = std::max<uint32_t>(tag.since, 1);
      if constexpr (HasVersionedContents<T>) {
        versions.newest = std::max(versions.newest, T::kNewestVersion);
      }
      if constexpr (OperationDefinition<T>) handlings_[tag.number] = T::kHandling;
      newest_version_ = std::max(newest_version_, versions.newest);
    }
  }

  std::array<Versions, 256> versions_{};
  std::array<Handling, 256> handlings_{};
  uint32_t newest_version_ = 0;
  bool has_duplicates_ = false;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_DEFINITION_H_
