#include "client/shell/fake/fake_watches.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "client/shell/fake/fake_checks.h"

namespace flotilla::client::fake {

namespace {

// A shard's default.
constexpr size_t kHistoryBytes = 128 << 20;

struct FakeCursor {
  uint64_t cluster = 0;
  uint64_t range_hash = 0;
  uint64_t position = 0;
};

size_t BytesOfChange(const WatchEvent& event) {
  return sizeof(event) + event.entry.key.size() + event.entry.value.size();
}

KeyRange RangeOf(const WatchRequest& request) {
  return request.key.empty() ? request.range : KeyRange{request.key, request.key + '\0'};
}

// The slots keep the order of their first changes.
void GroupBySlot(std::vector<WatchEvent>& changes) {
  std::map<uint16_t, size_t> places;
  for (const WatchEvent& change : changes)
    places.try_emplace(HashSlot(change.entry.key), places.size());
  std::ranges::stable_sort(changes, {}, [&places](const WatchEvent& change) {
    return places.at(HashSlot(change.entry.key));
  });
}

Status HistoryIsGone() {
  return Status(StatusCode::kOutOfRange, "the changes after the cursor are no longer stored",
                reason::kCompacted);
}

}  // namespace

class FakeWatches::Stream final : public WatchStream {
 public:
  Stream(FakeWatches& watches, const WatchRequest& request, WatchStreamEvents& events)
      : watches_(watches),
        events_(events),
        number_(++watches.last_stream_),
        range_(RangeOf(request)),
        interval_(request.progress_interval),
        opened_at_(watches.loop_.Now()),
        lists_(request.initial_state && request.cursor.empty()),
        cursor_{watches.cluster_,
                std::hash<std::string>()(range_.from) * 31 + std::hash<std::string>()(range_.to),
                watches.end()} {
    if (!request.key.empty()) refusal_ = CheckKey(request.key);
    if (refusal_.ok() && !request.cursor.empty()) refusal_ = ResumeFrom(request.cursor);
    watches_.streams_.emplace(number_, this);
    StepAt(opened_at_);
  }
  ~Stream() override {
    watches_.loop_.Cancel(timer_);
    watches_.streams_.erase(number_);
  }

  void Read() override {
    is_reading_ = true;
    Wake();
  }
  void Wake() {
    if (is_reading_) StepAt(watches_.loop_.Now());
  }

 private:
  Status ResumeFrom(const std::string& bytes) {
    FakeCursor given;
    if (bytes.size() != sizeof(given)) return Invalid("the cursor is malformed");
    std::memcpy(&given, bytes.data(), sizeof(given));
    if (given.range_hash != cursor_.range_hash) return Invalid("the cursor is of another range");
    if (given.cluster != cursor_.cluster || given.position > watches_.end()) return HistoryIsGone();
    cursor_ = given;
    return Status();
  }

  // Never as a posted task, because only a timer can be cancelled.
  void StepAt(MonoTime when) {
    watches_.loop_.Cancel(timer_);
    timer_ = watches_.loop_.PostAt(when, [this] { Step(); });
  }

  bool Contains(const std::string& key) const {
    return key >= range_.from && (range_.to.empty() || key < range_.to);
  }

  void Step() {
    if (lists_) cursor_.position = watches_.end();
    if (refusal_.ok() && cursor_.position < watches_.first_) refusal_ = HistoryIsGone();
    if (!refusal_.ok()) {
      is_reading_ = false;
      return events_.OnEnd(Status(refusal_));
    }
    WatchBatch batch = NextBatch();
    const MonoTime now = watches_.loop_.Now();
    if (batch.events.empty() && now < progress_at_) return StepAt(progress_at_);
    batch.cursor.assign(reinterpret_cast<const char*>(&cursor_), sizeof(cursor_));
    progress_at_ = now + interval_;
    is_reading_ = false;
    events_.OnResponse({std::move(batch), now - opened_at_});
  }

  WatchBatch NextBatch() {
    WatchBatch batch{.synced = true, .reset = lists_, .lag = std::chrono::milliseconds(0)};
    if (std::exchange(lists_, false)) {
      const FakeStore::Rows& rows = watches_.store_.rows();
      for (auto row = rows.lower_bound(range_.from); row != rows.end() && Contains(row->first);
           ++row) {
        batch.events.push_back(
            {WatchEvent::Type::kPut, FakeStore::ToEntry(row->first, row->second)});
      }
    }
    const Change* last = nullptr;
    for (; cursor_.position < watches_.end(); ++cursor_.position) {
      const Change& change = watches_.history_[cursor_.position - watches_.first_];
      if (!Contains(change.event.entry.key)) continue;
      // Any two slots may be in different shards, which report their parts separately.
      if (last != nullptr && last->command == change.command &&
          HashSlot(last->event.entry.key) != HashSlot(change.event.entry.key)) {
        batch.lag.reset();
        break;
      }
      batch.events.push_back(change.event);
      last = &change;
    }
    return batch;
  }

  FakeWatches& watches_;
  WatchStreamEvents& events_;
  const uint64_t number_;
  const KeyRange range_;
  const Duration interval_;
  const MonoTime opened_at_;
  bool lists_;
  FakeCursor cursor_;
  Status refusal_;
  bool is_reading_ = true;
  MonoTime progress_at_ = MonoTime::min();
  TimerId timer_ = 0;
};

FakeWatches::FakeWatches(FakeStore& store, FakeLoop& loop)
    : store_(store), loop_(loop), cluster_(std::random_device{}()) {}

std::unique_ptr<WatchStream> FakeWatches::Open(const std::string&, const WatchRequest& request,
                                               WatchStreamEvents& events) {
  store_.RecordChanges();
  return std::make_unique<Stream>(*this, request, events);
}

void FakeWatches::Publish() {
  std::vector<WatchEvent> changes = store_.TakeChanges();
  if (changes.empty()) return;
  TrimTo(kHistoryBytes);
  GroupBySlot(changes);
  const uint64_t command = end();
  for (WatchEvent& change : changes) {
    bytes_ += BytesOfChange(change);
    history_.push_back({std::move(change), command});
  }
  for (const auto& [number, stream] : streams_) stream->Wake();
}

void FakeWatches::TrimTo(size_t bytes) {
  for (; bytes_ > bytes; ++first_) {
    bytes_ -= BytesOfChange(history_.front().event);
    history_.pop_front();
  }
}

}  // namespace flotilla::client::fake
