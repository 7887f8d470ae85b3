#include "tests/simulation/cluster/oracle/watched_engine.h"

#include <map>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/support/memory_state.h"

namespace flotilla::simulation {

namespace {

// FNV-1a, once for the key with its length and once for the value.
uint64_t HashRow(std::string_view key, std::string_view value) {
  uint64_t hash = 0xcbf29ce484222325 ^ key.size();
  for (const std::string_view part : {key, value}) {
    for (const char byte : part) {
      hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
    }
  }
  return hash ^ hash >> 29;
}

absl::Status InspectRows(const storage::StateReader& state, const auto& visit) {
  const SimDisk::Inspection inspection;
  const auto rows = state.NewUncachedIterator();
  for (rows->Seek(""); rows->Valid(); rows->Next()) visit(rows->key(), rows->value());
  return rows->status();
}

class WatchedView : public storage::StateReader {
 public:
  using Closing = std::function<void(const storage::StateReader&)>;
  WatchedView(std::unique_ptr<storage::StateReader> view, Closing closing)
      : view_(std::move(view)), closing_(std::move(closing)) {}
  ~WatchedView() override { closing_(*view_); }

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return view_->Get(key);
  }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return view_->NewIterator();
  }
  std::unique_ptr<storage::RowIterator> NewUncachedIterator() const override {
    return view_->NewUncachedIterator();
  }
  absl::StatusOr<bool> CheckIndexes(size_t files_max) const override {
    return view_->CheckIndexes(files_max);
  }
  absl::StatusOr<std::string> SaveTo(Disk& disk, const std::string& dir) const override {
    return view_->SaveTo(disk, dir);
  }

 private:
  const std::unique_ptr<storage::StateReader> view_;
  const Closing closing_;
};

// The checks pass over an engine that cannot be read, which its owner has to notice.
class WatchedEngine : public storage::Engine {
 public:
  WatchedEngine(std::unique_ptr<storage::Engine> engine, tests::MemoryState found, std::string dir,
                const WatchedEngineSource::Watcher& watcher, WatchedEngineSource::OpenEngines& open)
      : engine_(std::move(engine)),
        dir_(std::move(dir)),
        watcher_(watcher),
        open_(open),
        written_(std::move(found)),
        applied_(engine_->Durable().index) {
    open_[dir_] = this;
    for (const auto& [key, value] : written_.rows()) hash_ += HashRow(key, value);
    if (!applied_.is_none()) watcher_.at(dir_, applied_, hash_);
  }
  ~WatchedEngine() override {
    CheckAllRows();
    const auto known = open_.find(dir_);
    if (known != open_.end() && known->second == this) open_.erase(known);
  }

  absl::Status Write(const storage::WriteBatch& batch, LogIndex applied) override {
    return Watch(batch, applied, [&] { return engine_->Write(batch, applied); });
  }
  bool WriteToMemory(const storage::WriteBatch& batch, LogIndex applied) override {
    const auto write = [&] {
      return engine_->WriteToMemory(batch, applied) ? absl::OkStatus() : absl::CancelledError();
    };
    return Watch(batch, applied, write).ok();
  }
  absl::Status Watch(const storage::WriteBatch& batch, LogIndex applied, const auto& write) {
    std::map<std::string_view, const std::optional<std::string>*> rows;
    for (const auto& operation : batch.operations()) rows[operation.key] = &operation.value;
    // Addition does not care in which order rows came to be as they are.
    uint64_t hash = hash_;
    for (const auto& [key, value] : rows) {
      const SimDisk::Inspection inspection;
      if (const auto held = engine_->Get(key); held.ok()) CheckRow(key, *held);
      const std::optional<std::string> old = *written_.Get(key);
      if (old.has_value()) hash -= HashRow(key, *old);
      if (value->has_value()) hash += HashRow(key, **value);
    }
    FLOTILLA_RETURN_IF_ERROR(write());
    if (applied < applied_) {
      watcher_.wrong(dir_, "the applied state goes back from index " + ToString(applied_) + " to " +
                               ToString(applied));
    }
    applied_ = applied;
    hash_ = hash;
    written_.Write(batch);
    // At this pace the checks cost a row for each batch, however large the state is.
    if (++batches_ >= checked_at_ + kFewBatches + written_.rows().size()) CheckAllRows();
    watcher_.wrote(dir_, applied_, batch, written_);
    watcher_.at(dir_, applied_, hash_);
    return absl::OkStatus();
  }

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return engine_->Get(key);
  }
  absl::StatusOr<std::optional<std::string>> GetFromMemory(std::string_view key) override {
    return engine_->GetFromMemory(key);
  }
  void ScanMemory(size_t& bytes,
                  absl::FunctionRef<void(const storage::StateReader&)> scan) override {
    engine_->ScanMemory(bytes, scan);
  }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return engine_->NewIterator();
  }
  absl::StatusOr<std::unique_ptr<storage::StateReader>> OpenView() const override {
    FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<storage::StateReader> opened, engine_->OpenView());
    const auto check = [this, hash = hash_, since = batches_](const storage::StateReader& view) {
      if (batches_ < since + kFewBatches) return;
      uint64_t now = 0;
      const auto add = [&now](auto key, auto value) { now += HashRow(key, value); };
      if (InspectRows(view, add).ok() && now != hash)
        watcher_.wrong(dir_, "a view has other rows than were written before it");
    };
    return std::make_unique<WatchedView>(std::move(opened), check);
  }
  absl::Status Flush() override { return engine_->Flush(); }
  void SetDurableListener(absl::AnyInvocable<void(storage::DurablePoint)> listener) override {
    engine_->SetDurableListener(std::move(listener));
  }
  storage::DurablePoint Durable() const override { return engine_->Durable(); }
  absl::StatusOr<std::string> Checkpoint(const std::string& dir) override {
    return engine_->Checkpoint(dir);
  }
  absl::StatusOr<storage::SpaceUse> MeasureSpace() const override {
    return engine_->MeasureSpace();
  }
  absl::StatusOr<storage::SpaceUse> MeasurePart(const std::string& from) const override {
    return engine_->MeasurePart(from);
  }
  std::optional<std::string> ReclaimSpace(const std::string& from) override {
    return engine_->ReclaimSpace(from);
  }
  bool IsFlushing() const override { return engine_->IsFlushing(); }
  bool SkipsManyRows() const override { return engine_->SkipsManyRows(); }
  void CompactSkippedRows() override { engine_->CompactSkippedRows(); }
  storage::EngineStats Stats() const override { return engine_->Stats(); }

 private:
  static constexpr uint64_t kFewBatches = 8;

  void CheckRow(std::string_view key, std::optional<std::string_view> held) const {
    const auto row = written_.rows().find(key);
    const bool is_deleted = row == written_.rows().end();
    if (is_deleted ? !held.has_value() : held == row->second) return;
    watcher_.wrong(dir_, (is_deleted ? "a deleted row is back: " : "a row is not as written: ") +
                             absl::CHexEscape(std::string(key)));
  }
  void CheckAllRows() {
    checked_at_ = batches_;
    size_t count = 0;
    const absl::Status read = InspectRows(*engine_, [&](auto key, auto value) {
      CheckRow(key, value);
      ++count;
    });
    if (read.ok() && count < written_.rows().size()) watcher_.wrong(dir_, "written rows are lost");
  }

  const std::unique_ptr<storage::Engine> engine_;
  const std::string dir_;
  const WatchedEngineSource::Watcher& watcher_;
  WatchedEngineSource::OpenEngines& open_;
  tests::MemoryState written_;
  uint64_t batches_ = 0;
  uint64_t checked_at_ = 0;
  LogIndex applied_;
  uint64_t hash_ = 0;
};

}  // namespace

WatchedEngineSource::WatchedEngineSource(std::unique_ptr<storage::EngineSource> source,
                                         Watcher watcher)
    : source_(std::move(source)), watcher_(std::move(watcher)) {}

WatchedEngineSource::~WatchedEngineSource() { FLOTILLA_CHECK(open_.empty()); }

absl::StatusOr<std::unique_ptr<storage::Engine>> WatchedEngineSource::Open(const std::string& dir,
                                                                           std::string_view note,
                                                                           bool create) {
  return Watched(dir, source_->Open(dir, note, create));
}

absl::StatusOr<std::unique_ptr<storage::Engine>> WatchedEngineSource::OpenCopy(
    const std::string& dir, std::string_view note) {
  return Watched(dir, source_->OpenCopy(dir, note));
}

absl::StatusOr<std::unique_ptr<storage::Engine>> WatchedEngineSource::Watched(
    const std::string& dir, absl::StatusOr<std::unique_ptr<storage::Engine>> engine) {
  FLOTILLA_RETURN_IF_ERROR(engine.status());
  tests::MemoryState found;
  const auto keep = [&found](auto key, auto value) { found.rows().emplace(key, value); };
  FLOTILLA_RETURN_IF_ERROR(InspectRows(**engine, keep));
  return std::make_unique<WatchedEngine>(*std::move(engine), std::move(found), dir, watcher_,
                                         open_);
}

absl::StatusOr<std::unique_ptr<storage::StateReader>> WatchedEngineSource::OpenReadOnly(
    const std::string& dir, std::string_view note) {
  return source_->OpenReadOnly(dir, note);
}

}  // namespace flotilla::simulation
