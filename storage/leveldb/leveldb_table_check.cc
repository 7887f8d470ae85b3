#include "storage/leveldb/leveldb_table_check.h"

#include <algorithm>
#include <memory>

#include "base/status_macros.h"
#include "leveldb/env.h"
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
    std::copy(data->begin(), data->end(), scratch);
    *result = {scratch, data->size()};
    return leveldb::Status::OK();
  }

 private:
  const File& file_;
};

}  // namespace

bool IsLevelDBTable(std::string_view file_name) { return file_name.ends_with(".ldb"); }

absl::Status CheckLevelDBTable(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.Open(path, OpenMode::kReadOnly));
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  const TableFile readable(*file);
  leveldb::Options options;
  options.paranoid_checks = true;
  leveldb::Table* opened = nullptr;
  FLOTILLA_RETURN_IF_ERROR(
      FromLevelDB(leveldb::Table::Open(options, const_cast<TableFile*>(&readable), size, &opened)));
  const std::unique_ptr<leveldb::Table> table(opened);
  leveldb::ReadOptions reading;
  reading.verify_checksums = true;
  reading.fill_cache = false;
  const std::unique_ptr<leveldb::Iterator> rows(table->NewIterator(reading));
  // Each block is checked when its first row is wanted.
  rows->SeekToFirst();
  while (rows->Valid()) rows->Next();
  return FromLevelDB(rows->status());
}

}  // namespace flotilla::storage
