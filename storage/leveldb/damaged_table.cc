#include "storage/leveldb/damaged_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "leveldb/comparator.h"
#include "leveldb/env.h"
#include "leveldb/options.h"
#include "leveldb/table.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/leveldb_status.h"
#include "storage/leveldb/leveldb_table_check.h"

namespace flotilla::storage {
namespace {

bool ProvesDamage(const absl::Status& status) {
  return absl::IsDataLoss(status) || absl::IsNotFound(status);
}

uint64_t TrailerOf(std::string_view version) {
  return version.size() < kKeyTrailerBytes
             ? 0
             : LoadFixed64(version.data() + version.size() - kKeyTrailerBytes);
}

// The index has one key for each block: at or after its last row, and before the next block.
struct IndexKeysAround {
  std::optional<std::string> before;
  std::optional<std::string> at_or_after;
};

class OpenedTable final : public TableReader,
                          private leveldb::RandomAccessFile,
                          private leveldb::Comparator {
 public:
  explicit OpenedTable(const DamagedTable& table) : damaged_(table) {}

  absl::Status Open(Disk& disk) {
    FLOTILLA_ASSIGN_OR_RETURN(file_, disk.Open(damaged_.path, OpenMode::kReadOnly));
    leveldb::Options options;
    options.paranoid_checks = true;
    options.comparator = this;
    leveldb::Table* opened = nullptr;
    const leveldb::Status status =
        leveldb::Table::Open(options, this, damaged_.bytes + damaged_.new_end.size(), &opened);
    table_.reset(opened);
    return other_error_.ok() ? FromLevelDB(status) : other_error_;
  }

  std::unique_ptr<leveldb::Iterator> NewIterator() const override {
    leveldb::ReadOptions reading;
    reading.verify_checksums = true;
    return std::unique_ptr<leveldb::Iterator>(table_->NewIterator(reading));
  }

  // LevelDB does not show its index, but a search of it has to compare these two keys.
  IndexKeysAround FindInIndex(std::string_view version) const {
    IndexKeysAround around;
    search_ = &around;
    table_->ApproximateOffsetOf(ToSlice(version));
    search_ = nullptr;
    return around;
  }

  // An iterator keeps only its first error, which may hide one that proves no damage.
  const absl::Status& other_error() const { return other_error_; }

 private:
  leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice* result,
                       char* scratch) const override {
    const uint64_t end = damaged_.bytes + damaged_.new_end.size();
    if (offset > end || size > end - offset) return leveldb::Status::Corruption("beyond the table");
    const absl::StatusOr<std::string> data =
        offset < damaged_.bytes ? file_->Read(offset, size)
                                : damaged_.new_end.substr(offset - damaged_.bytes, size);
    if (!data.ok() && !ProvesDamage(data.status())) other_error_ = data.status();
    if (!data.ok()) return ToLevelDB(data.status());
    if (data->size() < size) return leveldb::Status::Corruption("the table is cut short");
    *result = {scratch, data->copy(scratch, size)};
    return leveldb::Status::OK();
  }

  int Compare(const leveldb::Slice& stored, const leveldb::Slice& sought) const override {
    const int order = CompareVersions(ToView(stored), ToView(sought));
    if (search_ == nullptr) return order;
    std::optional<std::string>& nearest = order < 0 ? search_->before : search_->at_or_after;
    if (!nearest.has_value() || (CompareVersions(*nearest, ToView(stored)) < 0) == (order < 0)) {
      nearest = stored.ToString();
    }
    return order;
  }
  const char* Name() const override { return "flotilla.versions"; }
  void FindShortestSeparator(std::string*, const leveldb::Slice&) const override {}
  void FindShortSuccessor(std::string*) const override {}

  const DamagedTable& damaged_;
  std::unique_ptr<File> file_;
  std::unique_ptr<leveldb::Table> table_;
  mutable IndexKeysAround* search_ = nullptr;
  mutable absl::Status other_error_;
};

// --- A new index for the blocks at the start of a file (LevelDB's doc/table_format.md). ---

constexpr size_t kBlockTrailerBytes = 5;  // the kind of compression, and a checksum

struct IndexEntry {
  std::string last_key;
  uint64_t offset = 0;
  uint64_t bytes = 0;
};

std::string IndexAndFooter(const std::vector<IndexEntry>& entries, uint64_t offset) {
  std::string out;
  std::string restarts;
  for (const IndexEntry& entry : entries) {
    std::string handle;
    PutVarint(handle, entry.offset);
    PutVarint(handle, entry.bytes);
    PutFixed32(restarts, static_cast<uint32_t>(out.size()));
    for (const size_t length : {size_t{0}, entry.last_key.size(), handle.size()}) {
      PutVarint(out, length);
    }
    out += entry.last_key + handle;
  }
  out += restarts;
  PutFixed32(out, static_cast<uint32_t>(entries.size()));
  std::string footer;
  // Without a filter, nothing reads the block that the first handle names.
  for (const uint64_t number : {uint64_t{0}, uint64_t{0}, offset, uint64_t{out.size()}}) {
    PutVarint(footer, number);
  }
  footer.resize(40);
  PutFixed64(footer, 0xdb4775248b80fb57);
  out += '\0';
  PutFixed32(out, MaskCrc(Crc32c(out)));
  return out + footer;
}

// A block does not state its length, but ends at the first trailer that has its checksum.
absl::StatusOr<std::optional<uint64_t>> FindBlockLength(const File& file, uint64_t offset) {
  FLOTILLA_LIMIT(size_t, kSectorBytes, 4096, 1);
  std::string unread;
  uint32_t crc = 0;
  for (uint64_t length = 0;;) {
    const uint64_t at = offset + length + unread.size();
    const absl::StatusOr<std::string> more = file.Read(at, kSectorBytes - at % kSectorBytes);
    if (!more.ok() && !ProvesDamage(more.status())) return more.status();
    if (!more.ok() || more->empty()) return std::nullopt;
    unread += *more;
    size_t i = 0;
    for (; i + kBlockTrailerBytes <= unread.size(); ++i) {
      crc = ExtendCrc32c(crc, {&unread[i], 1});
      if (LoadFixed32(&unread[i + 1]) == MaskCrc(crc)) return length + i;
    }
    length += i;
    unread.erase(0, i);
  }
}

// Ends at the last row of the table, or at the first damaged block.
absl::Status RebuildIndex(Disk& disk, const ManifestTable& listed, DamagedTable& table) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk.Open(table.path, OpenMode::kReadOnly));
  std::vector<IndexEntry> entries;
  table.bytes = 0;
  while (entries.empty() || WithoutTrailer(entries.back().last_key) < listed.last_key) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<uint64_t> length,
                              FindBlockLength(*file, table.bytes));
    if (!length.has_value()) break;
    IndexEntry entry{BeforeVersionsOf(""), table.bytes, *length};
    DamagedTable block{.path = table.path, .bytes = table.bytes + *length + kBlockTrailerBytes};
    block.new_end = IndexAndFooter({entry}, block.bytes);
    OpenedTable opened(block);
    FLOTILLA_RETURN_IF_ERROR(opened.Open(disk));
    const std::unique_ptr<leveldb::Iterator> rows = opened.NewIterator();
    rows->SeekToLast();
    FLOTILLA_RETURN_IF_ERROR(opened.other_error());
    if (!rows->Valid()) break;
    entry.last_key = rows->key().ToString();
    entries.push_back(std::move(entry));
    table.bytes = block.bytes;
  }
  if (entries.empty()) return absl::DataLossError("no block is sound");
  table.new_end = IndexAndFooter(entries, table.bytes);
  return absl::OkStatus();
}

// --- The search for damaged blocks. ---

// The keys that the blocks between two sound rows may hold. An empty row stands for an end of the
// table. The table's versions of a key descend, so those after `before` are not its newest.
KeyRanges KeysBetween(const OpenedTable& table, const ManifestTable& listed,
                      const std::string& before, const std::string& after) {
  std::string from = listed.first_key;
  std::string last = listed.last_key;
  if (!before.empty()) {
    from = KeyAfter(WithoutTrailer(table.FindInIndex(before).at_or_after.value_or(before)));
  }
  if (!after.empty()) last = WithoutTrailer(table.FindInIndex(after).before.value_or(after));
  return {std::move(from), KeyAfter(last)};
}

absl::Status FindSoundRows(Disk& disk, const ManifestTable& listed, DamagedTable& table) {
  OpenedTable opened(table);
  FLOTILLA_RETURN_IF_ERROR(opened.Open(disk));
  absl::Status foreign = absl::DataLossError("it is another table");
  std::unique_ptr<leveldb::Iterator> rows = opened.NewIterator();
  std::string previous;
  bool follows_damage = false;
  for (rows->SeekToFirst(); rows->Valid();) {
    std::string version = rows->key().ToString();
    if (!rows->status().ok()) {
      follows_damage = true;
      rows = opened.NewIterator();
      rows->Seek(version);
      continue;
    }
    const std::string_view key = WithoutTrailer(version);
    if (key < listed.first_key || key > listed.last_key) return foreign;
    if (!previous.empty() && CompareVersions(previous, version) >= 0) return foreign;
    if (follows_damage) {
      table.unknown.Add(KeysBetween(opened, listed, previous, version));
    } else if (previous.empty() && Crc32c(version) != listed.first_key_crc32c) {
      return foreign;
    }
    if (std::exchange(follows_damage, false) || previous.empty()) {
      table.sound.push_back({version, ""});
    }
    table.sound.back().last = version;
    previous = std::move(version);
    rows->Next();
  }
  if (previous.empty() || WithoutTrailer(previous) != listed.last_key) {
    table.unknown.Add(KeysBetween(opened, listed, previous, ""));
  }
  return opened.other_error();
}

}  // namespace

int CompareVersions(std::string_view a, std::string_view b) {
  if (const int order = WithoutTrailer(a).compare(WithoutTrailer(b)); order != 0) return order;
  return TrailerOf(a) > TrailerOf(b) ? -1 : TrailerOf(a) < TrailerOf(b) ? 1 : 0;
}

std::string BeforeVersionsOf(std::string_view key) {
  return std::string(key).append(kKeyTrailerBytes, '\xff');
}

bool IsDeletion(std::string_view version) { return (TrailerOf(version) & 0xff) == 0; }

absl::StatusOr<DamagedTable> ExamineTable(Disk& disk, std::string path,
                                          const ManifestTable& listed) {
  DamagedTable table{.path = path, .bytes = listed.bytes};
  absl::Status read = FindSoundRows(disk, listed, table);
  if (absl::IsDataLoss(read)) {
    table = {.path = path};
    read = RebuildIndex(disk, listed, table);
    if (read.ok()) read = FindSoundRows(disk, listed, table);
  }
  if (read.ok()) return table;
  if (!ProvesDamage(read)) return Annotate(read, path);
  return DamagedTable{.path = std::move(path),
                      .unknown = {listed.first_key, KeyAfter(listed.last_key)}};
}

absl::StatusOr<std::unique_ptr<TableReader>> TableReader::Open(Disk& disk,
                                                               const DamagedTable& table) {
  auto opened = std::make_unique<OpenedTable>(table);
  FLOTILLA_RETURN_IF_ERROR(Annotate(opened->Open(disk), table.path));
  return opened;
}

}  // namespace flotilla::storage
