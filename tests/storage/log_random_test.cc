// Random work on the log beside a plain model, with power cuts, kills and orderly stops in between,
// on a disk that tears, reorders, zeroes and garbles what was not synced. With restatements, synced
// batches are damaged too. One seed, one run.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/wal/log_items.h"
#include "tests/storage/log_model.h"
#include "tests/storage/log_rig.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

constexpr uint64_t kGroups = 4;

class RandomLogWork {
 public:
  // With `restates`, the log has restatements from the start, or begins them at some step.
  RandomLogWork(uint64_t seed, bool restates)
      : random_(seed),
        rig_(seed, Options(random_)),
        where_("seed " + std::to_string(seed)),
        restates_(restates) {
    rig_.options().restatements = restates && random_.Chance(1, 2);
    if (random_.Chance(2, 3)) {
      rig_.SetDelays({.work_delay_mean = std::chrono::microseconds(random_.Below(200)),
                      .done_delay_mean = std::chrono::microseconds(random_.Below(200))});
    }
  }

  void Run() {
    for (int life = 0; life < 6; ++life) {
      ASSERT_NO_FATAL_FAILURE(Reopen());
      const uint64_t steps = random_.Between(1, 60);
      for (uint64_t i = 0; i < steps && rig_.fatal().empty(); ++i) Step();
      Stop();
      if (restates_) {
        ASSERT_NO_FATAL_FAILURE(Damage());
      }
    }
    ASSERT_NO_FATAL_FAILURE(Reopen());
  }

  uint64_t rewrites() const { return rewrites_; }
  uint64_t reads() const { return reads_; }
  uint64_t restored() const { return restored_; }
  uint64_t survived() const { return survived_; }

 private:
  static LogOptions Options(Random& random) {
    LogOptions options = SmallLog();
    options.segment_bytes = random.Between(3, 20) * 4096;
    options.budget_bytes = random.Between(1, 8) * options.segment_bytes;
    options.max_batch_bytes = random.Between(200, 20'000);
    if (random.Chance(1, 2)) options.round_spacing = std::chrono::microseconds(300);
    return options;
  }

  void Reopen() {
    const absl::Status opened = rig_.Open();
    ASSERT_TRUE(opened.ok()) << where_ << ": " << opened;
    const auto prefix = history_.FindPrefix(rig_.recovery());
    ASSERT_TRUE(prefix.has_value()) << where_ << ": recovered\n"
                                    << Describe(rig_.recovery()) << "expected at least\n"
                                    << history_.After(history_.size()).Describe();
    history_.CutTo(*prefix);
    model_ = history_.After(*prefix);
    for (const RecoveredGroup& found : rig_.recovery().groups) {
      const ModelGroup& group = model_.groups().at(found.group);
      if (group.entries.empty() || !found.lost.empty()) continue;
      const auto entries =
          rig_.log().LoadEntries(found.group, group.entries.front().index, group.last_index());
      ASSERT_TRUE(entries.ok()) << where_ << ": " << entries.status();
      ASSERT_EQ(*entries, group.entries) << where_;
    }
    lost_at_start_ = LostEntries(rig_.recovery());
    ASSERT_TRUE(restates_ || lost_at_start_.empty()) << where_;
  }

  using EntrySet = std::set<std::pair<ShardId, LogIndex>>;
  static EntrySet LostEntries(const Recovery& recovery) {
    EntrySet lost;
    for (const RecoveredGroup& group : recovery.groups) {
      for (const IndexRange& range : group.lost) {
        for (LogIndex i = range.first; i <= range.last; ++i) lost.emplace(group.group, i);
      }
    }
    return lost;
  }

  Recovery Outlines() {
    Recovery outlines;
    for (const auto& [id, group] : model_.groups()) {
      if (auto outline = rig_.log().Outline(id)) outlines.groups.push_back(*std::move(outline));
      if (group.lowest_allowed.is_none()) continue;
      outlines.tombstones.push_back({id, group.lowest_allowed});
    }
    return outlines;
  }

  // Tries each batch alone, and some runs of batches. Sometimes one batch stays damaged.
  void Damage() {
    absl::StatusOr<RecoveredLog> log = ReadLog(rig_.options(), rig_.disk());
    ASSERT_TRUE(log.ok()) << where_ << ": " << log.status();
    const auto prefix = history_.FindPrefix(log->recovery);
    ASSERT_TRUE(prefix.has_value()) << where_ << ": recovered\n" << Describe(log->recovery);
    model_ = history_.After(*prefix);
    ASSERT_EQ(model_.WhatIsWrong(*log, rig_.disk(), rig_.options().dir), "") << where_;
    const EntrySet lost = LostEntries(log->recovery);
    ASSERT_TRUE(std::ranges::includes(lost_at_start_, lost)) << where_;
    ASSERT_EQ(lost, lost_at_close_.value_or(lost)) << where_;

    std::vector<BatchPlace> batches = rig_.Batches();
    std::erase_if(batches, [](const auto& b) { return b.header.kind == BatchKind::kFooter; });
    // Damage to the last batch looks like a torn write, and the log's start needs two good ones.
    if (batches.size() < 3) return;
    const bool one_is_harmless = log->last_damaged.is_none() && HasSummary(batches.back());
    batches.pop_back();
    for (size_t i = 0; i < batches.size(); ++i) {
      ASSERT_NO_FATAL_FAILURE(TryDamage({batches[i]}, one_is_harmless));
      std::vector<BatchPlace> several;
      for (size_t j = i, left = random_.Between(2, 6); j < batches.size() && left > 0; --left) {
        several.push_back(batches[j]);
        j += random_.Chance(3, 4) ? 1 : random_.Between(2, 5);
      }
      ASSERT_NO_FATAL_FAILURE(TryDamage(several, false));
    }
    if (one_is_harmless && random_.Chance(2, 3)) rig_.Flip(batches[random_.Below(batches.size())]);
  }

  bool HasSummary(const BatchPlace& place) {
    const std::string bytes(rig_.disk().Peek(place.path).substr(place.offset, place.used_bytes));
    Decoder in(std::string_view(bytes).substr(kBatchHeaderBytes));
    while (!in.done()) {
      if (DecodeItem(bytes, in).value().header.kind == ItemKind::kSummary) return true;
    }
    return false;
  }

  void TryDamage(const std::vector<BatchPlace>& batches, bool is_harmless) {
    std::string at = where_ + ", without batches";
    for (const BatchPlace& batch : batches) at += " " + ToString(batch.header.lsn);
    for (const BatchPlace& batch : batches) rig_.Flip(batch);
    absl::StatusOr<RecoveredLog> log = ReadLog(rig_.options(), rig_.disk());
    ASSERT_TRUE(log.ok() || (!is_harmless && absl::IsDataLoss(log.status())))
        << at << ": " << log.status();
    if (log.ok()) {
      ASSERT_EQ(model_.WhatIsWrong(*log, rig_.disk(), rig_.options().dir), "") << at;
      const int suspects = model_.NewSuspects(log->recovery);
      ASSERT_TRUE(suspects == 0 || !is_harmless) << at << ":\n" << Describe(log->recovery);
      if (suspects == 0 && batches.size() > 1) ++survived_;
    }
    for (const BatchPlace& batch : batches) rig_.Flip(batch);
  }

  void Step() {
    if (restates_ && random_.Chance(1, 40)) {
      rig_.options().restatements = true;
      rig_.log().BeginRestatements();
    }
    const ShardId id(random_.Between(1, kGroups));
    const auto found = model_.groups().find(id);
    const bool alive = found != model_.groups().end() && !found->second.replica.is_none() &&
                       !found->second.suspect;
    switch (random_.Below(12)) {
      case 0:
        return Give(id, NewReplica(id));
      case 1:
        return random_.Chance(1, 4) ? Give(id, Bury(id)) : Advance();
      case 2:
        return RewriteOldest();
      case 3:
        return Read(id);
      case 4:
      case 5:
        return Advance();
      default:
        break;
    }
    if (!alive) return Give(id, NewReplica(id));
    const ModelGroup& group = found->second;
    if (restates_ && random_.Chance(1, 2)) return ChangeOrRepair(id, group);
    if (random_.Chance(1, 4)) return CompactSome(id, group);
    if (random_.Chance(1, 6)) return Give(id, InstallSnapshot(group));
    Give(id, AppendSome(group));
  }

  void ChangeOrRepair(ShardId id, const ModelGroup& group) {
    const uint64_t next = group.last_index().value() + 1;
    const Term last_term = group.entries.empty() ? group.snapshot.term : group.entries.back().term;
    switch (random_.Below(12)) {
      case 0:
        return Give(id, Vote(group.hard_state.term.value(), group.hard_state.vote.value() + 1));
      case 1:
        return Give(id, AppendOther(next, ++term_, raft::EntryKind::kNoop));
      case 2:
        return Give(id, AppendOther(next, term_, raft::EntryKind::kConfiguration));
      case 3:
        if (random_.Chance(1, 4)) return Give(id, SuspectRecord());
        return Give(id, GenerationRecord{group.snapshot, group.generation.next(), "note", "copy"});
      case 4:
      case 5:
      case 6:
        return Restore(id, group);
      default:
        // Plain, unless the log is empty and has no term.
        Give(id, Append(next, next + random_.Below(3), std::max(last_term, Term(1)).value(), 40));
        return Advance();
    }
  }

  // Mostly lost entries, but also sound ones.
  void Restore(ShardId id, const ModelGroup& group) {
    const EntrySet lost = LostEntries(Outlines());
    RestoreRecord record;
    for (const raft::Entry& entry : group.entries) {
      const bool is_lost = lost.contains({id, entry.index});
      if (!random_.Chance(is_lost ? 7 : 1, 10)) continue;
      record.entries.push_back(entry);
      restored_ += is_lost ? 1 : 0;
    }
    rig_.log().Enqueue(id, std::move(record), [] {});
  }

  void Give(ShardId id, const LogRecord& record) {
    const auto* append = std::get_if<AppendRecord>(&record);
    const size_t number = history_.Add(id, record, append == nullptr || append->must_sync);
    model_.Apply(id, record);
    rig_.log().Enqueue(id, record, [this, number] { history_.Acknowledge(number); });
    if (random_.Chance(1, 2)) rig_.Submit();
  }

  void Advance() {
    rig_.Submit();
    rig_.RunFor(std::chrono::microseconds(random_.Below(400)));
    if (random_.Chance(1, 10)) rig_.RunFor(std::chrono::milliseconds(15));
  }

  ModelGroup Find(ShardId id) {
    const auto found = model_.groups().find(id);
    return found == model_.groups().end() ? ModelGroup() : found->second;
  }

  LogRecord NewReplica(ShardId id) {
    const ModelGroup group = Find(id);
    const uint64_t next = std::max(group.replica, group.lowest_allowed).value() + 1;
    return Create(next, random_.Below(50), 1);
  }

  LogRecord Bury(ShardId id) {
    return TombstoneRecord{ReplicaId(Find(id).replica.value() + random_.Between(1, 3))};
  }

  LogRecord InstallSnapshot(const ModelGroup& group) {
    return Create(group.replica.value(), group.last_index().value() + random_.Below(20),
                  group.generation.value() + 1);
  }

  LogRecord AppendSome(const ModelGroup& group) {
    if (random_.Chance(1, 5)) return CommitOnly(term_, group.last_index().value());
    // Sometimes over the end of the log, as a new leader's entries are.
    uint64_t first = group.last_index().value() + 1;
    if (!group.entries.empty() && random_.Chance(1, 6)) {
      ++term_;
      first -= random_.Below(group.entries.size()) + 1;
    }
    AppendRecord record =
        Append(first, first + random_.Below(4), term_, random_.Chance(1, 20) ? 30'000 : 40);
    if (random_.Chance(1, 3)) record.hard_state = raft::HardState{.term = Term(term_)};
    return record;
  }

  void CompactSome(ShardId id, const ModelGroup& group) {
    const uint64_t index = group.snapshot.index.value() + random_.Below(group.entries.size() + 1);
    Give(id, Compact(index, 1, "note " + std::to_string(index)));
  }

  void RewriteOldest() {
    for (const ShardId id : rig_.log().GroupsPinningOldest()) {
      rig_.log().Rewrite(id, [this] { ++rewrites_; });
    }
    rig_.Submit();
  }

  // What is read is what was written, whatever goes on meanwhile.
  void Read(ShardId id) {
    const ModelGroup group = Find(id);
    if (group.entries.empty()) return;
    const uint64_t first =
        group.entries.front().index.value() + random_.Below(group.entries.size());
    if (LostEntries(Outlines()).contains({id, LogIndex(first)})) return;
    rig_.log().ReadEntries(id, LogIndex(first), group.last_index(), random_.Below(2000),
                           [this, group, first](absl::StatusOr<std::vector<raft::Entry>> entries) {
                             if (absl::IsNotFound(entries.status())) return;
                             ASSERT_TRUE(entries.ok()) << where_ << ": " << entries.status();
                             ASSERT_FALSE(entries->empty());
                             ASSERT_EQ(entries->front(),
                                       group.entries[first - group.entries.front().index.value()]);
                             ++reads_;
                           });
  }

  void Stop() {
    EXPECT_EQ(Describe(Outlines()), model_.Describe()) << where_;
    lost_at_close_.reset();
    switch (random_.Below(4)) {
      case 0:
        return rig_.Kill();
      case 1:
        lost_at_close_ = LostEntries(Outlines());
        return rig_.Close();
      default:
        return rig_.PowerCut({.keep_old = 1,
                              .keep_new = static_cast<uint32_t>(random_.Below(3)),
                              .zero = static_cast<uint32_t>(random_.Below(2)),
                              .garbage = static_cast<uint32_t>(random_.Below(2))});
    }
  }

  Random random_;
  LogRig rig_;
  const std::string where_;
  const bool restates_;
  EntrySet lost_at_start_;
  std::optional<EntrySet> lost_at_close_;
  RecordHistory history_;
  LogModel model_;
  uint64_t term_ = 1;
  uint64_t rewrites_ = 0;
  uint64_t reads_ = 0;
  uint64_t restored_ = 0;
  uint64_t survived_ = 0;  // losses of several batches that made no group suspect
};

TEST(LogRandom, AnyWorkAndAnyCrashLeaveAPrefixWithEverythingAcknowledged) {
  uint64_t rewrites = 0;
  uint64_t reads = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    RandomLogWork work(seed, /*restates=*/false);
    work.Run();
    if (::testing::Test::HasFatalFailure()) return;
    rewrites += work.rewrites();
    reads += work.reads();
  }
  EXPECT_GT(rewrites, 100u);
  EXPECT_GT(reads, 100u);
}

TEST(LogRandom, DamageLeavesEachGroupExactOrSuspectAndOneBatchCostsNone) {
  uint64_t restored = 0;
  uint64_t survived = 0;
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    RandomLogWork work(seed, /*restates=*/true);
    work.Run();
    if (::testing::Test::HasFailure()) return;
    restored += work.restored();
    survived += work.survived();
  }
  EXPECT_GT(restored, 20u);
  EXPECT_GT(survived, 1000u);
}

}  // namespace
}  // namespace flotilla::storage
