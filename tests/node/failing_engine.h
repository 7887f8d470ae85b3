// Engines that fail while they are told to, as LevelDB does when a background job has failed: what
// was told once to write and failed writes no more, and has to be opened again.
#ifndef FLOTILLA_TESTS_NODE_FAILING_ENGINE_H_
#define FLOTILLA_TESTS_NODE_FAILING_ENGINE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/executor.h"
#include "storage/engine.h"

namespace flotilla::node {

// Takes the report of a flush, and passes it on now or later.
using FlushReporter = std::function<void(Task report)>;

class FailingEngine : public storage::Engine {
 public:
  FailingEngine(
      std::unique_ptr<storage::Engine> engine, const absl::Status& error,
      FlushReporter reporter = [](Task report) { report(); })
      : engine_(std::move(engine)), error_(error), reporter_(std::move(reporter)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return engine_->Get(key);
  }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return engine_->NewIterator();
  }
  absl::Status Write(const storage::WriteBatch& batch, LogIndex applied) override {
    failure_.Update(error_);
    return failure_.ok() ? engine_->Write(batch, applied) : failure_;
  }
  absl::StatusOr<std::unique_ptr<storage::StateReader>> OpenView() const override {
    return engine_->OpenView();
  }
  bool WriteToMemory(const storage::WriteBatch& batch, LogIndex applied) override {
    return error_.ok() && failure_.ok() && engine_->WriteToMemory(batch, applied);
  }
  absl::StatusOr<std::optional<std::string>> GetFromMemory(std::string_view key) override {
    return engine_->GetFromMemory(key);
  }
  void ScanMemory(size_t& bytes,
                  absl::FunctionRef<void(const storage::StateReader&)> scan) override {
    engine_->ScanMemory(bytes, scan);
  }
  absl::Status Flush() override {
    failure_.Update(error_);
    return failure_.ok() ? engine_->Flush() : failure_;
  }
  void SetDurableListener(absl::AnyInvocable<void(storage::DurablePoint)> listener) override {
    auto shared = std::make_shared<decltype(listener)>(std::move(listener));
    engine_->SetDurableListener([reporter = reporter_, shared](const storage::DurablePoint& point) {
      reporter([shared, point] { (*shared)(point); });
    });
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
  bool SkipsManyRows() const override { return engine_->SkipsManyRows(); }
  void CompactSkippedRows() override { engine_->CompactSkippedRows(); }
  storage::EngineStats Stats() const override { return engine_->Stats(); }

 private:
  const std::unique_ptr<storage::Engine> engine_;
  const absl::Status& error_;
  const FlushReporter reporter_;
  absl::Status failure_;
};

// Opens nothing, either, while `error` is not OK; it outlives the source and its engines.
class FailingEngineSource : public storage::EngineSource {
 public:
  FailingEngineSource(std::unique_ptr<storage::EngineSource> engines, const absl::Status& error,
                      FlushReporter reporter)
      : engines_(std::move(engines)), error_(error), reporter_(std::move(reporter)) {}

  absl::StatusOr<std::unique_ptr<storage::Engine>> Open(const std::string& dir,
                                                        std::string_view note,
                                                        bool create) override {
    if (!error_.ok()) return error_;
    absl::StatusOr<std::unique_ptr<storage::Engine>> engine = engines_->Open(dir, note, create);
    if (!engine.ok()) return engine.status();
    newest_[dir.substr(0, dir.rfind('/'))] = engine->get();
    return std::make_unique<FailingEngine>(*std::move(engine), error_, reporter_);
  }
  absl::StatusOr<std::unique_ptr<storage::StateReader>> OpenReadOnly(
      const std::string& dir, std::string_view note) override {
    return engines_->OpenReadOnly(dir, note);
  }
  // The engine that was opened last in a shard's directory. It must still be open.
  storage::Engine& NewestIn(const std::string& shard_dir) { return *newest_.at(shard_dir); }

 private:
  const std::unique_ptr<storage::EngineSource> engines_;
  std::map<std::string, storage::Engine*> newest_;
  const absl::Status& error_;
  const FlushReporter reporter_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_TESTS_NODE_FAILING_ENGINE_H_
