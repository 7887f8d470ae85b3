#include "kv/redis/tree_pages.h"

#include <algorithm>

#include "base/limit.h"
#include "base/sha256.h"

namespace flotilla::kv::redis {

namespace {

FLOTILLA_LIMIT(size_t, kMemberBytesInName, 256, 2);

}  // namespace

void PutPageEntry(std::string& out, const PageEntry& entry) {
  PutVarint(out, 2 * entry.text.size() + (entry.page != 0 ? 1 : 0));
  out += entry.text;
  if (entry.page == 0) return;
  for (const uint64_t number : {entry.page, entry.count, entry.bytes}) PutVarint(out, number);
}

std::string PageField(uint64_t page) {
  std::string name(1, 'p');
  PutVarint(name, page);
  return name;
}

bool ExpandPage(uint64_t page, std::string_view bytes, std::vector<uint64_t>& pages,
                absl::FunctionRef<void(std::string_view element)> visit) {
  if (IsLargeElement(page)) {
    visit(bytes);
    return true;
  }
  Decoder in(bytes);
  in.Fixed8();
  while (!in.done()) {
    const PageEntry entry = TakePageEntry(in);
    if (entry.page == 0) {
      visit(entry.text);
    } else {
      pages.push_back(entry.page);
    }
  }
  return in.ok();
}

std::string EncodeTreeRoot(const TreeRoot& root) {
  std::string value;
  PutVarint(value, root.last_drop);
  PutString(value, root.metadata);
  value += root.page;
  return value;
}

TreeRoot DecodeTreeRoot(std::string_view value) {
  Decoder in(value);
  return {.last_drop = in.Varint(), .metadata = in.String(), .page = in.rest()};
}

std::string MemberField(std::string_view member) {
  std::string name(1, kMemberFieldPrefix);
  name += member.substr(0, kMemberBytesInName);
  if (member.size() > kMemberBytesInName) name += Sha256(member);
  return name;
}

std::string MemberFieldOf(std::string_view element) {
  return MemberField(element.substr(std::min(kStoredScoreBytes, element.size())));
}

std::string MemberOfField(std::string_view name, std::string_view value) {
  return std::string(name.substr(1, kMemberBytesInName)).append(DecodeMemberRow(value).rest);
}

std::string EncodeMemberRow(std::string_view element, uint64_t stamp) {
  std::string value(element.substr(0, kStoredScoreBytes));
  PutVarint(value, stamp);
  value += element.substr(std::min(kStoredScoreBytes + kMemberBytesInName, element.size()));
  return value;
}

MemberRow DecodeMemberRow(std::string_view value) {
  Decoder in(value);
  return {.score = in.Raw(kStoredScoreBytes), .stamp = in.Varint(), .rest = in.rest()};
}

bool ForEachTreeField(
    const CollectionHead& head, std::string_view value,
    absl::FunctionRef<std::optional<std::string>(std::string_view name)> find,
    absl::FunctionRef<void(std::string_view name, std::string_view value)> visit) {
  const auto visit_member = [&](std::string_view element) {
    if (!HasMemberRows(head)) return;
    visit(MemberFieldOf(element), EncodeMemberRow(element, head.added));
  };
  std::vector<uint64_t> pages;
  if (!ExpandPage(0, DecodeTreeRoot(value).page, pages, visit_member)) return false;
  // Damaged pages could form a cycle.
  for (uint64_t left = head.added; left > 0 && !pages.empty(); --left) {
    const uint64_t page = pages.back();
    pages.pop_back();
    const std::optional<std::string> bytes = find(PageField(page));
    if (!bytes.has_value() || !ExpandPage(page, *bytes, pages, visit_member)) return false;
    visit(PageField(page), *bytes);
  }
  return pages.empty();
}

}  // namespace flotilla::kv::redis
