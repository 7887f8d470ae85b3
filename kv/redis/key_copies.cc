#include "kv/redis/key_copies.h"

#include <algorithm>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

namespace {

// A hash within both limits is always copied whole.
FLOTILLA_LIMIT(uint64_t, kWholeCopyFields, 128, 1);
FLOTILLA_LIMIT(uint64_t, kWholeCopyBytes, 16 << 10, 1);
// A field costs about this much besides its name and value.
constexpr uint64_t kBytesPerCopiedField = 16;

struct CopiedField {
  std::string name;
  std::string value;
  uint64_t order = 0;  // known only for the fields of the walk

  static void Fields(auto& self, auto& codec) { codec(self.name, self.value, self.order); }
};

// The layout is described in docs/formats.md, "Read result".
struct CopiedKey {
  Item item;  // its version is 0 if the key is absent
  uint64_t walk_from = 0;
  uint64_t walk_to = 0;
  std::vector<CopiedField> fields{};

  static void Fields(auto& self, auto& codec) {
    auto& item = self.item;
    codec(item.version, item.value);
    codec.Flags(item.lifetime, item.collection);
    if (item.lifetime.has_value()) {
      codec(item.lifetime->left_ms, item.lifetime->end_unix_ms, item.lifetime->assumed_passed_ms);
    }
    if (!item.collection.has_value()) return;
    codec(item.collection->fields, item.collection->bytes, item.collection->added);
    codec(self.walk_from, self.walk_to, self.fields);
  }
};

// Stops early once `bytes` exceeds the limit.
void CopyFields(const KeyToCopy& asked, Store& store, CopiedKey& copy, uint64_t& bytes) {
  const CollectionHead& hash = *copy.item.collection;
  const auto add = [&](std::string_view name, std::string_view value, uint64_t order) {
    copy.fields.push_back({std::string(name), std::string(value), order});
    bytes += kBytesPerCopiedField + name.size() + value.size();
    return bytes <= kReplyBytesMax;
  };
  const bool is_small = hash.fields <= kWholeCopyFields && hash.bytes <= kWholeCopyBytes;
  if (is_small || asked.walk_fields > 0) {
    copy.walk_from = is_small ? 0 : asked.walk_from;
    copy.walk_to = UINT64_MAX;
    uint64_t last = 0;
    store.WalkFields(hash, copy.walk_from, [&](const Field& field) {
      if (!is_small && copy.fields.size() >= asked.walk_fields && field.cursor != last) {
        copy.walk_to = field.cursor;
        return false;
      }
      last = field.cursor;
      return add(field.name, field.value, field.order);
    });
  }
  for (const std::string& name : asked.fields) {
    const uint64_t cursor = Crc32c(name);
    if (copy.walk_from <= cursor && cursor < copy.walk_to) continue;
    const std::optional<std::string> value = store.FindField(hash, name);
    if (value.has_value() && !add(name, *value, 0)) return;
  }
}

}  // namespace

absl::StatusOr<std::vector<std::string>> EncodeCopies(const CopyKeys& read, Store& store) {
  std::vector<std::string> copies;
  uint64_t bytes = 0;
  for (const KeyToCopy& asked : read.keys) {
    CopiedKey copy{store.Find(asked.key).value_or(Item())};
    bytes += copy.item.value.size();
    if (copy.item.collection.has_value()) CopyFields(asked, store, copy, bytes);
    if (bytes > kReplyBytesMax) {
      return absl::InvalidArgumentError(
          "the command needs more than 10 MiB of values and fields from one slot");
    }
    FieldWriter{copies.emplace_back()}(copy);
  }
  return copies;
}

std::string EncodeCopy(const Item& item) {
  FLOTILLA_CHECK(!item.collection.has_value());
  std::string encoded;
  FieldWriter{encoded}(CopiedKey{item});
  return encoded;
}

uint64_t VersionOfCopy(std::string_view encoded) { return Decoder(encoded).Varint(); }

absl::Status KeyCopies::Add(KeyToCopy& asked, std::string_view encoded) {
  Decoder in(encoded);
  CopiedKey copy;
  FieldReader{in}(copy);
  FLOTILLA_RETURN_IF_ERROR(in.Finish("copy of a key"));
  if (copy.item.collection.has_value()) {
    HashCopy& hash = hashes_.emplace_back(
        HashCopy{&asked, copy.item.collection->bytes, copy.walk_from, copy.walk_to});
    copy.item.collection->id = hashes_.size();
    for (const std::string& name : asked.fields) hash.fields[{Crc32c(name), name}];
    for (auto& [name, value, order] : copy.fields) {
      hash.fields[{Crc32c(name), name}] = FieldValue{std::move(value), order};
    }
  }
  Entry& entry = entries_[asked.key];
  entry.version = copy.item.version;
  if (entry.version != 0) entry.item = std::move(copy.item);
  return absl::OkStatus();
}

void KeyCopies::AskForWholeHashes(uint64_t bytes) {
  for (const HashCopy& hash : hashes_) {
    if (!hash.has_missed || hash.bytes > bytes) continue;
    hash.asked->walk_from = 0;
    hash.asked->walk_fields = UINT32_MAX;
  }
}

KeyCopies::Entry& KeyCopies::EntryOf(std::string_view key) {
  const auto entry = entries_.find(key);
  FLOTILLA_CHECK_MSG(entry != entries_.end(), "a command names a key that was not copied");
  return entry->second;
}

bool KeyCopies::IsUnchanged(std::string_view key, uint64_t version) {
  Entry& entry = EntryOf(key);
  entry.was_read = true;
  return !entry.is_replaced && entry.version == version;
}

std::optional<Item> KeyCopies::Find(std::string_view key) {
  Entry& entry = EntryOf(key);
  entry.was_read |= !entry.is_replaced;
  if (entry.item.has_value()) bytes_handled_ += entry.item->value.size();
  return entry.item;
}

void KeyCopies::Write(std::string_view key, const Item& item) {
  Erase(key, 0);
  EntryOf(key).item.emplace(item).version = 0;
  bytes_handled_ += item.value.size();
}

void KeyCopies::Erase(std::string_view key, uint64_t /*kept_hash*/) {
  Entry& entry = EntryOf(key);
  entry.item.reset();
  entry.is_replaced = true;
  ++changes_;
}

CollectionHead KeyCopies::NewCollection() {
  hashes_.emplace_back();
  return {.id = hashes_.size()};
}

// A missing field counts as absent, so that one run can find many of them.
std::optional<KeyCopies::FieldValue>& KeyCopies::FieldOf(const CollectionHead& hash,
                                                         std::string_view name) {
  constexpr uint64_t kBytesPerMapNode = 128;
  HashCopy& copy = hashes_.at(hash.id - 1);
  const uint64_t cursor = Crc32c(name);
  const auto [field, is_new] = copy.fields.try_emplace({cursor, std::string(name)});
  if (is_new) bytes_handled_ += kBytesPerMapNode + name.size();
  if (is_new && (cursor < copy.from || cursor >= copy.to)) {
    is_incomplete_ = copy.has_missed = true;
    copy.asked->fields.emplace_back(name);
  }
  return field->second;
}

std::optional<std::string> KeyCopies::FindField(const CollectionHead& hash, std::string_view name) {
  const std::optional<FieldValue>& field = FieldOf(hash, name);
  if (!field.has_value()) return std::nullopt;
  bytes_handled_ += field->value.size();
  return field->value;
}

void KeyCopies::WriteField(CollectionHead& hash, std::string_view name, std::string_view value) {
  std::optional<FieldValue>& field = FieldOf(hash, name);
  if (!field.has_value()) {
    field = FieldValue{.order = hash.added++};
    ++hash.fields;
    hash.bytes += name.size();
  }
  hash.bytes += value.size() - field->value.size();
  field->value = value;
}

void KeyCopies::EraseField(CollectionHead& hash, std::string_view name) {
  std::optional<FieldValue>& field = FieldOf(hash, name);
  if (!field.has_value()) return;
  --hash.fields;
  hash.bytes -= name.size() + field->value.size();
  field.reset();
}

void KeyCopies::WalkFields(const CollectionHead& hash, uint64_t cursor,
                           absl::FunctionRef<bool(const Field&)> visit) {
  HashCopy& copy = hashes_.at(hash.id - 1);
  if (cursor >= copy.from) {
    for (auto next = copy.fields.lower_bound({cursor, ""});
         next != copy.fields.end() && next->first.first < copy.to; ++next) {
      const auto& [place, field] = *next;
      bytes_handled_ += kBytesPerCopiedField;
      if (!field.has_value()) continue;
      bytes_handled_ += place.second.size() + field->value.size();
      if (!visit({place.second, field->value, field->order, place.first})) return;
    }
    if (copy.to == UINT64_MAX) return;
  }
  is_incomplete_ = copy.has_missed = true;
  KeyToCopy& asked = *copy.asked;
  asked.walk_from = asked.walk_fields == 0 ? cursor : std::min(asked.walk_from, cursor);
  if (std::exchange(copy.has_missed_walk, true)) return;
  // The first walk copies about 256 KiB, and each further one four times as much.
  const uint64_t first = 2 + (256 << 10) * hash.fields / std::max<uint64_t>(hash.bytes, 1);
  asked.walk_fields = std::min<uint64_t>(std::max(first, 4 * asked.walk_fields), UINT32_MAX);
}

}  // namespace flotilla::kv::redis
