#include "storage/leveldb/leveldb_garbage.h"

#include <snappy.h>

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "base/disk.h"
#include "base/status_macros.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/leveldb_recovery.h"
#include "storage/leveldb/leveldb_table_check.h"

namespace flotilla::storage {
namespace {

constexpr uint64_t kTableFooterBytes = 48;
// LevelDB ends a block with the row that takes it beyond 4 KiB. So this much of a longer block
// holds all its keys, unless the last one is very long, and a large value need not be read.
constexpr uint64_t kBlockStartBytes = 16 << 10;

absl::Status MalformedTable() { return absl::DataLossError("a table is malformed"); }

// Returns nothing of a malformed block.
std::string Uncompressed(std::string block) {
  if (!IsCompressedBlock(block)) return block;
  std::string plain;
  // Without the check, a damaged size could allocate gigabytes.
  if (!snappy::IsValidCompressedBuffer(block.data(), block.size()) ||
      !snappy::Uncompress(block.data(), block.size(), &plain)) {
    return {};
  }
  return plain;
}

// Cuts off the list of restart points that ends a block. Returns nothing of a malformed block.
std::string_view WithoutRestarts(std::string_view block) {
  if (block.size() < sizeof(uint32_t)) return {};
  const uint64_t count = LoadFixed32(block.data() + block.size() - sizeof(uint32_t));
  const uint64_t bytes = (count + 1) * sizeof(uint32_t);
  return block.substr(0, block.size() - std::min<uint64_t>(bytes, block.size()));
}

// Reads a row up to its value, and returns the value's size. `key` holds the key before it, and
// then this row's. Both have their trailers.
uint64_t TakeRowKey(Decoder& in, std::string& key) {
  const uint64_t shared_bytes = in.Varint();
  const uint64_t own_bytes = in.Varint();
  const uint64_t value_bytes = in.Varint();
  if (shared_bytes > key.size()) in.Fail();
  key.resize(std::min<uint64_t>(shared_bytes, key.size()));
  key.append(in.Raw(own_bytes));
  if (key.size() < kKeyTrailerBytes) in.Fail();
  return value_bytes;
}

}  // namespace

// Each sample is drawn from a stretch of its own, which errs less than independent draws.
absl::StatusOr<uint64_t> GarbageSampler::Estimate(const std::vector<uint64_t>& tables,
                                                  uint64_t samples) {
  live_keys_.clear();
  uint64_t total = 0;
  for (const uint64_t table : tables) total += contents_.tables.at(table).bytes;
  const uint64_t stretch = total / samples;
  if (stretch == 0) return 0;
  uint64_t garbage = 0;
  auto table = tables.begin();
  uint64_t table_begin = 0;
  uint64_t last_trailer = 0;
  bool is_garbage = false;
  for (uint64_t sample = 0; sample < samples; ++sample) {
    const uint64_t position = sample * stretch + random_.Below(stretch);
    while (position >= table_begin + contents_.tables.at(*table).bytes) {
      table_begin += contents_.tables.at(*table++).bytes;
    }
    FLOTILLA_ASSIGN_OR_RETURN(const Row row, RowAt(*table, position - table_begin));
    // A large row takes many samples.
    if (std::exchange(last_trailer, row.trailer) != row.trailer) {
      FLOTILLA_ASSIGN_OR_RETURN(is_garbage, IsGarbage(*table, row));
    }
    if (is_garbage) garbage += stretch;
    if (!is_garbage) live_keys_.push_back(row.key);
  }
  return garbage;
}

absl::StatusOr<bool> GarbageSampler::IsGarbage(uint64_t table, const Row& row) {
  const bool is_deletion = (row.trailer & 0xff) == 0;
  if (is_deletion) return true;
  // Only this sees the memtable. A new value of the same size shows once it is flushed.
  leveldb::ReadOptions reading = LevelDBReading(nullptr);
  reading.fill_cache = false;
  std::string value;
  const leveldb::Status found = database_.db->Get(reading, row.key, &value);
  database_.pool.Settle();
  if (found.IsNotFound()) return true;
  if (!found.ok()) return database_.Explain(found);
  if (value.size() != row.value_bytes) return true;
  const uint64_t level = contents_.tables.at(table).level;
  for (const auto& [number, other] : contents_.tables) {
    if (other.level > level || row.key < other.first_key || row.key > other.last_key) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_replaced, HasNewer(number, row));
    if (is_replaced) return true;
  }
  return false;
}

// The rows of one key are ordered from new to old.
absl::StatusOr<bool> GarbageSampler::HasNewer(uint64_t table, const Row& row) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Block>* const blocks, BlocksOf(table));
  const auto block = std::ranges::lower_bound(*blocks, row.key, {}, &Block::last_key);
  if (block == blocks->end()) return false;
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Row> rows, RowsOf(table, *block));
  const auto newest = std::ranges::find(rows, row.key, &Row::key);
  return newest != rows.end() && newest->trailer > row.trailer;
}

absl::StatusOr<GarbageSampler::Row> GarbageSampler::RowAt(uint64_t table, uint64_t position) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Block>* const blocks, BlocksOf(table));
  // The filter and the index, which follow the rows, are shared out among them.
  const double rows_share = static_cast<double>(blocks->back().offset + blocks->back().bytes) /
                            static_cast<double>(contents_.tables.at(table).bytes);
  const auto offset = static_cast<uint64_t>(static_cast<double>(position) * rows_share);
  const auto behind = std::ranges::upper_bound(*blocks, offset, {}, &Block::offset);
  if (behind == blocks->begin()) return MalformedTable();
  const Block& block = *(behind - 1);
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Row> rows, RowsOf(table, block));
  const auto row = std::ranges::upper_bound(rows, offset - block.offset, {}, &Row::end);
  return row == rows.end() ? rows.back() : *row;
}

absl::StatusOr<std::vector<GarbageSampler::Row>> GarbageSampler::RowsOf(uint64_t table,
                                                                        const Block& block) {
  for (const uint64_t size : {std::min(block.bytes, kBlockStartBytes), block.bytes}) {
    FLOTILLA_ASSIGN_OR_RETURN(std::string stored, Read(table, block.offset, size));
    if (size < block.bytes && IsCompressedBlock(stored)) continue;
    const std::string bytes = Uncompressed(std::move(stored));
    const uint64_t plain_bytes = size == block.bytes ? bytes.size() : block.bytes;
    const std::string_view all = size == block.bytes ? WithoutRestarts(bytes) : bytes;
    // No row begins in the second half of a block's start, where the restart points may be.
    const uint64_t end = size == block.bytes ? all.size() : size / 2;
    Decoder in(all);
    std::vector<Row> rows;
    std::string key;
    for (uint64_t offset = 0; offset < end;) {
      const uint64_t value_bytes = TakeRowKey(in, key);
      if (!in.ok() || value_bytes > plain_bytes) in.Fail();
      if (!in.ok()) break;
      offset = all.size() - in.rest().size() + value_bytes;
      const size_t key_bytes = key.size() - kKeyTrailerBytes;
      rows.push_back({.key = key.substr(0, key_bytes),
                      .trailer = LoadFixed64(key.data() + key_bytes),
                      .value_bytes = value_bytes,
                      .end = offset * block.bytes / plain_bytes});
      if (offset < end) in.Raw(value_bytes);
    }
    if (in.ok() && !rows.empty()) return rows;
  }
  return MalformedTable();
}

absl::StatusOr<const std::vector<GarbageSampler::Block>*> GarbageSampler::BlocksOf(uint64_t table) {
  if (const auto known = blocks_.find(table); known != blocks_.end()) return &known->second;
  const uint64_t size = contents_.tables.at(table).bytes;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string footer,
                            Read(table, size - kTableFooterBytes, kTableFooterBytes));
  Decoder places(footer);
  // The place of the filter's index comes first.
  places.Varint();
  places.Varint();
  const uint64_t index_offset = places.Varint();
  const uint64_t index_bytes = places.Varint();
  FLOTILLA_ASSIGN_OR_RETURN(std::string stored, Read(table, index_offset, index_bytes));
  const std::string index = Uncompressed(std::move(stored));
  Decoder in(WithoutRestarts(index));
  std::vector<Block> blocks;
  std::string key;
  while (!in.done()) {
    Decoder place(in.Raw(TakeRowKey(in, key)));
    const uint64_t offset = place.Varint();
    const uint64_t bytes = place.Varint();
    const bool follows = blocks.empty() || offset > blocks.back().offset;
    if (!in.ok() || !place.ok() || !follows || offset > size || bytes > size - offset) {
      return MalformedTable();
    }
    blocks.push_back({key.substr(0, key.size() - kKeyTrailerBytes), offset, bytes});
  }
  if (blocks.empty()) return MalformedTable();
  return &(blocks_[table] = std::move(blocks));
}

// Opens the table anew each time, so that it takes one descriptor from the tables that clients
// read. Checksums are left to the reads that rely on the rows.
absl::StatusOr<std::string> GarbageSampler::Read(uint64_t table, uint64_t offset, uint64_t bytes) {
  const uint64_t size = contents_.tables.at(table).bytes;
  if (offset > size || bytes > size - offset) return MalformedTable();
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<SometimesOpenFile> file,
                            files_.Open(JoinPath(dir_, LevelDBTableName(table))));
  FLOTILLA_ASSIGN_OR_RETURN(std::string read, file->Read(offset, bytes));
  if (read.size() < bytes) return MalformedTable();
  return read;
}

}  // namespace flotilla::storage
