#include "storage/leveldb/memtable.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <new>
#include <span>
#include <string>

#include "absl/hash/hash.h"
#include "base/check.h"
#include "base/coding.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/memory_only.h"

namespace flotilla::storage {

namespace {

struct HashedKey {
  std::string_view text;
  size_t hash = absl::HashOf(absl::string_view(text.data(), text.size()));
  std::string_view key() const { return text; }
};

// Returns eight bytes of the key, padded with zeros, as a number that sorts like them.
uint64_t KeyBytesAt(std::string_view key, size_t offset) {
  char bytes[8] = {};
  if (offset < key.size()) key.copy(bytes, sizeof(bytes), offset);
  return __builtin_bswap64(LoadFixed64(bytes));
}

// Sorts rows whose keys agree before `offset`. Most comparisons use the bytes that are copied into
// the pairs, because reading a key misses the processor's cache.
template <typename Row>
void SortByKey(std::span<std::pair<uint64_t, Row*>> rows, size_t offset) {
  if (rows.size() <= 256 || offset == 64) {
    std::ranges::sort(rows, {}, [](const auto& one) { return one.second->key(); });
    return;
  }
  for (auto& [bytes, row] : rows) bytes = KeyBytesAt(row->key(), offset);
  std::ranges::sort(rows, {}, [](const auto& one) { return one.first; });
  while (!rows.empty()) {
    size_t equal = 1;
    while (equal < rows.size() && rows[equal].first == rows[0].first) ++equal;
    SortByKey(rows.first(equal), offset + 8);
    rows = rows.subspan(equal);
  }
}

}  // namespace

class Memtable::Iterator final : public leveldb::Iterator {
 public:
  Iterator(Memtable& table, std::optional<uint64_t> as_of, uint64_t replaced_upto)
      : table_(table), as_of_(as_of), replaced_upto_(replaced_upto) {}

  bool Valid() const override { return version_ != nullptr; }
  leveldb::Slice key() const override { return key_; }
  leveldb::Slice value() const override {
    return {version_->value().data(), version_->value_bytes};
  }
  leveldb::Status status() const override { return {}; }

  void SeekToFirst() override { MoveUpFrom(table_.RowsAround("").second); }
  void SeekToLast() override { MoveDownFrom(std::nullopt); }

  void Seek(const leveldb::Slice& target) override {
    const std::string_view key(target.data(), target.size() - kKeyTrailerBytes);
    const uint64_t trailer = LoadFixed64(target.data() + key.size());
    MoveUpFrom(table_.RowsAround(key).second);
    while (Valid() && version_->trailer > trailer && row_->key() == key) Next();
  }

  void Next() override {
    if (version_->sequence() > replaced_upto_ && version_->older != nullptr)
      return StandOn(row_, version_->older);
    MoveUpFrom(row_->next.load(std::memory_order_acquire));
  }

  void Prev() override {
    if (as_of_.has_value() || version_ == FirstOf(*row_)) return MoveDownFrom(row_->key());
    StandOn(row_, Before(version_, *row_));
  }

 private:
  // Skipping a row that is newer than `as_of_` is left to LevelDB. Only it knows where the next row
  // of the other tables is, so a seek that skipped here could walk through the whole memtable.
  const Version* FirstOf(const Row& row) const {
    const Version* version = row.newest.load(std::memory_order_acquire);
    while (version->sequence() > as_of_.value_or(UINT64_MAX) && version->older != nullptr)
      version = version->older;
    return version;
  }

  const Version* Before(const Version* older, const Row& row) const {
    const Version* version = FirstOf(row);
    while (version->older != older) version = version->older;
    return version;
  }

  void MoveUpFrom(const Row* row) {
    version_ = nullptr;
    if (row != nullptr) StandOn(row, FirstOf(*row));
  }

  void MoveDownFrom(std::optional<std::string_view> end) {
    version_ = nullptr;
    const Row* const row = table_.RowsAround(end).first;
    if (row != nullptr) StandOn(row, as_of_.has_value() ? FirstOf(*row) : Before(nullptr, *row));
  }

  void StandOn(const Row* row, const Version* version) {
    __builtin_prefetch(row->next.load(std::memory_order_relaxed));
    row_ = row;
    version_ = version;
    key_.assign(row->key());
    PutFixed64(key_, version->trailer);
  }

  Memtable& table_;
  const std::optional<uint64_t> as_of_;
  const uint64_t replaced_upto_;
  const Row* row_ = nullptr;
  const Version* version_ = nullptr;
  // It stays intact at the end, where LevelDB's BuildTable still reads the last key.
  std::string key_;
};

void* Memtable::Arena::Allocate(size_t head_bytes, std::string_view tail) {
  constexpr size_t kBlockBytes = 8 << 10;
  const size_t bytes = (head_bytes + tail.size() + alignof(Row) - 1) / alignof(Row) * alignof(Row);
  const auto new_block = [this](size_t size) {
    return blocks_.emplace_back(std::make_unique_for_overwrite<char[]>(size)).get();
  };
  char* head = nullptr;
  if (bytes > kBlockBytes / 8) {
    head = new_block(bytes);
  } else {
    if (bytes > free_bytes_) free_ = new_block(free_bytes_ = kBlockBytes);
    head = std::exchange(free_, free_ + bytes);
    free_bytes_ -= bytes;
  }
  std::copy(tail.begin(), tail.end(), head + head_bytes);
  return head;
}

const Memtable::Version* Memtable::Row::AsOf(uint64_t sequence) const {
  const Version* version = newest.load(std::memory_order_acquire);
  while (version != nullptr && version->sequence() > sequence) version = version->older;
  return version;
}

void Memtable::Prefetch(Lookahead& ahead) const {
  std::array<OnlyHash, 16> hashes;
  const size_t first = ahead.added_++;
  if (first % hashes.size() != 0 || first >= ahead.rows_.size()) return;
  const size_t count = std::min(hashes.size(), ahead.rows_.size() - first);
  for (size_t i = 0; i < count; ++i) {
    hashes[i] = {HashedKey{ahead.rows_[first + i].key}.hash};
    by_key_.prefetch(hashes[i]);
  }
  for (size_t i = 0; i < count; ++i) {
    const auto found = by_key_.find(hashes[i]);
    if (found == by_key_.end()) continue;
    __builtin_prefetch(found->row);
    __builtin_prefetch(found->row + 1);
  }
}

void Memtable::Add(uint64_t trailer, std::string_view key, std::string_view value) {
  const HashedKey hashed{key};
  void* const version = versions_.Allocate(sizeof(Version), value);
  size_t added = sizeof(Version) + value.size();
  MutexLock lock(mu_);
  if (Lookahead::current != nullptr) Prefetch(*Lookahead::current);
  const auto make_row = [&](const auto& insert) {
    insert(HashedRow{hashed.hash, new (rows_.Allocate(sizeof(Row), key))
                                      Row{nullptr, nullptr, static_cast<uint32_t>(key.size()), 0}});
  };
  Row* const row = by_key_.lazy_emplace(hashed, make_row)->row;
  const Version* const older = row->newest.load(std::memory_order_relaxed);
  FLOTILLA_DCHECK(older == nullptr || older->trailer < trailer);
  if (older == nullptr) {
    unsorted_.push_back(row);
    added += sizeof(Row) + key.size();
  } else {
    added_on_this_thread.bytes += key.size() + row->newest_value_bytes;
    added_on_this_thread.sequence = trailer >> 8;
  }
  row->newest_value_bytes = static_cast<uint32_t>(value.size());
  row->newest.store(new (version) Version{older, trailer, value.size()}, std::memory_order_release);
  bytes_.store(bytes() + added, std::memory_order_relaxed);
}

const Memtable::Version* Memtable::Find(std::string_view key, uint64_t as_of) const {
  const HashedKey hashed{key};
  mu_.Lock();
  // This overlaps the two cache misses of a lookup.
  by_key_.prefetch(hashed);
  const auto found = by_key_.find(hashed);
  const Row* const row = found == by_key_.end() ? nullptr : found->row;
  mu_.Unlock();
  return row == nullptr ? nullptr : row->AsOf(as_of);
}

std::unique_ptr<leveldb::Iterator> Memtable::NewIterator(std::optional<uint64_t> as_of) {
  return std::make_unique<Iterator>(*this, as_of, as_of.value_or(0));
}

std::unique_ptr<leveldb::Iterator> Memtable::NewFlushIterator(uint64_t replaced_upto) {
  return std::make_unique<Iterator>(*this, std::nullopt, replaced_upto);
}

std::pair<const Memtable::Row*, const Memtable::Row*> Memtable::RowsAround(
    std::optional<std::string_view> key) {
  std::pair<const Row*, const Row*> around;
  if (!MemoryOnly::active()) {
    order_mu_.Lock();
  } else if (!order_mu_.TryLock()) {
    MemoryOnly::Refuse();
    return around;
  }
  if (SortNewRows()) {
    const auto place = key.has_value() ? sorted_.lower_bound(*key) : sorted_.end();
    if (place != sorted_.begin()) around.first = *std::prev(place);
    if (place != sorted_.end()) around.second = *place;
  }
  order_mu_.Unlock();
  return around;
}

bool Memtable::SortNewRows() {
  std::vector<Row*> rows;
  {
    MutexLock lock(mu_);
    if (unsorted_.empty()) return true;
    if (!MemoryOnly::TakeSteps(unsorted_.size())) return false;
    rows.swap(unsorted_);
  }
  std::vector<std::pair<uint64_t, Row*>> ordered;
  ordered.reserve(rows.size());
  for (Row* const row : std::exchange(rows, {})) ordered.emplace_back(0, row);
  SortByKey<Row>(ordered, 0);
  auto behind = sorted_.end();
  for (size_t i = 0; i < ordered.size(); ++i) {
    if (i + 8 < ordered.size()) __builtin_prefetch(ordered[i + 8].second);
    Row* const row = ordered[i].second;
    const auto place = sorted_.insert(behind, row);
    behind = std::next(place);
    // Iterators follow these links without a lock, so the new row's own comes first.
    if (behind != sorted_.end()) row->next.store(*behind, std::memory_order_relaxed);
    if (place != sorted_.begin()) (*std::prev(place))->next.store(row, std::memory_order_release);
  }
  return true;
}

}  // namespace flotilla::storage
