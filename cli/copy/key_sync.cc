#include "cli/copy/key_sync.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/hash/hash.h"
#include "backup/key_writer.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "kv/redis/collections/members.h"
#include "kv/redis/collections/stream.h"

namespace flotilla::cli::copy {

namespace {

constexpr const char* kTtlDifference = "TTL";
constexpr Millis kLateExpiry{60'000};

struct Measured {
  uint64_t digest = 0;  // of a collection's elements
  bool fits = true;
};

// The digest is the sum of these, because each store scans in its own order.
uint64_t DigestOf(const Element& element, kv::ValueType type, uint64_t position) {
  // The stores also print the same score differently.
  if (type == kv::ValueType::kSortedSet)
    return absl::HashOf(element[0], kv::redis::ParseScore(element[1]).value_or(0));
  return absl::HashOf(element, type == kv::ValueType::kList ? position : 0);
}

bool Fits(const std::string& key, const Element& element, kv::ValueType type,
          const kv::Limits& limits) {
  size_t bytes = 0;
  for (const std::string& word : element) {
    if (word.size() > limits.max_value_bytes) return false;
    bytes += word.size();
  }
  // An entry of a stream is stored as one value, with the length of each string.
  if (type == kv::ValueType::kStream &&
      (bytes + 4 * element.size() > limits.max_value_bytes + backup::kSafeEntryBytes ||
       element.size() / 2 > kv::redis::Stream::kEntryFieldsMax)) {
    return false;
  }
  // The commands that write a collection name its temporary key three times, and a TTL.
  return 3 * key.size() + 128 + bytes <= limits.max_command_bytes;
}

absl::StatusOr<Measured> Measure(Store& store, const std::string& key, const Item& item,
                                 const kv::Limits& limits) {
  Measured measured;
  if (item.kind == Item::Kind::kString) {
    measured.fits = item.value.size() <= limits.max_value_bytes &&
                    key.size() + item.value.size() <= limits.max_command_bytes;
    return measured;
  }
  uint64_t position = 0;
  const auto add = [&](const Element& element) {
    measured.digest += DigestOf(element, item.type, position++);
    measured.fits &= Fits(key, element, item.type, limits);
    return absl::OkStatus();
  };
  const absl::Status read = ForEachElement(store, key, item, add);
  if (read == backup::ElementTooLarge()) return Measured{.fits = false};
  FLOTILLA_RETURN_IF_ERROR(read);
  return measured;
}

bool ExpireTogether(const Item& a, const Item& b, Millis tolerance) {
  if (!a.expiry.has_value() || !b.expiry.has_value()) return a.expiry == b.expiry;
  return std::chrono::abs(*a.expiry - *b.expiry) <= tolerance;
}

KeyResult::Severity SeverityOf(std::string_view difference, const Item& wanted, const Item& found,
                               bool is_disposable) {
  using enum KeyResult::Severity;
  if (!found.has_data()) return wanted.expiry.has_value() ? kMinor : kMissing;
  if (!wanted.has_data()) return is_disposable ? kMinor : kConflict;
  const bool are_streams = wanted.type == kv::ValueType::kStream && found.type == wanted.type;
  return difference == kTtlDifference || are_streams ? kMinor : kConflict;
}

}  // namespace

absl::StatusOr<SyncedKeys> KeySync::Run(Keys keys, Millis tolerance) {
  auto results = Start(keys.first(std::min(keys.size(), batch_keys_)), tolerance);
  // A write that stayed in flight after an error could overtake its repetition.
  const absl::Status flushed = sides_.writer.Flush();
  if (!flushed.ok() && !IsTargetFull(flushed)) results = flushed;
  batch_keys_ = std::min(1 + (results.ok() ? batch_keys_ * 5 / 4 : batch_keys_ / 4), kMaxBatchKeys);
  FLOTILLA_RETURN_IF_ERROR(results.status());
  return SyncedKeys{*std::move(results), flushed};
}

bool KeySync::IsValidKey(const std::string& key) const {
  return !key.empty() && key.size() <= sides_.limits.max_key_bytes;
}

absl::StatusOr<std::vector<KeyResult>> KeySync::Start(Keys keys, Millis tolerance) {
  std::vector<std::string> valid;
  std::ranges::copy_if(keys, std::back_inserter(valid),
                       [this](const std::string& key) { return IsValidKey(key); });
  ItemReader source(sides_.source, keys);
  ItemReader target(sides_.target, valid);
  // The caller has progress to report and changes to fetch.
  const MonoTime end = sides_.clock.Now() + std::chrono::seconds(2);
  std::vector<KeyResult> results;
  for (const std::string& key : keys) {
    FLOTILLA_ASSIGN_OR_RETURN(Item wanted, source.Next());
    // Stopping discards the rest of the page, which a slow link would then send again and again.
    const bool may_stop = source.is_between_pages() || wanted.kind == Item::Kind::kLargeCollection;
    KeyResult& result = results.emplace_back();
    if (IsValidKey(key)) {
      FLOTILLA_ASSIGN_OR_RETURN(const Item found, target.Next());
      FLOTILLA_ASSIGN_OR_RETURN(result, Sync(key, std::move(wanted), found, tolerance));
    } else if (wanted.kind != Item::Kind::kAbsent) {
      result.skipped = key.empty() ? "empty key" : "key too long";
    }
    if (may_stop && sides_.clock.Now() > end) break;
  }
  return results;
}

absl::StatusOr<KeyResult> KeySync::Sync(const std::string& key, Item wanted, const Item& found,
                                        Millis tolerance) {
  FLOTILLA_ASSIGN_OR_RETURN(std::string difference, Compare(key, wanted, found, tolerance));
  KeyResult result;
  if (wanted.kind == Item::Kind::kUnsupported) result.skipped = wanted.value;
  if (wanted.has_consumer_groups) result.skipped = "copied without consumer groups";
  if (difference.empty()) return result;
  const bool may_write = found.kind == Item::Kind::kAbsent ? allowed_.create : allowed_.overwrite;
  const auto is_ending = [&](const Item& item) {
    return !item.has_data() ||
           (item.expiry.has_value() && TimeUntil(sides_.clock, *item.expiry) <= tolerance);
  };
  if (wanted.has_data() && may_write) {
    FLOTILLA_RETURN_IF_ERROR(sides_.writer.Put(key, std::move(wanted), sides_.source));
    result.action = KeyResult::Action::kWritten;
  } else if (!wanted.has_data() && allowed_.remove &&
             (result.skipped.empty() || allowed_.overwrite)) {
    // The user has asked for it with --delete or --follow. The source has just been asked for this
    // key, and lacks it or has a value that cannot be copied, which outdates the target's.
    FLOTILLA_CHECK(found.has_data());
    FLOTILLA_RETURN_IF_ERROR(sides_.writer.Delete(key));
    result.action = KeyResult::Action::kDeleted;
  } else if (!is_ending(wanted) || !is_ending(found)) {
    // A source may report an expiry late, and a killed copier leaves its temporary key behind.
    const bool is_disposable =
        found.expiry.has_value() &&
        (TimeUntil(sides_.clock, *found.expiry) < kLateExpiry || backup::IsTemporaryKey(key));
    result.severity = SeverityOf(difference, wanted, found, is_disposable);
    result.difference = std::move(difference);
  }
  return result;
}

absl::StatusOr<std::string> KeySync::Compare(const std::string& key, Item& wanted,
                                             const Item& found, Millis tolerance) {
  FLOTILLA_ASSIGN_OR_RETURN(const Measured ours,
                            Measure(sides_.source, key, wanted, sides_.limits));
  if (!ours.fits) wanted = Item::Unsupported(kLargeValueReason);
  // The target's own locks and leased keys are no copies, so they stay.
  if (!wanted.has_data()) return found.has_data() ? "only in the target" : "";
  if (found.kind == Item::Kind::kAbsent) return "missing in the target";
  if (!found.has_data()) return "leased in the target";
  if (wanted.type != found.type) return "type";
  if (wanted.value != found.value) return "value";
  FLOTILLA_ASSIGN_OR_RETURN(const Measured theirs,
                            Measure(sides_.target, key, found, sides_.limits));
  if (ours.digest != theirs.digest)
    return wanted.type == kv::ValueType::kHash ? "fields" : "elements";
  return ExpireTogether(wanted, found, tolerance) ? "" : kTtlDifference;
}

}  // namespace flotilla::cli::copy
