#include "node/state/applier.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "kv/rows/rows.h"

namespace flotilla::node {

namespace {

uint64_t CountWrittenFields(const storage::WriteBatch& batch) {
  static const std::string kFirst = kv::DeadlineRowsEnd();
  return static_cast<uint64_t>(std::ranges::count_if(batch.operations(), [](const auto& each) {
    return each.value.has_value() && each.key.front() == kFirst.front();
  }));
}

uint64_t TombstoneBytesOf(const storage::WriteBatch& batch) {
  uint64_t bytes = 0;
  for (const auto& [row_key, value] : batch.operations()) {
    if (!value.has_value()) bytes += row_key.size();
  }
  return bytes;
}

std::vector<std::string> DeletedKeysOf(const storage::WriteBatch& batch) {
  const std::string prefix = kv::DataRowKey(0, "");
  std::vector<std::string> keys;
  for (const auto& [row_key, value] : batch.operations()) {
    if (!value.has_value() && row_key.starts_with(prefix)) keys.emplace_back(kv::UserKey(row_key));
  }
  return keys;
}

std::vector<kv::KeyDigest> WrittenQueuesOf(const storage::WriteBatch& batch) {
  using enum kv::ValueType;
  const std::string prefix = kv::AllDataRowsBegin();
  std::vector<kv::KeyDigest> keys;
  for (const auto& [row_key, value] : batch.operations()) {
    if (!value.has_value() || row_key.front() != prefix.front()) continue;
    const kv::ValueType type = kv::DecodeDataRow(*value).value_or(kv::DataRow()).type;
    if (type != kList && type != kSortedSet && type != kStream) continue;
    const auto key = kv::KeyDigest::Of(kv::KeyspaceOfRow(row_key), kv::UserKey(row_key));
    if (keys.empty() || keys.back() != key) keys.push_back(key);
  }
  return keys;
}

}  // namespace

Applier::Applier(ShardId shard, ReplicaState state, SequenceSource& sequences, Executor& home,
                 DurableListener on_durable, RetiredStates& retired)
    : shard_(shard),
      home_(home),
      on_durable_(std::move(on_durable)),
      retired_(retired),
      dir_(std::move(state.dir)),
      holder_(std::make_shared<Holder>()),
      apply_(std::make_unique<CountedSequence>(
          sequences.NewSequence(SequenceSource::Use::kApply, home))),
      read_(sequences.NewSequence(SequenceSource::Use::kRead, home)),
      bulk_(sequences.NewSequence(SequenceSource::Use::kBulk, home)) {
  holder_->engine = std::move(state.engine);
  holder_->machine = std::move(state.machine);
  if (has_state()) Listen();
}

// Disables all callbacks and returns without waiting. Running jobs finish in the background, and
// then everything is closed.
Applier::~Applier() {
  for (auto& [generation, drafting] : drafts_) {
    const std::string dir = drafting->dir;
    retired_.Close(dir, std::move(drafting));
    retired_.RemoveDir(dir);
  }
  for (auto& [dir, writing] : checkpoints_) {
    retired_.Close(dir, std::move(writing));
    retired_.RemoveDir(dir);
  }
  if (next_state_.second != nullptr) {
    retired_.Close(next_state_.first, std::move(next_state_.second));
  }
  if (!has_state()) return;
  std::vector<std::unique_ptr<Sequence>> sequences;
  sequences.push_back(std::move(apply_));
  for (auto* sequence : {&read_, &bulk_}) sequences.push_back(std::move(*sequence));
  std::shared_ptr<storage::Engine> engine = holder_->engine;
  holder_.reset();
  retired_.Close(std::move(dir_), std::move(engine), std::move(sequences));
}

std::function<std::shared_ptr<storage::Engine>()> Applier::StateInUse() const {
  return [this, alive = lifetime_.token()] { return alive.expired() ? nullptr : holder_->engine; };
}

void Applier::Listen() {
  // The engine may call from any thread. Reports from an engine that has been replaced are ignored.
  storage::Engine* source = holder_->engine.get();
  source->SetDurableListener(
      [this, &home = home_, alive = lifetime_.token(), source](storage::DurablePoint point) {
        home.Post([this, alive, source, point = std::move(point)]() mutable {
          if (!alive.expired() && holder_->engine.get() == source) on_durable_(std::move(point));
        });
      });
}

absl::Status Applier::ApplyNow(Holder& holder, std::vector<raft::Entry> entries) {
  Applied& applied = holder.applied;
  applied = {};
  holder.batch = {};
  const absl::Status done =
      holder.machine->Apply(*holder.engine, entries, &holder.batch, &applied.results);
  // The state machine stopped half-way, so this error must not look like a retryable write.
  if (absl::IsResourceExhausted(done)) return absl::UnavailableError(done.message());
  FLOTILLA_RETURN_IF_ERROR(done);
  FLOTILLA_CHECK(!applied.results.empty());
  FLOTILLA_CHECK_LE(applied.results.size(), entries.size());
  FollowWithDraft(holder, std::span(entries).first(applied.results.size()));
  const auto rest = entries.begin() + static_cast<std::ptrdiff_t>(applied.results.size());
  for (auto entry = entries.begin(); entry != rest; ++entry) applied.log_bytes += entry->ByteSize();
  applied.rest.assign(std::make_move_iterator(rest), std::make_move_iterator(entries.end()));
  return absl::OkStatus();
}

absl::StatusOr<Applier::Applied> Applier::WriteNow(Holder& holder) {
  const kv::AppliedState& state = holder.machine->applied();
  FLOTILLA_RETURN_IF_ERROR(holder.engine->Write(holder.batch, state.index));
  holder.stats = holder.engine->Stats();
  return TakeApplied(holder);
}

Applier::Applied Applier::TakeApplied(Holder& holder) {
  const kv::AppliedState& state = holder.machine->applied();
  holder.applied.state = state;
  holder.applied.stats = holder.stats;
  holder.applied.batch_bytes = holder.batch.bytes();
  holder.applied.tombstone_bytes = TombstoneBytesOf(holder.batch);
  if (state.expiry.MayHaveHashes() || state.expiry.HasDroppedFields()) {
    holder.applied.fields_written = CountWrittenFields(holder.batch);
    holder.applied.written_queues = WrittenQueuesOf(holder.batch);
  }
  if (state.expiry.leases > 0) holder.applied.deleted_keys = DeletedKeysOf(holder.batch);
  holder.batch = {};
  if (state.StandsAtSplit()) holder.applied.draft = TakeDraftAtSplit(holder);
  const std::vector<kv::EntryResult>& results = holder.applied.results;
  if (!results.empty() && results.back().page_to_digest.has_value()) {
    holder.applied.page =
        std::make_unique<PinnedPage>(PinnedPage{.index = state.index,
                                                .term = state.term,
                                                .page = *results.back().page_to_digest,
                                                .engine = holder.engine,
                                                .view = holder.engine->OpenView()});
  }
  if (!results.empty() && results.back().view_to_pin != nullptr) {
    // Readers go to the other replicas if this fails.
    if (auto rows = holder.engine->OpenView(); rows.ok()) {
      holder.applied.view = std::make_shared<const PinnedView>(
          PinnedView{results.back().view_to_pin, holder.engine, *std::move(rows)});
    }
  }
  return std::move(holder.applied);
}

void Applier::RunWrite(absl::AnyInvocable<absl::Status(Holder&)> prepare, ApplyDone done) {
  auto result = std::make_shared<absl::StatusOr<Applied>>();
  apply_->Run(
      [holder = holder_, result, prepare = std::move(prepare)]() mutable {
        const absl::Status prepared = prepare(*holder);
        *result = prepared.ok() ? WriteNow(*holder) : prepared;
      },
      lifetime_.Guard([this, result, done = std::move(done)]() mutable {
        if (absl::IsResourceExhausted(result->status())) {
          retry_ = std::move(done);
        } else {
          done(std::move(*result));
        }
      }));
}

void Applier::Apply(std::vector<raft::Entry> entries, ApplyDone done, size_t* in_place_bytes) {
  FLOTILLA_CHECK(has_state());
  FLOTILLA_CHECK(!entries.empty());
  FLOTILLA_CHECK(!waits_for_space());
  FLOTILLA_CHECK(next_state_.second == nullptr);
  size_t bytes = 0;
  for (const raft::Entry& entry : entries) bytes += entry.ByteSize();
  if (in_place_bytes != nullptr && bytes <= *in_place_bytes && IsIdle() &&
      holder_->drafting == nullptr && holder_->machine->AreBlind(entries)) {
    *in_place_bytes -= bytes;
    return ApplyInPlace(std::move(entries), std::move(done));
  }
  RunWrite([entries = std::move(entries)](
               Holder& holder) mutable { return ApplyNow(holder, std::move(entries)); },
           std::move(done));
}

void Applier::ApplyInPlace(std::vector<raft::Entry> entries, ApplyDone done) {
  // Otherwise a job on the apply sequence owns the engine and the state machine.
  FLOTILLA_CHECK(IsIdle());
  Holder& holder = *holder_;
  absl::Status prepared = ApplyNow(holder, std::move(entries));
  if (!prepared.ok() || !holder.engine->WriteToMemory(holder.batch, state().index)) {
    return RunWrite([prepared](Holder&) mutable { return prepared; }, std::move(done));
  }
  // Engine::Stats may read the disk.
  holder.stats.bytes += holder.batch.bytes();
  holder.stats.memtable_bytes += holder.batch.bytes();
  holder.stats.stalled = false;
  home_.Post(lifetime_.Guard([applied = TakeApplied(holder), done = std::move(done)]() mutable {
    done(std::move(applied));
  }));
}

void Applier::RetryApply() {
  FLOTILLA_CHECK(waits_for_space());
  RunWrite([](Holder&) { return absl::OkStatus(); }, std::exchange(retry_, nullptr));
}

void Applier::Flush(absl::AnyInvocable<void(absl::Status)> on_error) {
  FLOTILLA_CHECK(has_state());
  auto result = std::make_shared<absl::Status>();
  // On the apply sequence: what was applied before the call is in it.
  apply_->Run([holder = holder_, result] { *result = holder->engine->Flush(); },
              lifetime_.Guard([result, on_error = std::move(on_error)]() mutable {
                if (!result->ok()) on_error(*result);
              }));
}

void Applier::RenewStats(absl::AnyInvocable<void(storage::EngineStats)> done) {
  FLOTILLA_CHECK(has_state());
  FLOTILLA_CHECK(next_state_.second == nullptr);
  auto stats = std::make_shared<storage::EngineStats>();
  apply_->Run([holder = holder_, stats] { *stats = holder->stats = holder->engine->Stats(); },
              lifetime_.Guard([stats, done = std::move(done)]() mutable { done(*stats); }));
}

// Reads the applied state from the copy, because the engine advances while the copy is made.
absl::StatusOr<Applier::Copy> Applier::CheckpointNow(storage::Engine& engine,
                                                     storage::EngineSource& engines,
                                                     const std::string& dir, ShardId shard) {
  Copy copy;
  FLOTILLA_ASSIGN_OR_RETURN(copy.note, engine.Checkpoint(dir));
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<storage::StateReader> rows,
                            engines.OpenReadOnly(dir, copy.note));
  FLOTILLA_ASSIGN_OR_RETURN(copy.state, kv::LoadApplied(*rows, shard));
  return copy;
}

void Applier::Checkpoint(storage::EngineSource& engines, const std::string& dir,
                         absl::AnyInvocable<void(absl::StatusOr<Copy>)> done) {
  FLOTILLA_CHECK(has_state());
  auto result = std::make_shared<absl::StatusOr<Copy>>();
  FLOTILLA_CHECK(!checkpoints_.contains(dir));
  const std::shared_ptr<void> writing = checkpoints_[dir] = std::make_shared<bool>();
  bulk_->Run(
      [engine = holder_->engine, &engines, dir, shard = shard_, writing, alive = lifetime_.token(),
       result] {
        if (!alive.expired()) *result = CheckpointNow(*engine, engines, dir, shard);
      },
      lifetime_.Guard([this, dir, result, done = std::move(done)]() mutable {
        checkpoints_.erase(dir);
        done(std::move(*result));
      }));
}

void Applier::Replace(std::string dir, Opener open,
                      absl::AnyInvocable<void(absl::StatusOr<kv::AppliedState>)> done) {
  FLOTILLA_CHECK(!waits_for_space());
  FLOTILLA_CHECK(next_state_.second == nullptr);
  auto opened = std::make_shared<absl::StatusOr<ReplicaState>>();
  next_state_ = {std::move(dir), opened};
  views_.DropUnsaved();
  apply_->Run(
      [holder = holder_, open = std::move(open), opened]() mutable {
        GiveUpDraft(*holder);
        *opened = open();
      },
      lifetime_.Guard([this, opened, done = std::move(done)]() mutable {
        next_state_ = {};
        if (!opened->ok()) {
          done(opened->status());
          return;
        }
        // Reads may still be going on in the old one.
        if (has_state()) retired_.Close(std::move(dir_), std::move(holder_->engine));
        dir_ = std::move((*opened)->dir);
        holder_->engine = std::move((*opened)->engine);
        holder_->machine = std::move((*opened)->machine);
        Listen();
        done(holder_->machine->applied());
      }));
}

}  // namespace flotilla::node
