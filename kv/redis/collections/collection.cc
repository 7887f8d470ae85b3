#include "kv/redis/collections/collection.h"

#include <utility>
#include <vector>

#include "base/limit.h"

namespace flotilla::kv::redis {

Collection::Collection(Store& store, std::string_view key, ValueType type, std::optional<Item> item)
    : Tree(store, type), key_(key), is_changed_(!item.has_value() && type != ValueType::kStream) {
  if (!item.has_value()) return;
  has_wrong_type_ = item->type() != type;
  if (has_wrong_type_) return;
  item_ = *std::move(item);
  const TreeRoot root = DecodeTreeRoot(item_.value);
  last_drop_ = root.last_drop;
  metadata_ = root.metadata;
  Open(*item_.collection, root.page);
}

void Collection::SetMetadata(std::string metadata) {
  is_changed_ |= metadata != metadata_;
  metadata_ = std::move(metadata);
}

void Collection::AddMemberRow(std::string_view element) {
  changed_members_[MemberFieldOf(element)] = EncodeMemberRow(element, head().added);
}

void Collection::Insert(uint64_t rank, std::span<const std::string_view> elements) {
  if (elements.empty()) return;
  is_changed_ = true;
  const bool had_member_rows = HasMemberRows(head());
  Splice(rank, 0, elements);
  if (had_member_rows) {
    for (const std::string_view element : elements) AddMemberRow(element);
  } else if (HasMemberRows(head())) {
    Walk(0, Direction::kForward, [this](std::string_view element) {
      AddMemberRow(element);
      return true;
    });
  }
}

void Collection::Erase(uint64_t first, uint64_t count) {
  // Both are part of the log's meaning.
  FLOTILLA_LIMIT(uint64_t, kElementsErasedAtOnce, 256, 1);
  FLOTILLA_LIMIT(uint64_t, kBytesErasedAtOnce, 1 << 20, 64);
  if (count == 0 || empty()) return;
  is_changed_ = true;
  const bool is_long =
      count > kElementsErasedAtOnce || (count - 1) * (head().bytes / size()) > kBytesErasedAtOnce;
  if (is_long && head().added > 0) {
    Splice(first, count, {}, Removal::kByReaper);
    last_drop_ = head().added;
    return;
  }
  if (HasMemberRows(head())) {
    uint64_t left = count;
    Walk(first, Direction::kForward, [&](std::string_view element) {
      changed_members_[MemberFieldOf(element)].reset();
      return --left > 0;
    });
  }
  Splice(first, count, {});
}

void Collection::Save() {
  if (!is_changed_ || is_damaged()) return;
  if (empty() && head().type != ValueType::kStream) {
    if (!exists() && !store().Find(key_).has_value()) return;
    // A queue is emptied all the time, so it deletes its last rows itself instead of waking the
    // reaper.
    if (exists()) WriteFields();
    return store().Erase(key_, head().id);
  }
  WriteFields();
  item_.collection = head();
  item_.value = EncodeTreeRoot({last_drop_, metadata_, root()});
  store().Write(key_, item_);
}

void Collection::WriteFields() {
  Flush();
  for (const auto& [name, row] : changed_members_) store().PutTreeField(head(), name, row);
}

std::optional<std::string> Collection::ElementIfPresent(std::string_view member,
                                                        std::string_view row) const {
  const auto [score, stamp, rest] = DecodeMemberRow(row);
  if (stamp == 0) NoteDamage();
  std::string element(score);
  element += member;
  if (is_damaged() || (stamp < last_drop_ && !RankOf(element).has_value())) return std::nullopt;
  return element;
}

void Collection::PrefetchMembers(std::span<const std::string_view> members) const {
  if (exists() && HasMemberRows(*item_.collection)) store().PrefetchMembers(head(), members);
}

std::optional<std::string> Collection::FindMember(std::string_view member) const {
  std::optional<std::string> found;
  if (!HasMemberRows(head())) {
    Walk(0, Direction::kForward, [&](std::string_view element) {
      if (element.size() == kStoredScoreBytes + member.size() && element.ends_with(member))
        found = element;
      return !found.has_value();
    });
    return found;
  }
  const std::string name = MemberField(member);
  if (const auto changed = changed_members_.find(name); changed != changed_members_.end()) {
    found = changed->second;
  } else if (exists() && HasMemberRows(*item_.collection)) {
    found = store().FindField(head(), name);
  }
  return found.has_value() ? ElementIfPresent(member, *found) : std::nullopt;
}

uint64_t Collection::ScanMembers(uint64_t cursor, uint64_t count,
                                 absl::FunctionRef<void(std::string_view element)> visit) const {
  FLOTILLA_LIMIT(uint64_t, kMembersScannedWhole, 128, 1);  // as in Redis
  FLOTILLA_LIMIT(size_t, kScannedBytesMax, 256 << 10, 16 << 10);
  if (!HasMemberRows(head()) ||
      (size() <= kMembersScannedWhole && head().bytes <= kScannedBytesMax)) {
    Walk(0, Direction::kForward, [&visit](std::string_view element) {
      visit(element);
      return true;
    });
    return 0;
  }
  std::vector<std::pair<std::string, std::string>> rows;
  size_t bytes = 0;
  uint64_t last = 0;
  uint64_t next = 0;
  store().WalkFields(head(), cursor, [&](const Field& field) {
    if ((rows.size() >= count || bytes >= kScannedBytesMax) && field.cursor != last) {
      next = field.cursor;
      return false;
    }
    last = field.cursor;
    bytes += field.name.size() + field.value.size();
    if (field.name.starts_with(kMemberFieldPrefix))
      rows.emplace_back(MemberOfField(field.name, field.value), field.value);
    return true;
  });
  for (const auto& [member, row] : rows) {
    if (const std::optional<std::string> element = ElementIfPresent(member, row)) visit(*element);
  }
  return next;
}

}  // namespace flotilla::kv::redis
