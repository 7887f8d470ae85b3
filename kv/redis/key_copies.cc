#include "kv/redis/key_copies.h"

#include <algorithm>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limit.h"
#include "kv/redis/reply.h"
#include "kv/redis/tree_pages.h"
#include "sharding/slot.h"

namespace flotilla::kv::redis {

namespace {

// A hash within both limits is always copied whole.
FLOTILLA_LIMIT(uint64_t, kWholeCopyFields, 128, 1);
FLOTILLA_LIMIT(uint64_t, kWholeCopyBytes, 16 << 10, 1);
// A field costs about this much besides its name and value.
constexpr uint64_t kBytesPerCopiedField = 16;
constexpr uint64_t kBytesPerMapNode = 128;

// A walk over the rows of a tree would step over all its deleted pages.
bool IsCopiedWhole(const CollectionHead& head) {
  return head.type == ValueType::kHash && head.fields <= kWholeCopyFields &&
         head.bytes <= kWholeCopyBytes;
}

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
    bool is_tree = IsTreeType(item.type());
    codec.Flags(item.lifetime, item.collection, is_tree);
    if (item.lifetime.has_value()) {
      codec(item.lifetime->left_ms, item.lifetime->end_unix_ms, item.lifetime->assumed_passed_ms);
    }
    if (!item.collection.has_value()) return;
    if (is_tree) codec(item.collection->type);
    codec.Require(is_tree == IsTreeType(item.type()));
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
  const bool is_small = IsCopiedWhole(hash) && asked.walk_from != KeyToCopy::kNoFields;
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

void SortBySlot(std::vector<KeyToCopy>& keys) {
  if (keys.size() < 2) return;
  std::map<std::pair<sharding::Slot, std::string>, KeyToCopy> sorted;
  for (KeyToCopy& one : keys) {
    std::pair place(sharding::SlotOf(one.key), one.key);
    sorted.try_emplace(std::move(place), std::move(one));
  }
  keys.clear();
  for (auto& [place, one] : sorted) keys.push_back(std::move(one));
}

void KeyCopies::Add(const KeyToCopy& asked, std::string_view encoded) {
  Decoder in(encoded);
  CopiedKey copied;
  FieldReader{in}(copied);
  status_.Update(in.Finish("copy of a key"));
  if (!status_.ok()) return;
  const auto [place, is_new] = entries_.try_emplace(asked.key);
  Entry& entry = place->second;
  const ValueType type = copied.item.type();
  if (is_new) {
    AddItem(asked.key, std::move(copied.item), entry);
  } else if (copied.item.version != entry.version) {
    is_stale_ = true;
    // Pages of two versions do not fit together. With a hash the script may go on, so that its next
    // run can fetch all its fields at once.
    if (type != ValueType::kHash || collections_.at(entry.collection - 1).head.type != type)
      return status_.Update(absl::AbortedError("the key has changed"));
  }
  if (entry.collection == 0) return;
  CollectionCopy& copy = collections_[entry.collection - 1];
  for (const auto& [name, value, order] : copied.fields) {
    const auto [field, is_new_field] = Emplace(copy, name);
    const uint64_t cursor = Crc32c(name);
    if (!field.order.has_value() && copied.walk_from <= cursor && cursor < copied.walk_to)
      field.order = order;
    // A field that is here already may have been written since.
    if (!is_new_field) continue;
    Assign(field, value);
    if (const auto page = PageOfField(copy.head, name)) copy.read_ahead.OnPage(*page, value);
  }
  for (const std::string& name : asked.fields) Emplace(copy, name);
  if (copied.walk_to == 0) return;
  if (copied.walk_from != copy.to) copy.from = copied.walk_from;
  copy.to = copied.walk_to;
  if (is_new && asked.walk_fields > 0)
    copy.walked = {asked.key, {}, asked.walk_from, asked.walk_fields};
}

void KeyCopies::AddItem(const std::string& key, Item item, Entry& entry) {
  memory_ += kBytesPerMapNode + key.size() + item.value.size();
  entry.version = item.version;
  if (item.collection.has_value()) {
    CollectionCopy& copy = collections_.emplace_back(CollectionCopy{{key}, *item.collection});
    if (copy.head.added > 0 || !IsTreeType(item.type())) copy.to = 0;
    if (copy.to == 0 && IsTreeType(item.type()))
      copy.read_ahead.OnPage(0, DecodeTreeRoot(item.value).page);
    entry.collection = item.collection->id = collections_.size();
  }
  if (entry.version != 0) entry.item = std::move(item);
}

void KeyCopies::Load(std::vector<KeyToCopy> keys) {
  if (keys.empty() || !status_.ok()) return;
  SortBySlot(keys);
  const absl::StatusOr<std::vector<std::string>> copies = source_.Fetch(keys);
  status_ = copies.status();
  for (size_t i = 0; i < keys.size() && copies.ok(); ++i) Add(keys[i], copies->at(i));
}

bool KeyCopies::TryLoad(std::vector<KeyToCopy> keys) {
  if (!status_.ok()) return false;
  Load(std::move(keys));
  return std::exchange(status_, absl::OkStatus()).ok();
}

// Only the first field is needed, or else the first of the walk. If the shard finds the answer too
// large, this asks for less.
void KeyCopies::FetchPart(KeyToCopy& asked) {
  if (!status_.ok()) return;
  Load({asked});
  while (absl::IsInvalidArgument(status_) && asked.fields.size() + asked.walk_fields > 1) {
    asked.walk_fields = asked.fields.empty() ? (asked.walk_fields + 7) / 8 : 0;
    asked.fields.resize((asked.fields.size() + 7) / 8);
    status_ = absl::OkStatus();
    Load({asked});
  }
}

void KeyCopies::FetchField(CollectionCopy& copy, const std::string& name) {
  KeyToCopy asked{copy.walked.key, {name}};
  const size_t count = copy.read_ahead.OnMiss(copy.head);
  const auto add = [&](std::string field) {
    if (!copy.Knows(field)) asked.fields.push_back(std::move(field));
    return asked.fields.size() <= count;
  };
  if (const std::optional<uint64_t> page = PageOfField(copy.head, name)) {
    if (count > 0) copy.read_ahead.VisitSiblings(*page, add);
  } else if (copy.read_ahead.ShouldCopyAll(copy.head)) {
    asked.walk_fields = UINT32_MAX;
  } else {
    const std::string prefix(IsTreeType(copy.head.type) ? 1 : 0, kMemberFieldPrefix);
    for (const std::string& guess : source_.GuessFields(name.substr(prefix.size()), count))
      add(prefix.empty() ? guess : MemberField(guess));
  }
  copy.read_ahead.Spend(asked.fields.size() - 1);
  FetchPart(asked);
}

// Each walk is longer than all before it together, up to a few megabytes.
void KeyCopies::FetchWalk(CollectionCopy& copy, uint64_t cursor) {
  FLOTILLA_LIMIT(uint64_t, kFirstWalkBytes, 32 << 10, 1);
  const uint64_t first = 1 + kFirstWalkBytes * copy.head.fields / (copy.head.bytes + 1);
  KeyToCopy& walked = copy.walked;
  KeyToCopy asked{walked.key, {}, cursor, std::clamp(3 * walked.walk_fields, first, 64 * first)};
  FetchPart(asked);
  walked.walk_from = walked.walk_fields == 0 ? cursor : std::min(walked.walk_from, cursor);
  walked.walk_fields += asked.walk_fields;
}

std::vector<KeyToCopy> KeyCopies::Used(absl::FunctionRef<bool(const std::string&)> is_known) const {
  // The request may have 2 MiB, and its answer 8 MiB.
  uint64_t bytes = 0;
  const auto has_room = [&bytes](const std::string& name, uint64_t value_bytes) {
    bytes += 4 * (sizeof(std::string) + name.size()) + value_bytes;
    return bytes <= 8 << 20;
  };
  std::vector<KeyToCopy> used;
  for (const auto& [key, entry] : entries_) {
    const CollectionCopy* copy =
        entry.collection == 0 ? nullptr : &collections_[entry.collection - 1];
    const bool has_parts = copy != nullptr && !copy->fields.empty() && !IsCopiedWhole(copy->head);
    if (!entry.is_used() || (!has_parts && is_known(key))) continue;
    KeyToCopy& one = used.emplace_back(KeyToCopy{key});
    if (!has_parts) continue;
    const uint64_t walked = std::min(copy->walked.walk_fields, copy->head.fields);
    if (has_room(key, walked * copy->head.bytes / (copy->head.fields + 1))) one = copy->walked;
    for (const auto& [place, field] : copy->fields) {
      if (field.was_read && has_room(place.second, field.value ? field.value->size() : 0))
        one.fields.push_back(place.second);
    }
  }
  return used;
}

KeyCopies::Entry& KeyCopies::EntryOf(std::string_view key) {
  if (const auto entry = entries_.find(key); entry != entries_.end()) return entry->second;
  Load({{std::string(key)}});
  return status_.ok() ? entries_.find(key)->second : unavailable_ = Entry();
}

KeyCopies::Entry& KeyCopies::Use(std::string_view key) {
  Entry& entry = EntryOf(key);
  if (!entry.is_used()) ++used_keys_;
  return entry;
}

bool KeyCopies::IsUnchanged(std::string_view key, uint64_t version) {
  Entry& entry = Use(key);
  entry.was_read = true;
  return !entry.is_replaced && entry.version == version;
}

std::optional<Item> KeyCopies::Find(std::string_view key) {
  Entry& entry = Use(key);
  entry.was_read |= !entry.is_replaced;
  if (entry.item.has_value()) bytes_handled_ += entry.item->value.size();
  return entry.item;
}

void KeyCopies::Write(std::string_view key, const Item& item) {
  Erase(key, 0);
  EntryOf(key).item.emplace(item).version = 0;
  memory_ += item.value.size();
  bytes_handled_ += item.value.size();
}

void KeyCopies::Erase(std::string_view key, uint64_t /*kept_hash*/) {
  Entry& entry = Use(key);
  if (entry.item.has_value()) memory_ -= entry.item->value.size();
  entry.item.reset();
  entry.is_replaced = true;
  ++changes_;
  last_changed_key_ = key;
}

CollectionHead KeyCopies::NewCollection() {
  collections_.emplace_back();
  memory_ += sizeof(CollectionCopy);
  return {.id = collections_.size()};
}

bool KeyCopies::CollectionCopy::Knows(const std::string& name) const {
  const uint64_t cursor = Crc32c(name);
  return Covers(cursor) || fields.contains({cursor, name});
}

std::pair<KeyCopies::FieldCopy&, bool> KeyCopies::Emplace(CollectionCopy& copy,
                                                          std::string_view name) {
  const auto [field, is_new] = copy.fields.try_emplace({Crc32c(name), std::string(name)});
  if (is_new) memory_ += kBytesPerMapNode + name.size();
  return {field->second, is_new};
}

void KeyCopies::Assign(FieldCopy& field, std::optional<std::string_view> value) {
  if (field.value.has_value()) memory_ -= field.value->size();
  field.value = value;
  memory_ += value.value_or("").size();
}

KeyCopies::FieldCopy& KeyCopies::FieldOf(const CollectionHead& head, std::string_view name) {
  CollectionCopy& copy = collections_.at(head.id - 1);
  const bool is_known = copy.Knows(std::string(name));
  if (!is_known && status_.ok()) FetchField(copy, std::string(name));
  FieldCopy& field = Emplace(copy, name).first;
  if (!std::exchange(field.was_read, true) && is_known) copy.read_ahead.OnHit();
  return field;
}

std::optional<std::string> KeyCopies::FindField(const CollectionHead& head, std::string_view name) {
  const FieldCopy& field = FieldOf(head, name);
  if (field.value.has_value()) bytes_handled_ += field.value->size();
  return field.value;
}

void KeyCopies::WriteField(CollectionHead& head, std::string_view name, std::string_view value) {
  FieldCopy& field = FieldOf(head, name);
  if (field.value.has_value()) {
    head.bytes -= field.value->size();
  } else {
    field.order = head.added++;
    ++head.fields;
    head.bytes += name.size();
  }
  head.bytes += value.size();
  Assign(field, value);
}

void KeyCopies::EraseField(CollectionHead& head, std::string_view name) {
  FieldCopy& field = FieldOf(head, name);
  if (!field.value.has_value()) return;
  --head.fields;
  head.bytes -= name.size() + field.value->size();
  Assign(field, std::nullopt);
}

void KeyCopies::PutTreeField(const CollectionHead& head, std::string_view name,
                             std::optional<std::string_view> value) {
  Assign(Emplace(collections_.at(head.id - 1), name).first, value);
}

void KeyCopies::PrefetchMembers(const CollectionHead& head,
                                std::span<const std::string_view> members) {
  FLOTILLA_LIMIT(size_t, kMembersPerFetch, 1024, 2);
  const CollectionCopy& copy = collections_.at(head.id - 1);
  for (auto next = members.begin(); next != members.end() && status_.ok();) {
    KeyToCopy asked{copy.walked.key};
    for (; next != members.end() && asked.fields.size() < kMembersPerFetch; ++next) {
      std::string name = MemberField(*next);
      if (!copy.Knows(name)) asked.fields.push_back(std::move(name));
    }
    if (!asked.fields.empty()) FetchPart(asked);
  }
}

void KeyCopies::NoteDamage() { status_.Update(absl::DataLossError("a collection is damaged")); }

void KeyCopies::WalkFields(const CollectionHead& head, uint64_t cursor,
                           absl::FunctionRef<bool(const Field&)> visit) {
  CollectionCopy& copy = collections_.at(head.id - 1);
  while (cursor <= UINT32_MAX) {
    if (!copy.Covers(cursor)) FetchWalk(copy, cursor);
    if (!status_.ok()) return;
    auto next = copy.fields.lower_bound({cursor, ""});
    for (cursor = copy.to; next != copy.fields.end() && next->first.first < cursor; ++next) {
      const auto& [place, field] = *next;
      bytes_handled_ += kBytesPerCopiedField;
      if (!field.value.has_value()) continue;
      bytes_handled_ += place.second.size() + field.value->size();
      if (!visit({place.second, *field.value, field.order.value_or(0), place.first})) return;
    }
  }
}

}  // namespace flotilla::kv::redis
