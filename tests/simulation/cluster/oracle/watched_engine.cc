#include "tests/simulation/cluster/oracle/watched_engine.h"

#include <map>
#include <optional>
#include <utility>

#include "base/status_macros.h"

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

class WatchedEngine : public storage::Engine {
 public:
  WatchedEngine(std::unique_ptr<storage::Engine> engine, std::string folder,
                const WatchedEngineSource::Watcher& watcher,
                std::shared_ptr<WatchedEngineSource::OpenEngines> open)
      : engine_(std::move(engine)),
        folder_(std::move(folder)),
        watcher_(watcher),
        open_(std::move(open)),
        applied_(engine_->Durable().index) {
    (*open_)[folder_] = this;
    const auto rows = engine_->NewIterator();
    for (rows->Seek(""); rows->Valid(); rows->Next()) hash_ += HashRow(rows->key(), rows->value());
    if (!applied_.is_none()) watcher_.at(folder_, applied_, hash_);
  }
  ~WatchedEngine() override {
    const auto known = open_->find(folder_);
    if (known != open_->end() && known->second == this) open_->erase(known);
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
      FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> old, engine_->Get(key));
      if (old.has_value()) hash -= HashRow(key, *old);
      if (value->has_value()) hash += HashRow(key, **value);
    }
    FLOTILLA_RETURN_IF_ERROR(write());
    if (applied < applied_) watcher_.backwards(folder_, applied_, applied);
    applied_ = applied;
    hash_ = hash;
    watcher_.wrote(folder_, applied_, batch, *engine_);
    watcher_.at(folder_, applied_, hash_);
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
    return engine_->OpenView();
  }
  absl::Status Flush() override { return engine_->Flush(); }
  void SetDurableListener(absl::AnyInvocable<void(storage::DurablePoint)> listener) override {
    engine_->SetDurableListener(std::move(listener));
  }
  storage::DurablePoint Durable() const override { return engine_->Durable(); }
  absl::StatusOr<std::string> Checkpoint(const std::string& folder) override {
    return engine_->Checkpoint(folder);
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
  storage::EngineStats Stats() const override { return engine_->Stats(); }

 private:
  const std::unique_ptr<storage::Engine> engine_;
  const std::string folder_;
  const WatchedEngineSource::Watcher& watcher_;
  const std::shared_ptr<WatchedEngineSource::OpenEngines> open_;
  LogIndex applied_;
  uint64_t hash_ = 0;
};

}  // namespace

WatchedEngineSource::WatchedEngineSource(std::unique_ptr<storage::EngineSource> source,
                                         Watcher watcher)
    : source_(std::move(source)), watcher_(std::move(watcher)) {}

absl::StatusOr<std::unique_ptr<storage::Engine>> WatchedEngineSource::Open(
    const std::string& folder, std::string_view note, bool create) {
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<storage::Engine> engine,
                            source_->Open(folder, note, create));
  return std::make_unique<WatchedEngine>(std::move(engine), folder, watcher_, open_);
}

absl::StatusOr<std::unique_ptr<storage::StateReader>> WatchedEngineSource::OpenReadOnly(
    const std::string& folder, std::string_view note) {
  return source_->OpenReadOnly(folder, note);
}

}  // namespace flotilla::simulation
