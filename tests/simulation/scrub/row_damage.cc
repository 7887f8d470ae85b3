#include "tests/simulation/scrub/row_damage.h"

#include <iterator>
#include <optional>
#include <string_view>

#include "base/coding.h"
#include "base/status_macros.h"
#include "tests/simulation/cluster/oracle/cluster_oracle.h"

namespace flotilla::simulation {

namespace {

using RowMap = std::map<std::string, std::string, std::less<>>;

// The note of a checkpoint begins with this and the checkpoint's number. It travels with the files.
constexpr std::string_view kCheckpointTag = "checkpoint ";

// Returns the checkpoint's number, or 0, and leaves the engine's own note.
uint64_t TakeCheckpointTag(std::string_view& note) {
  if (!note.starts_with(kCheckpointTag)) return 0;
  Decoder in(note.substr(kCheckpointTag.size()));
  const uint64_t number = in.Varint();
  note = in.rest();
  return number;
}

class RowMapIterator final : public storage::RowIterator {
 public:
  RowMapIterator(std::shared_ptr<const RowMap> rows, uint64_t* first_pages)
      : rows_(std::move(rows)), first_pages_(first_pages), at_(rows_->end()) {}

  void Seek(std::string_view target) override {
    if (target.empty() && first_pages_ != nullptr) ++*first_pages_;
    at_ = rows_->lower_bound(target);
  }
  void SeekForPrev(std::string_view target) override {
    at_ = rows_->upper_bound(target);
    Prev();
  }
  void Next() override { ++at_; }
  void Prev() override { at_ = at_ == rows_->begin() ? rows_->end() : std::prev(at_); }
  bool Valid() const override { return at_ != rows_->end(); }
  std::string_view key() const override { return at_->first; }
  std::string_view value() const override { return at_->second; }
  absl::Status status() const override { return absl::OkStatus(); }

 private:
  const std::shared_ptr<const RowMap> rows_;
  uint64_t* const first_pages_;
  RowMap::const_iterator at_;
};

class DamagedView final : public storage::StateReader {
 public:
  DamagedView(const storage::StateReader& truth, std::shared_ptr<RowDamage::State> state)
      : state_(std::move(state)) {
    const std::unique_ptr<storage::RowIterator> row = truth.NewIterator();
    for (row->Seek(""); row->Valid(); row->Next()) rows_->emplace(row->key(), row->value());
    for (const auto& [key, kind] : state_->damage) {
      const auto found = rows_->find(key);
      if (found == rows_->end()) continue;
      if (kind == RowDamage::Kind::kChanged) {
        found->second.back() ^= 1;
      } else if (kind == RowDamage::Kind::kLost) {
        rows_->erase(found);
      } else {
        rows_->emplace(key + "+", found->second);
        if (kind == RowDamage::Kind::kRenamed) rows_->erase(found);
      }
    }
  }

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    const auto found = rows_->find(key);
    return found == rows_->end() ? std::optional<std::string>() : found->second;
  }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return std::make_unique<RowMapIterator>(rows_, nullptr);
  }
  std::unique_ptr<storage::RowIterator> NewUncachedIterator() const override {
    return std::make_unique<RowMapIterator>(rows_, &state_->passes_begun);
  }

 private:
  const std::shared_ptr<RowDamage::State> state_;
  const std::shared_ptr<RowMap> rows_ = std::make_shared<RowMap>();
};

}  // namespace

class RowDamage::DamagedEngine final : public storage::Engine {
 public:
  DamagedEngine(RowDamage& owner, std::shared_ptr<State> state,
                std::unique_ptr<storage::Engine> engine)
      : owner_(owner), state_(std::move(state)), engine_(std::move(engine)) {
    state_->rows = engine_.get();
  }
  ~DamagedEngine() override {
    if (state_->rows == engine_.get()) state_->rows = nullptr;
  }

  absl::StatusOr<std::unique_ptr<storage::StateReader>> OpenView() const override {
    FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<storage::StateReader> view,
                              engine_->OpenView());
    return std::make_unique<DamagedView>(*view, state_);
  }
  absl::StatusOr<std::string> Checkpoint(const std::string& dir) override {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string note, engine_->Checkpoint(dir));
    owner_.checkpoints_.push_back(state_->damage);
    std::string tagged(kCheckpointTag);
    PutVarint(tagged, owner_.checkpoints_.size());
    return tagged + note;
  }

  absl::Status Write(const storage::WriteBatch& batch, LogIndex applied) override {
    return engine_->Write(batch, applied);
  }
  bool WriteToMemory(const storage::WriteBatch& batch, LogIndex applied) override {
    return engine_->WriteToMemory(batch, applied);
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return engine_->Get(key);
  }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return engine_->NewIterator();
  }
  absl::Status Flush() override { return engine_->Flush(); }
  void SetDurableListener(absl::AnyInvocable<void(storage::DurablePoint)> listener) override {
    engine_->SetDurableListener(std::move(listener));
  }
  storage::DurablePoint Durable() const override { return engine_->Durable(); }
  storage::EngineStats Stats() const override { return engine_->Stats(); }

 private:
  RowDamage& owner_;
  const std::shared_ptr<State> state_;
  const std::unique_ptr<storage::Engine> engine_;
};

class RowDamage::Source final : public storage::EngineSource {
 public:
  Source(RowDamage& owner, NodeIndex node, storage::EngineSource& engines)
      : owner_(owner), node_(node), engines_(engines) {}

  absl::StatusOr<std::unique_ptr<storage::Engine>> Open(const std::string& dir,
                                                        std::string_view note,
                                                        bool create) override {
    const uint64_t checkpoint = TakeCheckpointTag(note);
    FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<storage::Engine> engine,
                              engines_.Open(dir, note, create));
    std::shared_ptr<State>& state = owner_.states_[{node_, dir}];
    // A later process may use the directory's name for another state.
    if (state == nullptr || create || (checkpoint != 0 && checkpoint != state->checkpoint)) {
      state = std::make_shared<State>(State{.id = ++owner_.last_id_,
                                            .node = node_,
                                            .shard = ShardOfState(dir),
                                            .checkpoint = checkpoint});
      if (checkpoint != 0) Inherit(*state);
    }
    return std::make_unique<DamagedEngine>(owner_, state, std::move(engine));
  }
  absl::StatusOr<std::unique_ptr<storage::StateReader>> OpenReadOnly(
      const std::string& dir, std::string_view note) override {
    TakeCheckpointTag(note);
    return engines_.OpenReadOnly(dir, note);
  }

 private:
  void Inherit(State& state) {
    for (const auto& [key, kind] : owner_.checkpoints_.at(state.checkpoint - 1)) {
      owner_.Add(state, key, kind);
      owner_.was_damage_copied_ = true;
    }
  }

  RowDamage& owner_;
  const NodeIndex node_;
  storage::EngineSource& engines_;
};

bool RowDamage::State::Has(const std::string& row_key) const {
  return rows->Get(row_key).value_or(std::nullopt).has_value();
}

RowDamage::Damage RowDamage::State::Visible() const {
  Damage visible = damage;
  std::erase_if(visible, [this](const auto& one) { return !Has(one.first); });
  return visible;
}

std::unique_ptr<storage::EngineSource> RowDamage::Wrap(NodeIndex node,
                                                       storage::EngineSource& engines) {
  return std::make_unique<Source>(*this, node, engines);
}

std::vector<RowDamage::State*> RowDamage::OpenStates(NodeIndex node, ShardId shard) const {
  std::vector<State*> open;
  for (const auto& [place, state] : states_) {
    if (state->node == node && state->shard == shard && state->rows != nullptr) {
      open.push_back(state.get());
    }
  }
  return open;
}

void RowDamage::Add(State& state, const std::string& row_key, Kind kind) {
  state.damage[row_key] = kind;
  damaged_shards_.insert(state.shard);
}

}  // namespace flotilla::simulation
