// The two sides of a copy in memory, with tiny pages and a hook before each call.
#ifndef FLOTILLA_TESTS_CLI_COPY_FAKE_STORES_H_
#define FLOTILLA_TESTS_CLI_COPY_FAKE_STORES_H_

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "cli/copy/copier.h"
#include "cli/io/client_port.h"

namespace flotilla::cli::copy {

// Advances whenever it is read, so no two events have the same time.
class TickingClock final : public Clock {
 public:
  MonoTime Now() const override { return MonoTime(elapsed_ += Millis(20)); }
  WallTime WallNow() const override { return WallTime(elapsed_); }
  void Advance(Duration time) { elapsed_ += time; }

 private:
  mutable Duration elapsed_{0};
};

class FakeStore final : public Source, public Writer {
 public:
  explicit FakeStore(const Clock& clock) : clock_(clock) {}

  void Set(const std::string& key, Item item) {
    log_.push_back(key);
    rows.erase(key);
    if (item.kind != Item::Kind::kAbsent) rows[key] = std::move(item);
  }
  void SetValue(const std::string& key, std::string value) {
    Set(key, {Item::Kind::kString, std::move(value)});
  }
  void Disconnect() { next_.reset(); }
  void LoseHistory(Continuity how) {
    log_.emplace_back();
    oldest_ = log_.size();
    loss_ = how;
    Disconnect();
  }

  absl::StatusOr<KeyPage> List(const std::string& cursor) override {
    FLOTILLA_RETURN_IF_ERROR(before_call());
    KeyPage page;
    auto row = rows.lower_bound(cursor);
    for (; row != rows.end() && page.keys.size() < 3; ++row) page.keys.push_back(row->first);
    if (row != rows.end()) page.cursor = row->first;
    return page;
  }
  absl::StatusOr<std::vector<Item>> Read(Keys keys) override {
    FLOTILLA_RETURN_IF_ERROR(before_call());
    std::vector<Item> items;
    for (size_t i = 0; i < keys.size() && i < 2; ++i)
      items.push_back(rows.contains(keys[i]) ? rows[keys[i]] : Item());
    return items;
  }
  absl::StatusOr<std::vector<std::string>> FindAbsent(Keys keys) override {
    return FindUnlisted(keys, [this](const KeyRange& range) { return List(range.from); });
  }
  absl::StatusOr<Subscribed> Subscribe(const std::string& position) override {
    FLOTILLA_RETURN_IF_ERROR(before_call());
    const bool resumes = !position.empty() && std::stoul(position) >= oldest_;
    next_ = resumes ? std::stoul(position) : log_.size();
    return Subscribed{resumes ? Continuity::kResumed : loss_, std::to_string(*next_)};
  }
  bool subscribed() const override { return next_.has_value(); }
  bool reports_changes() const override { return has_watch; }
  absl::StatusOr<uint64_t> MostDeletedSinceRestart() override { return deleted_since_restart; }
  absl::StatusOr<Changes> Poll(Millis) override {
    FLOTILLA_RETURN_IF_ERROR(before_call());
    Changes changes;
    if (!subscribed()) return changes;
    while (*next_ < log_.size() && changes.keys.size() < 4) changes.Add(log_[(*next_)++]);
    changes.position = std::to_string(*next_);
    if (*next_ == log_.size()) changes.complete_at = clock_.Now();
    return changes;
  }

  absl::Status Put(const std::string& key, Item item, Store&) override {
    unflushed_.emplace_back(key, std::move(item));
    return before_call();
  }
  absl::Status Delete(const std::string& key) override { return Put(key, Item(), *this); }
  absl::Status Flush() override {
    Status no_space;
    for (auto& [key, item] : std::exchange(unflushed_, {})) {
      FLOTILLA_RETURN_IF_ERROR(before_call());
      if (is_full()) {
        no_space = Status(StatusCode::kResourceExhausted, "full", reason::kDiskFull);
      } else {
        Set(key, std::move(item));
      }
    }
    return ToAbsl(no_space);
  }

  std::map<std::string, Item> rows;
  bool has_watch = true;
  uint64_t deleted_since_restart = UINT64_MAX;
  std::function<bool()> is_full = [] { return false; };
  std::function<absl::Status()> before_call = absl::OkStatus;

 private:
  const Clock& clock_;
  std::vector<std::string> log_;
  size_t oldest_ = 0;
  std::optional<size_t> next_;
  Continuity loss_ = Continuity::kMissed;
  std::vector<std::pair<std::string, Item>> unflushed_;
};

struct FakeSides {
  // Starts as a new process does, without a subscription.
  Copier Start(Checkpoint from = {}, CopierOptions options = {{true, true, true}, true}) {
    source.Disconnect();
    options.on_key = [this](auto, const auto& key, const auto& why) { findings[key] = why; };
    options.on_note = [](auto) {};
    return Copier({source, target, target, clock}, std::move(options), std::move(from));
  }

  absl::Status CatchUp(Copier& copier) const {
    const MonoTime now = clock.Now();
    copier.Verify(now);
    for (int step = 0; step < 10'000; ++step) {
      FLOTILLA_RETURN_IF_ERROR(copier.Step());
      if (copier.IsVerifiedAt(now)) return absl::OkStatus();
    }
    return absl::DeadlineExceededError("the copier never catches up");
  }

  TickingClock clock;
  FakeStore source{clock};
  FakeStore target{clock};
  ReasonsByKey findings;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_TESTS_CLI_COPY_FAKE_STORES_H_
