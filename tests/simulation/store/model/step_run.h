// The model of keys and leases, written from the manual. It shares no code with the store.
//
// A step is what a call does at one instant. It is a function that applies the call to the model,
// and compares the model's answer with the one that the caller got.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_STEP_RUN_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_STEP_RUN_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/store/model/timeline.h"

namespace flotilla::simulation::store {

// The limit for values in this world. It is so low that appends meet it.
inline constexpr size_t kModelValueBytesMax = 64;

struct Moment {
  size_t position = 0;  // in the timeline
  Duration time{};
  Duration fast{};      // as in Timeline::Tick
  int64_t unix_ms = 0;  // 0: the wall clocks may be wrong
};

// The circumstances of a step.
struct StepContext {
  Moment sent;
  Moment answered;
  // A script sees the TTLs that a read has found, and the wall clock of its node.
  bool runs_on_copies = false;
  // The node corrects the TTLs that it shows by its wall clock.
  bool bypasses_log = false;
  uint32_t database = 0;  // of the keys that the step names
};

// Times are ranges, because only a commit tells by which clocks a step has run.
struct ModelDeadline {
  NumberRange left_ms;  // as commands see it
  NumberRange unix_ms;
  NumberRange clock_ms;
};

struct ModelKey {
  std::string value;
  ModelFields fields;
  std::optional<ModelDeadline> deadline;
  std::string lease;
  // A write leaves the versions at 0 until the caller has seen them.
  uint64_t version = 0;
  uint64_t created_version = 0;
  bool is_new = true;  // its last write has created it

  bool is_collection() const { return fields.list != nullptr; }
};

// Runs steps on one state of the timeline. Where a range leaves two outcomes open, a run takes one.
class StepRun {
 public:
  struct Entry {
    KeyState stored;
    std::optional<ModelKey> key;
    bool is_written = false;
    uint64_t newest_version = 0;   // that was stored or seen
    uint64_t deleted_version = 0;  // 0 unless the caller has seen it
  };
  using Entries = std::map<std::string, Entry>;

  // With `commits`, the steps are to make the commit that follows the position. Choose follows
  // `choices`, and extends them with false.
  StepRun(const Timeline& timeline, size_t position, bool commits, std::vector<bool>& choices)
      : timeline_(timeline),
        position_(position),
        commit_(commits ? &timeline[position] : nullptr),
        choices_(choices) {}

  // Returns whether the step has written anything.
  bool Run(const std::function<void(StepRun&)>& step, const StepContext& context);
  bool is_possible() const { return is_possible_; }
  // Whether the steps have changed exactly what the commit has, or nothing without a commit.
  bool HasExpectedChanges() const;
  // Whether a key has changed that should not. No further step can undo that.
  bool HasStrayChange() const;
  int64_t count() const { return count_; }

  // --- For the steps. ---
  const Timeline& timeline() const { return timeline_; }
  const StepContext& context() const { return *context_; }
  void Expect(bool holds) { is_possible_ = is_possible_ && holds; }
  bool Choose(bool may_be_true, bool may_be_false);
  // Adds to a number that the caller has seen only as a part of a sum.
  void Count(int64_t number) { count_ += number; }
  // A batch that fails restores these.
  Entries& entries() { return entries_; }

  // Returns null for an absent key.
  ModelKey* Find(const std::string& name);
  std::vector<std::string> KeysIn(const KeyRange& range);
  // Replaces whatever is there by an empty string without a deadline or a lease.
  ModelKey& Create(const std::string& name);
  // Notes a write that keeps the key, or creates the key.
  ModelKey& Change(const std::string& name);
  void Erase(const std::string& name);
  // Erases the key if the time has passed. Precondition: the key exists.
  void SetDeadline(const std::string& name, int64_t ms, bool is_absolute = false);
  // The key has brought its TTL from another slot.
  void RestartDeadline(const std::string& name);
  // Returns the lease that the commit grants, whose number the model cannot know, or an empty text.
  std::string GrantedLease() const;
  // See ShardTime::choices.
  std::vector<std::vector<std::string>> LoggedChoices(const std::string& name) const;
  NumberRange WallClock(const std::string& name) const;

  void SeeWithin(NumberRange& range, NumberRange seen);
  // For an absent key, the version is that of its deletion.
  void SeeVersion(const std::string& name, uint64_t version);

 private:
  Entry& Load(const std::string& key);
  Entry& Write(const std::string& name);
  const ShardTime* TimeOf(const std::string& name) const {
    return commit_ == nullptr ? nullptr : commit_->TimeOf(name);
  }
  NumberRange ShardClock(const std::string& name) const;
  NumberRange TimeLeft(const std::string& name, const StoredKey& stored) const;
  bool Matches(const Entry& entry, const StoredKey& stored) const;

  const Timeline& timeline_;
  const size_t position_;
  const Commit* const commit_;
  std::vector<bool>& choices_;
  const StepContext* context_ = nullptr;  // of the latest step
  Entries entries_;
  size_t chosen_ = 0;
  int64_t count_ = 0;
  bool has_written_ = false;
  bool is_possible_ = true;
};

using Step = std::function<void(StepRun&)>;

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_STEP_RUN_H_
