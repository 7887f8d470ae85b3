#include "storage/leveldb/leveldb_salvage.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "storage/leveldb/damaged_table.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/leveldb_recovery.h"
#include "storage/leveldb/leveldb_status.h"

namespace flotilla::storage {
namespace {

// A table of level 0, or all tables of another level.
struct SalvagedLayer {
  struct Part {
    const DamagedTable* table;
    const DamagedTable::Stretch* rows;
  };
  bool is_flush = false;
  std::vector<Part> parts{};  // ascending
  KeyRanges unknown{};
};

class SalvagedTables {
 public:
  explicit SalvagedTables(Disk& disk) : disk_(disk) {}

  absl::Status Examine(const std::string& dir, const ManifestContents& manifest) {
    // Within level 0, a table with a greater number is newer.
    std::map<std::pair<uint64_t, uint64_t>, SalvagedLayer> by_age;
    for (const auto& [number, listed] : manifest.tables) {
      FLOTILLA_ASSIGN_OR_RETURN(
          tables_.emplace_back(),
          ExamineTable(disk_, JoinPath(dir, LevelDBTableName(number)), listed));
      const DamagedTable& table = tables_.back();
      SalvagedLayer& layer = by_age[{listed.level, listed.level == 0 ? ~number : 0}];
      layer.is_flush = listed.level == 0;
      layer.unknown.Add(table.unknown);
      for (const DamagedTable::Stretch& rows : table.sound) layer.parts.push_back({&table, &rows});
    }
    for (auto& [age, layer] : by_age) {
      std::ranges::sort(layer.parts, [](const auto& a, const auto& b) {
        return CompareVersions(a.rows->last, b.rows->last) < 0;
      });
      layers_.push_back(std::move(layer));
    }
    return absl::OkStatus();
  }

  // The newest comes first.
  std::span<const SalvagedLayer> layers() const { return layers_; }

  absl::StatusOr<std::shared_ptr<TableReader>> Open(const DamagedTable* table) {
    FLOTILLA_LIMIT(size_t, kOpenTablesMax, 32, 1);
    if (const auto open = open_.find(table->path); open != open_.end()) return open->second;
    if (open_.size() >= kOpenTablesMax) open_.clear();
    FLOTILLA_ASSIGN_OR_RETURN(std::shared_ptr<TableReader> reader,
                              TableReader::Open(disk_, *table));
    return open_[table->path] = std::move(reader);
  }

 private:
  Disk& disk_;
  std::deque<DamagedTable> tables_;
  std::vector<SalvagedLayer> layers_;
  std::map<std::string, std::shared_ptr<TableReader>> open_;
};

// Visits the versions in a layer's sound blocks. It never enters another block, so an error is new
// damage, which `unknown` does not cover.
class LayerCursor {
 public:
  LayerCursor(SalvagedTables& tables, const SalvagedLayer& layer)
      : tables_(tables), layer_(layer), part_(layer.parts.end()) {}

  absl::Status Seek(std::string_view version) {
    part_ = std::ranges::partition_point(layer_.parts, [version](const auto& part) {
      return CompareVersions(part.rows->last, version) < 0;
    });
    if (!Valid()) return absl::OkStatus();
    const std::string& first = part_->rows->first;
    rows_.reset();
    FLOTILLA_ASSIGN_OR_RETURN(reader_, tables_.Open(part_->table));
    rows_ = reader_->NewIterator();
    rows_->Seek(ToSlice(CompareVersions(version, first) < 0 ? first : version));
    return Arrived();
  }
  absl::Status Next() {
    if (version() != part_->rows->last) {
      rows_->Next();
      return Arrived();
    }
    return ++part_ == layer_.parts.end() ? absl::OkStatus() : Seek(part_->rows->first);
  }

  bool Valid() const { return part_ != layer_.parts.end(); }
  std::string_view version() const { return ToView(rows_->key()); }
  std::string_view value() const { return ToView(rows_->value()); }
  const KeyRanges& unknown() const { return layer_.unknown; }

 private:
  absl::Status Arrived() const {
    if (rows_->status().ok() && rows_->Valid()) return absl::OkStatus();
    return absl::UnavailableError(part_->table->path + " could be read at first, but no longer: " +
                                  rows_->status().ToString());
  }

  SalvagedTables& tables_;
  const SalvagedLayer& layer_;
  std::vector<SalvagedLayer::Part>::const_iterator part_;
  std::shared_ptr<TableReader> reader_;
  std::unique_ptr<leveldb::Iterator> rows_;
};

class SalvagedRowIterator final : public ForwardIterator {
 public:
  SalvagedRowIterator(SalvagedTables& tables, std::span<const SalvagedLayer> layers) {
    for (const SalvagedLayer& layer : layers) cursors_.emplace_back(tables, layer);
  }

  void Seek(std::string_view key) override { SeekWithin(key, ""); }
  void SeekWithin(std::string_view from, std::string_view to) override {
    end_ = to;
    // The empty key is the engine's own.
    const std::string version = BeforeVersionsOf(from.empty() ? KeyAfter("") : from);
    for (LayerCursor& cursor : cursors_) status_.Update(cursor.Seek(version));
    FindCurrentRow();
  }
  void Next() override {
    PassKey();
    FindCurrentRow();
  }
  bool Valid() const override { return status_.ok() && newest_ != nullptr; }
  std::string_view key() const override { return key_; }
  std::string_view value() const override { return newest_->value(); }
  absl::Status status() const override { return status_; }

 private:
  void FindCurrentRow() {
    for (; status_.ok(); PassKey()) {
      newest_ = nullptr;
      for (const LayerCursor& cursor : cursors_) {
        if (!cursor.Valid()) continue;
        if (newest_ == nullptr || CompareVersions(cursor.version(), newest_->version()) < 0) {
          newest_ = &cursor;
        }
      }
      if (newest_ == nullptr) return;
      key_ = WithoutTrailer(newest_->version());
      if (!end_.empty() && key_ >= end_) newest_ = nullptr;
      if (newest_ == nullptr || (!IsDeletion(newest_->version()) && !MayBeReplaced())) return;
    }
  }

  bool MayBeReplaced() const {
    for (const LayerCursor& cursor : cursors_) {
      if (cursor.unknown().Contains(key_)) return true;
      if (&cursor == newest_) break;
    }
    return false;
  }

  void PassKey() {
    for (LayerCursor& cursor : cursors_) {
      while (status_.ok() && cursor.Valid() && WithoutTrailer(cursor.version()) == key_) {
        status_ = cursor.Next();
      }
    }
  }

  std::deque<LayerCursor> cursors_;
  const LayerCursor* newest_ = nullptr;
  std::string key_;
  std::string end_;
  absl::Status status_;
};

class SalvagedRows final : public StateReader {
 public:
  SalvagedRows(std::shared_ptr<SalvagedTables> tables, std::span<const SalvagedLayer> layers)
      : tables_(std::move(tables)), layers_(layers) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    SalvagedRowIterator rows(*tables_, layers_);
    rows.SeekWithin(key, KeyAfter(key));
    FLOTILLA_RETURN_IF_ERROR(rows.status());
    return rows.Valid() ? std::optional<std::string>(rows.value()) : std::nullopt;
  }
  std::unique_ptr<RowIterator> NewIterator() const override {
    return std::make_unique<SalvagedRowIterator>(*tables_, layers_);
  }

 private:
  const std::shared_ptr<SalvagedTables> tables_;
  const std::span<const SalvagedLayer> layers_;
};

// Without CURRENT, the newest MANIFEST will do. If an interrupted open has left it, then it names
// the same tables as the current one, or none.
absl::StatusOr<uint64_t> FindManifest(Disk& disk, const std::string& dir, std::string_view note) {
  const absl::StatusOr<DirState> state = InspectLevelDBDir(disk, dir, note, TableSizes::kKnown);
  if (state.ok() && state->exists) return state->manifest_number;
  if (!state.ok() && !absl::IsDataLoss(state.status())) return state.status();
  const absl::StatusOr<std::vector<std::string>> names = disk.List(dir);
  if (!names.ok() && !absl::IsNotFound(names.status())) return names.status();
  uint64_t newest = 0;
  for (const std::string& name : names.value_or(std::vector<std::string>())) {
    const LevelDBFileName file = LevelDBFileName::Parse(name);
    if (file.kind == LevelDBFileName::Kind::kManifest) newest = std::max(newest, file.number);
  }
  if (newest == 0) return absl::DataLossError(dir + " has no MANIFEST");
  return newest;
}

absl::StatusOr<ManifestContents> ListTables(Disk& disk, const std::string& dir,
                                            std::string_view note) {
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t number, FindManifest(disk, dir, note));
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestPosition synced, DecodeManifestPosition(note));
  if (number < synced.number) return absl::DataLossError(dir + ": the MANIFEST is outdated");
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes,
                            ReadWholeFile(disk, JoinPath(dir, LevelDBManifestName(number))));
  return ReadManifest(bytes, number == synced.number ? synced.synced_bytes : 0);
}

}  // namespace

absl::StatusOr<std::vector<PartialState>> SalvageLevelDB(Disk& disk, const std::string& dir,
                                                         std::string_view note) {
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestContents manifest, ListTables(disk, dir, note));
  if (manifest.tables.empty()) return absl::DataLossError(dir + ": the MANIFEST names no table");
  const auto tables = std::make_shared<SalvagedTables>(disk);
  FLOTILLA_RETURN_IF_ERROR(tables->Examine(dir, manifest));
  std::vector<PartialState> states;
  const auto add_state = [&](std::span<const SalvagedLayer> layers) {
    PartialState& state = states.emplace_back();
    state.rows = std::make_shared<SalvagedRows>(tables, layers);
    for (const SalvagedLayer& layer : layers) state.unknown.Add(layer.unknown);
  };
  std::span<const SalvagedLayer> layers = tables->layers();
  add_state(layers);
  // Every flush has the engine's own row, so no newer one can have passed it into a deeper level.
  for (; layers.size() > 1 && layers.front().is_flush; layers = layers.subspan(1)) {
    if (!layers.front().unknown.empty()) add_state(layers.subspan(1));
  }
  return states;
}

}  // namespace flotilla::storage
