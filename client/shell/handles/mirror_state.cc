#include "client/shell/handles/mirror_state.h"

#include <algorithm>
#include <utility>

namespace flotilla {
inline namespace client_v1 {
namespace internal {

StatusOr<Mirror> MirrorState::Open(const std::shared_ptr<Coordinator>& coordinator, KeyRange range,
                                   MirrorOptions options, client::ResumingWatch::Options watch) {
  // The watch's own timeout comes first, because its error names the cause.
  const client::RealDeadline deadline(watch.timeout + Duration(std::chrono::milliseconds(100)));
  const std::chrono::milliseconds max_lag = options.max_lag;
  if (max_lag.count() > 0 && options.progress_interval == MirrorOptions().progress_interval) {
    constexpr std::chrono::milliseconds kShortestInterval(100);
    watch.request.progress_interval =
        std::clamp(max_lag / 8, kShortestInterval, options.progress_interval);
  }
  auto state = client::MakeSharedInThisProcess<MirrorState>(coordinator, std::move(range),
                                                            std::move(options));
  const std::shared_ptr<WatchState> watch_state = WatchState::Start(
      coordinator, std::move(watch),
      [state](StatusOr<client::WatchUpdate> update) { return state->OnUpdate(std::move(update)); });
  state->watch_ = watch_state;
  Mirror mirror(state, Subscription(watch_state));
  if (Status failed = state->Await(MonoTime::min(), deadline); !failed.ok()) return failed;
  // The time for connecting and logging in counts as lag for as long as the first stream lasts.
  if (max_lag.count() > 0 && state->lag() > max_lag / 8) watch_state->Refresh();
  return mirror;
}

MirrorState::MirrorState(std::shared_ptr<Coordinator> coordinator, KeyRange range,
                         MirrorOptions options)
    : coordinator_(std::move(coordinator)),
      range_(std::move(range)),
      options_(std::move(options)) {}

void MirrorState::Rows::Apply(WatchEvent event) {
  const auto [found, is_new] = by_key.try_emplace(event.entry.key);
  if (!is_new) bytes -= found->first.size() + found->second->value.size();
  if (event.type != WatchEvent::Type::kPut) {
    by_key.erase(found);
    return;
  }
  bytes += event.entry.key.size() + event.entry.value.size();
  found->second = std::make_shared<const Entry>(std::move(event.entry));
}

bool MirrorState::OnUpdate(StatusOr<client::WatchUpdate> update) {
  if (!update.ok()) {
    End(update.status());
    return false;
  }
  WatchBatch& batch = update->batch;
  if (batch.reset) listing_ = Rows();
  if (listing_.has_value()) {
    for (WatchEvent& event : batch.events) listing_->Apply(std::move(event));
    batch.events.clear();
  }
  std::vector<WatchEvent> changes;
  if (batch.synced && (!listing_.has_value() || listing_->bytes <= options_.max_bytes)) {
    changes = Publish(*std::move(update));
  }
  const bool fits = (listing_.has_value() ? listing_->bytes : rows_.bytes) <= options_.max_bytes;
  if (!fits) {
    End(Status(
        StatusCode::kResourceExhausted,
        "the mirror's range holds more than max_bytes (" + std::to_string(options_.max_bytes) + ")",
        reason::kClientOverloaded));
  }
  if (!changes.empty()) options_.on_change(changes);
  return fits;
}

std::vector<WatchEvent> MirrorState::Publish(client::WatchUpdate update) {
  std::vector<WatchEvent> changes;
  if (std::exchange(has_listed_, true) && options_.on_change != nullptr) {
    changes = listing_.has_value() ? DifferencesTo(*listing_) : update.batch.events;
  }
  {
    MutexLock lock(mu_);
    if (listing_.has_value()) std::swap(rows_, *listing_);
    for (WatchEvent& event : update.batch.events) rows_.Apply(std::move(event));
    complete_at_ = std::max(complete_at_, update.complete_at);
  }
  changed_.NotifyAll();
  listing_.reset();
  return changes;
}

std::vector<WatchEvent> MirrorState::DifferencesTo(const Rows& listed) const {
  std::vector<WatchEvent> changes;
  for (const auto& [key, row] : rows_.by_key) {
    if (listed.by_key.contains(key)) continue;
    changes.push_back({WatchEvent::Type::kDelete, Entry{key, {}}});
  }
  for (const auto& [key, row] : listed.by_key) {
    const auto before = rows_.by_key.find(key);
    // After a restore, the same version may have another value.
    const bool is_same = before != rows_.by_key.end() && before->second->version == row->version &&
                         before->second->value == row->value;
    if (!is_same) changes.push_back({WatchEvent::Type::kPut, *row});
  }
  return changes;
}

void MirrorState::End(Status why) {
  listing_.reset();
  MutexLock lock(mu_);
  status_ = std::move(why);
  changed_.NotifyAll();
}

std::chrono::milliseconds MirrorState::LagLocked() const {
  if (!complete_at_.has_value()) return std::chrono::milliseconds::max();
  return std::chrono::ceil<std::chrono::milliseconds>(coordinator_->Now() - *complete_at_);
}

Status MirrorState::CheckLag(std::chrono::milliseconds lag) const {
  if (options_.max_lag.count() == 0 || lag <= options_.max_lag) return Status();
  std::string message =
      "the mirror may be " + std::to_string(lag.count()) + " ms behind, which is more than max_lag";
  if (const Status ended = status(); !ended.ok()) message += "; it has ended: " + ended.message();
  return Status(StatusCode::kUnavailable, std::move(message), reason::kStale);
}

StatusOr<BatchGetResult> MirrorState::BatchGet(const std::vector<std::string_view>& keys) const {
  if (coordinator_->is_inherited()) return client::ForkedStatus();
  for (const std::string_view key : keys) {
    if (key >= range_.from && (range_.to.empty() || key < range_.to)) continue;
    return Status(StatusCode::kInvalidArgument, "the key is outside the mirror's range",
                  reason::kInvalidRequest);
  }
  BatchGetResult result;
  std::vector<Row> rows;
  rows.reserve(keys.size());
  {
    MutexLock lock(mu_);
    result.lag = LagLocked();
    for (const std::string_view key : keys) {
      const auto found = rows_.by_key.find(key);
      rows.push_back(found == rows_.by_key.end() ? nullptr : found->second);
    }
  }
  if (Status stale = CheckLag(result.lag); !stale.ok()) return stale;
  for (const Row& row : rows) {
    result.entries.push_back(row == nullptr ? std::nullopt : std::optional<Entry>(*row));
  }
  return result;
}

StatusOr<ScanPage> MirrorState::Scan(const KeyRange& range) const {
  if (coordinator_->is_inherited()) return client::ForkedStatus();
  ScanPage page;
  std::vector<Row> rows;
  {
    MutexLock lock(mu_);
    page.lag = LagLocked();
    for (auto next = rows_.by_key.lower_bound(range.from);
         next != rows_.by_key.end() && (range.to.empty() || next->first < range.to); ++next) {
      rows.push_back(next->second);
    }
  }
  if (Status stale = CheckLag(page.lag); !stale.ok()) return stale;
  page.entries.reserve(rows.size());
  for (const Row& row : rows) page.entries.push_back(*row);
  return page;
}

size_t MirrorState::size() const {
  if (coordinator_->is_inherited()) return 0;
  MutexLock lock(mu_);
  return rows_.by_key.size();
}

std::chrono::milliseconds MirrorState::lag() const {
  if (coordinator_->is_inherited()) return std::chrono::milliseconds::max();
  MutexLock lock(mu_);
  return LagLocked();
}

Status MirrorState::status() const {
  if (coordinator_->is_inherited()) return client::ForkedStatus();
  MutexLock lock(mu_);
  return status_;
}

Status MirrorState::Sync(std::chrono::milliseconds limit) const {
  const MonoTime now = coordinator_->Now();
  if (const auto watch = watch_.lock()) watch->Refresh();
  return Await(now, client::RealDeadline(limit));
}

Status MirrorState::Await(MonoTime time, const client::RealDeadline& deadline) const {
  if (coordinator_->is_inherited()) return client::ForkedStatus();
  MutexLock lock(mu_);
  while (status_.ok() && complete_at_ < time) {
    if (!deadline.Wait(changed_, mu_)) {
      return Status(StatusCode::kDeadlineExceeded, "the mirror did not catch up in time",
                    "DEADLINE_EXCEEDED");
    }
  }
  return status_;
}

}  // namespace internal

StatusOr<GetResult> Mirror::Get(std::string_view key) const {
  StatusOr<BatchGetResult> found = state_->BatchGet({key});
  if (!found.ok()) return found.status();
  std::optional<Entry>& entry = found->entries.front();
  if (!entry.has_value()) {
    return Status(StatusCode::kNotFound, "there is no such key", reason::kKeyNotFound);
  }
  return GetResult{*std::move(entry), found->lag};
}

StatusOr<BatchGetResult> Mirror::BatchGet(const std::vector<std::string>& keys) const {
  return state_->BatchGet(std::vector<std::string_view>(keys.begin(), keys.end()));
}

StatusOr<ScanPage> Mirror::Scan(const KeyRange& range) const { return state_->Scan(range); }
size_t Mirror::size() const { return state_->size(); }
std::chrono::milliseconds Mirror::lag() const { return state_->lag(); }
Status Mirror::Sync(std::chrono::milliseconds limit) const { return state_->Sync(limit); }
Status Mirror::status() const { return state_->status(); }

}  // namespace client_v1
}  // namespace flotilla
