#include "tests/support/map_engine.h"

#include <iterator>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::storage {
namespace {

constexpr uint64_t kBytesBetweenSpaceChecks = 64 << 10;

class MapView : public StateReader {
 public:
  MapView(const MapRows& rows, MapRows::SharedPin pin) : rows_(rows), pin_(std::move(pin)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return rows_.Get(*pin_, key);
  }
  std::unique_ptr<RowIterator> NewIterator() const override { return MapRows::NewIterator(pin_); }
  absl::StatusOr<std::string> SaveTo(Disk& disk, const std::string& dir) const override {
    MapState state;
    const std::unique_ptr<RowIterator> row = NewIterator();
    for (row->Seek(""); row->Valid(); row->Next())
      state.rows.emplace_back(row->key(), row->value());
    // A failed sync loses only the copy.
    const std::function<void(const absl::Status&)> on_fatal = [](const absl::Status&) {};
    MapStateStore store(disk, dir, on_fatal);
    FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(dir));
    FLOTILLA_RETURN_IF_ERROR(store.Save(state));
    return store.Note();
  }

 private:
  const MapRows& rows_;
  const MapRows::SharedPin pin_;
};

// A state that nobody writes to.
class FixedMapState : public StateReader {
 public:
  explicit FixedMapState(MapState&& state) {
    for (auto& [key, value] : state.rows) rows_.Append(std::move(key), std::move(value));
    pin_ = rows_.PinNow();
  }

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return rows_.Get(*pin_, key);
  }
  std::unique_ptr<RowIterator> NewIterator() const override { return MapRows::NewIterator(pin_); }

 private:
  MapRows rows_;
  MapRows::SharedPin pin_;
};

MapState StateAt(const MapRows::SharedPin& pin, LogIndex applied, const MapGarbage& garbage) {
  MapState state{.applied = applied, .rows = {}, .garbage = garbage};
  const std::unique_ptr<RowIterator> it = MapRows::NewIterator(pin);
  for (it->Seek(""); it->Valid(); it->Next()) state.rows.emplace_back(it->key(), it->value());
  return state;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Engine>> MapEngine::Open(const MapEngineOptions& options,
                                                        const MapEngineWorld& world, Random random,
                                                        const std::string& dir,
                                                        std::string_view note, bool create) {
  std::unique_ptr<MapEngine> engine(new MapEngine(options, world, std::move(random), dir));
  FLOTILLA_ASSIGN_OR_RETURN(MapState state, engine->store_.Open(note, create));
  engine->applied_ = state.applied;
  engine->garbage_ = std::move(state.garbage);
  engine->durable_ = {.index = state.applied, .note = engine->store_.Note()};
  for (auto& [key, value] : state.rows) engine->rows_->Append(std::move(key), std::move(value));
  return engine;
}

// --- Reading.

absl::StatusOr<std::optional<std::string>> MapEngine::Get(std::string_view key) const {
  return rows_->GetNow(key);
}

std::unique_ptr<RowIterator> MapEngine::NewIterator() const {
  return MapRows::NewIterator(rows_->PinNow());
}

absl::StatusOr<std::unique_ptr<StateReader>> MapEngine::OpenView() const {
  return std::make_unique<MapView>(*rows_, rows_->PinNow());
}

// --- Writing.

absl::Status MapEngine::Write(const WriteBatch& batch, LogIndex applied) {
  FLOTILLA_RETURN_IF_ERROR(failure_);
  FLOTILLA_RETURN_IF_ERROR(CheckSpace(batch.bytes()));
  for (const WriteBatch::Operation& operation : batch.operations()) {
    FLOTILLA_CHECK_MSG(!operation.key.empty(), "the empty key is the engine's");
  }
  // Before the batch, as LevelDB makes room before it writes.
  if (options_.flush_one_in_writes > 0 && random_.Chance(1, options_.flush_one_in_writes)) {
    BeginFlush();
  }
  MaybeStall();
  Apply(batch, applied);
  return absl::OkStatus();
}

bool MapEngine::WriteToMemory(const WriteBatch& batch, LogIndex applied) {
  if (!failure_.ok() || stalled_ || batch.bytes() >= bytes_until_space_check_ || MissesMemory())
    return false;
  bytes_until_space_check_ -= batch.bytes();
  Apply(batch, applied);
  return true;
}

absl::StatusOr<std::optional<std::string>> MapEngine::GetFromMemory(std::string_view key) {
  return MissesMemory() ? Engine::GetFromMemory(key) : Get(key);
}

void MapEngine::ScanMemory(size_t& bytes,
                           absl::FunctionRef<void(const storage::StateReader&)> scan) {
  if (MissesMemory()) return;
  bytes /= 2;
  scan(*this);
}

bool MapEngine::MissesMemory() {
  return options_.miss_one_in_memory_calls > 0 &&
         random_.Chance(1, options_.miss_one_in_memory_calls);
}

void MapEngine::Apply(const WriteBatch& batch, LogIndex applied) {
  FLOTILLA_CHECK_GE(applied, applied_);
  std::set<std::string_view> seen;
  for (const WriteBatch::Operation& operation : batch.operations()) {
    if (!seen.insert(operation.key).second) continue;
    const uint64_t deletion = operation.value.has_value() ? 0 : operation.key.size();
    const uint64_t bytes = rows_->BytesOfRow(operation.key) + deletion;
    if (bytes > 0) garbage_[static_cast<uint8_t>(operation.key.front())] += bytes;
  }
  rows_->Apply(batch);
  ++written_batches_;
  unsaved_bytes_ += batch.bytes();
  applied_ = applied;
}

absl::Status MapEngine::CheckSpace(size_t batch_bytes) {
  if (batch_bytes < bytes_until_space_check_) {
    bytes_until_space_check_ -= batch_bytes;
    return absl::OkStatus();
  }
  bytes_until_space_check_ = 0;
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, world_.disk.FreeBytes(dir_));
  if (free < options_.reserved_disk_bytes) return absl::ResourceExhaustedError("the disk is full");
  bytes_until_space_check_ = kBytesBetweenSpaceChecks;
  return absl::OkStatus();
}

void MapEngine::MaybeStall() {
  if (world_.executor == nullptr || stalled_ || options_.stall_one_in_writes == 0) return;
  if (!random_.Chance(1, options_.stall_one_in_writes)) return;
  stalled_ = true;
  Later(options_.stall_mean, [this] { stalled_ = false; });
}

void MapEngine::Later(Duration mean, Task task) {
  if (world_.executor == nullptr) {
    task();
    return;
  }
  world_.executor->PostAt(world_.clock->Now() + random_.Exponential(mean),
                          [alive = std::weak_ptr<bool>(alive_), run = std::move(task)]() mutable {
                            if (!alive.expired()) run();
                          });
}

// --- Durability.

absl::Status MapEngine::Flush() {
  FLOTILLA_RETURN_IF_ERROR(failure_);
  BeginFlush();
  return failure_;
}

void MapEngine::BeginFlush() {
  if (saved_batches_ == written_batches_) return;
  if (pending_.has_value()) {
    flush_again_ = pending_->batches < written_batches_;
    return;
  }
  pending_ = {.pin = rows_->PinNow(),
              .applied = applied_,
              .batches = written_batches_,
              .garbage = garbage_};
  Later(options_.flush_delay_mean, [this] { CompleteFlush(); });
}

void MapEngine::CompleteFlush() {
  const PendingFlush flush = *std::exchange(pending_, std::nullopt);
  const bool healed = world_.healed != nullptr && *world_.healed;
  const bool fails = !healed && options_.fail_one_in_flushes > 0 &&
                     random_.Chance(1, options_.fail_one_in_flushes);
  const absl::Status saved = fails ? absl::ResourceExhaustedError("a flush failed")
                                   : store_.Save(StateAt(flush.pin, flush.applied, flush.garbage));
  if (!saved.ok()) {
    failure_ = absl::UnavailableError("the engine must be opened again: " +
                                      std::string(StdView(saved.message())));
    return;
  }
  saved_batches_ = flush.batches;
  if (saved_batches_ == written_batches_) unsaved_bytes_ = 0;
  Later(options_.report_delay_mean,
        [this, batches = flush.batches, point = DurablePoint{flush.applied, store_.Note()}] {
          Report(batches, point);
        });
  if (std::exchange(flush_again_, false)) BeginFlush();
}

void MapEngine::Report(uint64_t batches, DurablePoint point) {
  // Drawn delays may swap two reports.
  if (batches <= reported_batches_) return;
  reported_batches_ = batches;
  durable_ = point;
  if (listener_) listener_(std::move(point));
}

void MapEngine::SetDurableListener(absl::AnyInvocable<void(DurablePoint)> listener) {
  listener_ = std::move(listener);
}

absl::StatusOr<std::string> MapEngine::Checkpoint(const std::string& dir) {
  FLOTILLA_RETURN_IF_ERROR(store_.CopyTo(dir));
  return store_.Note();
}

// --- Space.

absl::StatusOr<SpaceUse> MapEngine::MeasureSpace() const {
  SpaceUse use;
  for (const auto& [part, bytes] : garbage_) use.garbage_bytes += bytes;
  use.bytes = rows_->bytes() + use.garbage_bytes;
  return use;
}

MapGarbage::const_iterator MapEngine::PartFrom(const std::string& from) const {
  return garbage_.lower_bound(from.empty() ? 0 : static_cast<uint8_t>(from.front()));
}

std::optional<std::string> MapEngine::KeyBehind(MapGarbage::const_iterator part) const {
  if (std::next(part) == garbage_.end()) return std::nullopt;
  return std::string(1, static_cast<char>(std::next(part)->first));
}

absl::StatusOr<SpaceUse> MapEngine::MeasurePart(const std::string& from) const {
  const auto part = PartFrom(from);
  if (part == garbage_.end()) return SpaceUse();
  return SpaceUse{.bytes = rows_->BytesOfPart(part->first) + part->second,
                  .garbage_bytes = part->second,
                  .next = KeyBehind(part)};
}

std::optional<std::string> MapEngine::ReclaimSpace(const std::string& from) {
  const auto part = PartFrom(from);
  if (part == garbage_.end() || !failure_.ok()) return std::nullopt;
  if (world_.disk.FreeBytes(dir_).value_or(0) < options_.reserved_disk_bytes) return from;
  if (options_.puts_off_reclaims && Random(++reclaims_).Chance(1, 3)) return from;
  std::optional<std::string> next = KeyBehind(part);
  garbage_.erase(part);
  return next;
}

EngineStats MapEngine::Stats() const {
  return {.bytes = rows_->bytes(),
          .memtable_bytes = unsaved_bytes_,
          .level0_files = stalled_ ? 8 : 0,
          .write_limit = stalled_ ? 1U : 0,
          .is_behind = stalled_,
          .stalled = stalled_};
}

absl::StatusOr<std::unique_ptr<Engine>> MapEngineSource::Open(const std::string& dir,
                                                              std::string_view note, bool create) {
  return MapEngine::Open(options_, world_, random_.Split(), dir, note, create);
}

absl::StatusOr<std::unique_ptr<StateReader>> MapEngineSource::OpenReadOnly(const std::string& dir,
                                                                           std::string_view note) {
  MapStateStore store(world_.disk, dir, world_.on_fatal);
  FLOTILLA_ASSIGN_OR_RETURN(MapState state, store.Read(note));
  return std::make_unique<FixedMapState>(std::move(state));
}

}  // namespace flotilla::storage
