#include "storage/leveldb/leveldb_table_check.h"

#include <algorithm>
#include <memory>

#include "absl/functional/function_ref.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "leveldb/env.h"
#include "leveldb/filter_policy.h"
#include "leveldb/iterator.h"
#include "leveldb/options.h"
#include "leveldb/table.h"
#include "storage/leveldb/leveldb_status.h"

namespace flotilla::storage {
namespace {

class TableFile final : public leveldb::RandomAccessFile {
 public:
  explicit TableFile(const File& file) : file_(file) {}

  leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice* result,
                       char* scratch) const override {
    const absl::StatusOr<std::string> data = file_.Read(offset, size);
    if (!data.ok()) return ToLevelDB(data.status());
    if (data->size() < size) return leveldb::Status::Corruption("the table is cut short");
    std::copy(data->begin(), data->end(), scratch);
    *result = {scratch, data->size()};
    return leveldb::Status::OK();
  }

 private:
  const File& file_;
};

// LevelDB reads a table's filter when it opens the table, but ignores any error in it. So this file
// verifies the checksum of each block by itself.
class VerifyingFile final : public leveldb::RandomAccessFile {
 public:
  VerifyingFile(const File& file, uint64_t size) : file_(file), size_(size) {}

  leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice* result,
                       char* scratch) const override {
    constexpr size_t kChecksumBytes = 4;
    leveldb::Status read = file_.Read(offset, size, result, scratch);
    const bool is_footer = offset + size == size_;
    if (read.ok() && !is_footer &&
        LoadFixed32(scratch + size - kChecksumBytes) !=
            MaskCrc(Crc32c({scratch, size - kChecksumBytes}))) {
      read = leveldb::Status::Corruption("the index has a wrong checksum");
    }
    is_sound_ &= read.ok();
    return read;
  }
  bool is_sound() const { return is_sound_; }

 private:
  const TableFile file_;
  const uint64_t size_;
  mutable bool is_sound_ = true;
};

// Calls `visit` with an iterator at the first row. Each block is checked when it is entered.
absl::Status VisitRows(const File& file, uint64_t size,
                       absl::FunctionRef<void(leveldb::Iterator&)> visit) {
  TableFile readable(file);
  leveldb::Options options;
  options.paranoid_checks = true;
  leveldb::Table* opened = nullptr;
  FLOTILLA_RETURN_IF_ERROR(FromLevelDB(leveldb::Table::Open(options, &readable, size, &opened)));
  const std::unique_ptr<leveldb::Table> table(opened);
  leveldb::ReadOptions reading;
  reading.verify_checksums = true;
  reading.fill_cache = false;
  const std::unique_ptr<leveldb::Iterator> rows(table->NewIterator(reading));
  rows->SeekToFirst();
  visit(*rows);
  return FromLevelDB(rows->status());
}

absl::StatusOr<TableIdentity> IdentifyCompressedTable(const File& file, uint64_t size) {
  TableIdentity identity{.bytes = size};
  FLOTILLA_RETURN_IF_ERROR(VisitRows(file, size, [&](leveldb::Iterator& rows) {
    if (rows.Valid()) identity.first_key_crc32c = Crc32c(ToView(rows.key()));
  }));
  return identity;
}

}  // namespace

bool IsLevelDBTable(std::string_view file_name) { return file_name.ends_with(".ldb"); }

// An uncompressed table begins with a row: the length of the prefix that it shares
// with the key before, the lengths of its key and its value, and then the key.
absl::StatusOr<TableIdentity> IdentifyTable(const File& file, const std::string& path) {
  constexpr size_t kUsualStartBytes = 256;
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t bytes, file.Size());
  FLOTILLA_ASSIGN_OR_RETURN(const std::string start, file.Read(0, kUsualStartBytes));
  if (IsCompressedBlock(start)) {
    absl::StatusOr<TableIdentity> identity = IdentifyCompressedTable(file, bytes);
    return identity.ok() ? identity : Annotate(identity.status(), path);
  }
  Decoder in(start);
  in.Varint();
  const uint32_t key_bytes = TakeUint32(in);
  in.Varint();
  if (!in.ok() || key_bytes > bytes) {
    return absl::DataLossError(path + " does not begin as a table does");
  }
  if (key_bytes <= in.rest().size()) return TableIdentity{bytes, Crc32c(in.Raw(key_bytes))};
  FLOTILLA_ASSIGN_OR_RETURN(const std::string key,
                            file.Read(start.size() - in.rest().size(), key_bytes));
  return TableIdentity{bytes, Crc32c(key)};
}

absl::Status CheckSameTable(const TableIdentity& found, const TableIdentity& expected,
                            const std::string& path) {
  if (found.bytes != expected.bytes) {
    return absl::DataLossError(path + " has " + std::to_string(found.bytes) + " bytes of " +
                               std::to_string(expected.bytes));
  }
  if (found.first_key_crc32c == expected.first_key_crc32c) return absl::OkStatus();
  return absl::DataLossError(path + " is damaged or was replaced: it begins with another key");
}

absl::StatusOr<bool> CheckLevelDBIndex(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.Open(path, OpenMode::kReadOnly));
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  VerifyingFile readable(*file, size);
  // Only its name matters here.
  const std::unique_ptr<const leveldb::FilterPolicy> filter(leveldb::NewBloomFilterPolicy(1));
  leveldb::Options options;
  options.filter_policy = filter.get();
  leveldb::Table* opened = nullptr;
  FLOTILLA_RETURN_IF_ERROR(FromLevelDB(leveldb::Table::Open(options, &readable, size, &opened)));
  const std::unique_ptr<leveldb::Table> table(opened);
  return readable.is_sound();
}

absl::Status CheckLevelDBTable(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.Open(path, OpenMode::kReadOnly));
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  return VisitRows(*file, size, [](leveldb::Iterator& rows) {
    while (rows.Valid()) rows.Next();
  });
}

}  // namespace flotilla::storage
