#include "kv/redis/collections/tree.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"

namespace flotilla::kv::redis {

namespace {

// These numbers decide which rows a command writes, so they are part of the log's meaning.
FLOTILLA_LIMIT(size_t, kTreePageBytes, 1024, 32);
FLOTILLA_LIMIT(size_t, kSmallElementBytes, 256, 8);
// Each command scans the pages that it passes, which takes long if their entries are tiny.
FLOTILLA_LIMIT(size_t, kTreePageEntries, 64, 4);

bool IsLeaf(std::string_view page) { return page[0] == 0; }
Decoder EntriesOf(std::string_view page) { return Decoder(page.substr(1)); }
size_t OffsetIn(std::string_view page, const Decoder& in) { return page.size() - in.rest().size(); }

struct PageSummary {
  size_t entries = 0;
  uint64_t count = 0;
  uint64_t bytes = 0;
  bool is_valid = true;
};

PageSummary SummaryOf(std::string_view page) {
  PageSummary summary;
  if (page.empty()) return {.is_valid = false};
  Decoder in = EntriesOf(page);
  const bool is_leaf = IsLeaf(page);
  while (!in.done()) {
    const PageEntry entry = TakePageEntry(in);
    const bool is_element = entry.page == 0 || IsLargeElement(entry.page);
    if (is_element != is_leaf || (is_leaf ? entry.count != 1 : entry.count == 0)) in.Fail();
    ++summary.entries;
    summary.count += entry.count;
    summary.bytes += entry.bytes;
  }
  summary.is_valid = in.ok() && (is_leaf || summary.entries > 0);
  return summary;
}

// Each half of a split needs two entries, or the tree could grow in height without end.
bool IsOverfull(std::string_view page, size_t entries) {
  return entries > kTreePageEntries || (page.size() > kTreePageBytes && entries >= 4);
}

bool IsUnderfull(std::string_view page) {
  return page.size() <= kTreePageBytes / 4 && SummaryOf(page).entries <= kTreePageEntries / 4;
}

PageEntry FirstEntryOf(std::string_view page) {
  Decoder in = EntriesOf(page);
  return TakePageEntry(in);
}

// Stops at the entry that holds the element of rank `last`.
std::vector<PageEntry> ListEntries(std::string_view page, uint64_t last) {
  std::vector<PageEntry> entries;
  entries.reserve(kTreePageEntries);
  uint64_t count = 0;
  for (Decoder in = EntriesOf(page); !in.done() && count <= last;)
    count += entries.emplace_back(TakePageEntry(in)).count;
  return entries;
}

}  // namespace

void Tree::Open(const CollectionHead& head, std::string_view root) {
  head_ = head;
  const PageSummary summary = SummaryOf(root);
  if (!summary.is_valid || summary.count != size()) return NoteDamage();
  root_ = root;
}

void Tree::NoteDamage() const {
  is_damaged_ = true;
  store_.NoteDamage();
}

// Enough to decide most comparisons: a checksum, an id, or a score and the start of a member.
size_t Tree::PrefixBytes() const {
  if (head_.type == ValueType::kList) return 0;
  if (head_.type == ValueType::kSet) return 8;
  return head_.type == ValueType::kStream ? 16 : 32;
}

std::string* Tree::Child(std::string_view parent, const PageEntry& entry,
                         std::string* scratch) const {
  FLOTILLA_LIMIT(size_t, kPagesKeptByWalks, 64, 1);
  if (is_damaged_) return nullptr;
  std::string* page = nullptr;
  if (const auto kept = pages_.find(entry.page); kept != pages_.end()) {
    page = &kept->second.bytes;
  } else {
    page = scratch != nullptr && pages_.size() >= kPagesKeptByWalks ? scratch
                                                                    : &pages_[entry.page].bytes;
    *page = store_.FindField(head_, PageField(entry.page)).value_or("");
    const PageSummary summary = SummaryOf(*page);
    if (!summary.is_valid || summary.count != entry.count) page->clear();
  }
  // The level falls with each step, so no descent can loop.
  if (page->size() > 1 && page->front() + 1 == parent.front()) return page;
  NoteDamage();
  return nullptr;
}

std::string_view Tree::ElementOf(const PageEntry& entry, std::string& scratch) const {
  if (entry.page == 0) return entry.text;
  if (const auto kept = pages_.find(entry.page); kept != pages_.end()) return kept->second.bytes;
  scratch = store_.FindField(head_, PageField(entry.page)).value_or("");
  if (scratch.size() != entry.bytes) NoteDamage();
  return scratch;
}

bool Tree::WalkPage(std::string_view page, uint64_t from, Direction direction,
                    EntryVisitor visit) const {
  std::string scratch;
  const auto enter = [&](const PageEntry& entry, uint64_t start) {
    if (IsLeaf(page)) return !is_damaged_ && visit(entry);
    const std::string* const child = Child(page, entry, &scratch);
    return child != nullptr && WalkPage(*child, from - std::min(from, start), direction, visit);
  };
  uint64_t start = 0;  // the rank of an entry's first element within this page
  if (direction == Direction::kForward) {
    for (Decoder in = EntriesOf(page); !in.done();) {
      const PageEntry entry = TakePageEntry(in);
      if (start + entry.count > from && !enter(entry, start)) return false;
      start += entry.count;
    }
    return true;
  }
  std::vector<PageEntry> entries = ListEntries(page, from);
  for (const PageEntry& entry : entries) start += entry.count;
  for (; !entries.empty(); entries.pop_back()) {
    start -= entries.back().count;
    if (!enter(entries.back(), start)) return false;
  }
  return true;
}

void Tree::Walk(uint64_t from, Direction direction, Visitor visit) const {
  if (from >= size()) return;
  std::string scratch;
  WalkPage(root_, from, direction, [&](const PageEntry& entry) {
    const std::string_view element = ElementOf(entry, scratch);
    return !is_damaged_ && visit(element);
  });
}

void Tree::Search(std::string_view element, Direction direction, uint64_t limit,
                  absl::FunctionRef<bool(uint64_t rank)> visit) const {
  if (empty() || limit == 0) return;
  uint64_t seen = 0;
  const auto rank = [&] { return direction == Direction::kForward ? seen : size() - 1 - seen; };
  std::string scratch;
  WalkPage(root_, rank(), direction, [&](const PageEntry& entry) {
    const bool matches = entry.bytes == element.size() && ElementOf(entry, scratch) == element;
    return (!matches || visit(rank())) && ++seen < limit;
  });
}

std::string Tree::At(uint64_t rank) const {
  std::optional<std::string> found;
  Walk(rank, Direction::kForward, [&found](std::string_view element) {
    found = element;
    return false;
  });
  return found.has_value() ? *std::move(found) : std::string(32, '\0');
}

// `rank` is that of the entry's first element, which is read only if its prefix does not decide.
bool Tree::StartsBelow(const PageEntry& entry, uint64_t rank, std::string_view key) const {
  const bool is_cut = entry.page != 0 && entry.text.size() == PrefixBytes();
  if (is_cut && key.size() > entry.text.size() && key.starts_with(entry.text))
    return At(rank) < key;
  return entry.text < key;
}

uint64_t Tree::LowerBound(std::string_view key) const {
  uint64_t rank = 0;
  std::vector<std::pair<PageEntry, uint64_t>> entries;
  entries.reserve(kTreePageEntries);
  for (const std::string* page = &root_; page != nullptr; entries.clear()) {
    uint64_t start = rank;
    for (Decoder in = EntriesOf(*page); !in.done();)
      start += entries.emplace_back(TakePageEntry(in), start).first.count;
    // The pages that are read count against the entry's budget, so the order of the probes must not
    // depend on the standard library.
    size_t below = 0;
    for (size_t end = entries.size(); below < end;) {
      const size_t middle = (below + end) / 2;
      if (StartsBelow(entries[middle].first, entries[middle].second, key)) {
        below = middle + 1;
      } else {
        end = middle;
      }
    }
    if (below == 0 || IsLeaf(*page)) return rank + below;
    rank = entries[below - 1].second;
    page = Child(*page, entries[below - 1].first);
  }
  return 0;
}

std::optional<uint64_t> Tree::RankOf(std::string_view element) const {
  const uint64_t rank = LowerBound(element);
  if (rank >= size() || At(rank) != element) return std::nullopt;
  return rank;
}

uint64_t Tree::AddPage(std::string bytes, bool is_large_element) {
  const uint64_t number = 2 * ++head_.added + (is_large_element ? 1 : 0);
  if (!pages_.try_emplace(number, Page{std::move(bytes), /*is_changed=*/true}).second) NoteDamage();
  return number;
}

// The entries move to a page that only the reaper knows.
void Tree::Drop(char level, std::string_view entries) {
  if (entries.empty()) return;
  dropped_.back().pages.push_back(AddPage(level + std::string(entries)));
  if (HasMemberRows(head_)) dropped_.back().stamp = head_.added;
}

void Tree::EditLeaf(std::string& page, const Edit& edit) {
  Decoder in = EntriesOf(page);
  for (uint64_t i = 0; i < edit.first && !in.done(); ++i) TakePageEntry(in);
  const size_t begin = OffsetIn(page, in);
  for (uint64_t i = 0; i < edit.count && !in.done(); ++i) {
    const PageEntry entry = TakePageEntry(in);
    if (entry.page != 0 && edit.removal == Removal::kAtOnce) DeletePage(entry.page);
  }
  const size_t length = OffsetIn(page, in) - begin;
  if (edit.removal == Removal::kByReaper) Drop(0, std::string_view(page).substr(begin, length));
  page.replace(begin, length, edit.entries);
}

void Tree::EditPage(std::string& page, Edit edit) {
  if (IsLeaf(page)) return EditLeaf(page, edit);
  Decoder in = EntriesOf(page);
  // `links` will replace the entries from `begin` on. `left` is the one before them.
  size_t begin = 1;
  size_t left_begin = 0;
  PageEntry left;
  PageEntry entry = TakePageEntry(in);
  while (edit.first >= entry.count && !in.done()) {
    edit.first -= entry.count;
    left_begin = std::exchange(begin, OffsetIn(page, in));
    left = std::exchange(entry, TakePageEntry(in));
  }
  std::string links;
  std::string dropped;
  for (;; entry = TakePageEntry(in)) {
    const uint64_t count = std::min(edit.count, entry.count - edit.first);
    if (count == entry.count && edit.removal == Removal::kByReaper && edit.entries.empty()) {
      PutPageEntry(dropped, entry);
    } else {
      std::string* const child = Child(page, entry);
      if (child == nullptr) return;
      EditPage(*child, {edit.first, count, edit.entries, edit.removal});
      // A first child is never merged, which spares the head of a queue that work.
      const bool merges = count > 0 && left.page != 0 && links.empty() && IsUnderfull(*child);
      if (std::string* const sibling = merges ? Child(page, left) : nullptr) {
        sibling->append(*child, 1);
        DeletePage(entry.page);
        entry = left;
        begin = left_begin;
      }
      Link(entry.page, links);
    }
    edit = {0, edit.count - count, {}, edit.removal};
    if (edit.count == 0 || in.done()) break;
  }
  Drop(page[0], dropped);
  page.replace(begin, OffsetIn(page, in) - begin, links);
}

void Tree::Link(uint64_t number, std::string& out) {
  auto& [page, is_changed] = pages_[number];
  is_changed = true;
  const PageSummary summary = SummaryOf(page);
  if (summary.entries == 0) return DeletePage(number);
  if (!IsOverfull(page, summary.entries)) {
    const std::string_view prefix = FirstEntryOf(page).text.substr(0, PrefixBytes());
    return PutPageEntry(out, {prefix, number, summary.count, summary.bytes});
  }
  Decoder in = EntriesOf(page);
  for (size_t i = 0; i < summary.entries / 2; ++i) TakePageEntry(in);
  const uint64_t right = AddPage(page[0] + std::string(in.rest()));
  if (is_damaged_) return;
  page.resize(OffsetIn(page, in));
  page.shrink_to_fit();
  Link(number, out);
  Link(right, out);
}

void Tree::AdjustHeight() {
  // What the row of a member takes besides its element.
  constexpr uint64_t kBytesPerMemberRow = 22;
  while (!is_damaged_) {
    const PageSummary summary = SummaryOf(root_);
    if (IsOverfull(root_, summary.entries)) {
      const std::string above(1, static_cast<char>(root_[0] + 1));
      Link(AddPage(std::exchange(root_, above)), root_);
    } else if (summary.entries == 1 && !IsLeaf(root_)) {
      const PageEntry only = FirstEntryOf(root_);
      if (std::string* const child = Child(root_, only)) root_ = std::move(*child);
      DeletePage(only.page);
    } else {
      if (summary.entries == 0) root_[0] = 0;
      head_.bytes = head_.added == 0 ? 0 : summary.bytes + 2 * summary.count;
      if (HasMemberRows(head_)) head_.bytes += summary.bytes + kBytesPerMemberRow * summary.count;
      return;
    }
  }
}

void Tree::Splice(uint64_t first, uint64_t count, std::span<const std::string_view> elements,
                  Removal removal) {
  if (first > size() || count > size() - first) NoteDamage();
  head_.fields += elements.size() - std::min(count, size());
  if (is_damaged_) return;
  std::string entries;
  for (const std::string_view element : elements) {
    if (element.size() <= kSmallElementBytes) {
      PutPageEntry(entries, {.text = element});
    } else {
      const uint64_t page = AddPage(std::string(element), /*is_large_element=*/true);
      PutPageEntry(entries, {element.substr(0, PrefixBytes()), page, 1, element.size()});
    }
  }
  if (removal == Removal::kByReaper) dropped_.emplace_back();
  EditPage(root_, {first, count, entries, removal});
  AdjustHeight();
}

void Tree::Flush() {
  if (head_.id == 0) head_.id = store_.NewCollection().id;
  for (const auto& [number, page] : pages_) {
    if (!page.is_changed) continue;
    std::optional<std::string_view> value;
    if (!page.bytes.empty()) value = page.bytes;
    store_.PutTreeField(head_, PageField(number), value);
  }
  for (const DroppedPages& dropped : dropped_) store_.DropPages(head_, dropped);
}

}  // namespace flotilla::kv::redis
