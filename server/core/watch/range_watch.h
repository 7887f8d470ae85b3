// One watch. Its slots are divided into *parts*, one for each shard, which advance independently:
//
//   registering --> listing --> catching up <--> following <--> idle
//   (KeepHistory)   (optional)  (its own reads)  (the shard's feed)
//
// A watch that resumes from a cursor begins by catching up.
//
// The listing needs no stable view. It reports only the keys that are unchanged since the part was
// registered, and the changes since then supply the others (decision 37).
#ifndef FLOTILLA_SERVER_CORE_WATCH_RANGE_WATCH_H_
#define FLOTILLA_SERVER_CORE_WATCH_RANGE_WATCH_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/lifetime.h"
#include "kv/history.h"
#include "server/core/gateway/answer_budget.h"
#include "server/core/watch/watch_context.h"

namespace flotilla::server {

// range_watch.cc produces the responses, and range_watch_requests.cc talks to the shards.
class RangeWatch final : public Watch, private FeedReader {
 public:
  struct Start {
    WatchedRange range;
    std::shared_ptr<AuthContext> auth;
    MayRespond may_respond{};
    Growth growth = nullptr;
    node::Error refusal{};                    // unless it is ok(), the watch only reports it
    std::vector<CursorPosition> positions{};  // empty: the watch begins now
    bool lists = false;
    Duration progress_interval = std::chrono::seconds(10);
  };
  RangeWatch(WatchContext& context, Start start);
  ~RangeWatch() override;

  void Next(Done done) override;
  void Resume() override;

 private:
  enum class Stage : uint8_t {
    kRegistering,
    kListing,
    kCatchingUp,
    kFollowing,
    // The feed has had nothing for the part since its position. So an idle watch costs nothing, and
    // moves to the feed's end only when it is woken.
    kIdle,
  };
  // What the responses have told the caller.
  enum class Progress : uint8_t {
    kBeforeListing,  // the next response is the first of a listing
    kListing,        // the initial state is incomplete
    kBeforeCursor,   // a watch without a listing has yet to respond
    kBehind,         // it has sent a cursor
    kCaughtUp,       // a response has left while all parts were following; this is final
  };
  enum class Demand : uint8_t {
    kNone,    // the caller sends a response, and calls Next afterwards
    kPaused,  // it has called Next, but takes only an error until Resume
    kAsked,
  };

  // Events that wait for a response, and where their part stands after it.
  struct Page {
    kv::ChangePage events;
    Stage next_stage = Stage::kFollowing;
    std::string next_key{};
    MonoTime fresh_as_of = MonoTime::min();
    MonoTime next_read_at{};
    size_t bytes = 0;
  };
  // What a part needs only while it is behind. An idle watch has a part for every shard.
  struct Backlog {
    std::string next_key{};  // of the listing
    MonoTime retry_at{};
    FailureStreak failures{};
    std::optional<Page> page{};
  };
  // A part may be cut at any time. Its page and its requests then stay with the lower half.
  struct Part {
    CursorPosition position;  // of what has been reported
    Stage stage = Stage::kRegistering;
    bool is_reading = false;
    bool is_renewing = false;
    bool is_blocked = false;  // by an undecided change
    MonoTime fresh_as_of = MonoTime::min();
    MonoTime renew_at{};
    uint64_t listed_through = 0;  // the initial state has the rows up to this version
    // The part is fresh as of that time once the transactions up to this number have ended.
    uint64_t awaited_txns = 0;
    MonoTime awaited_since{};
    std::unique_ptr<Backlog> backlog{};

    Backlog& EnsureBacklog();
    bool is_behind() const { return stage == Stage::kListing || stage == Stage::kCatchingUp; }
    bool follows_feed() const { return stage == Stage::kFollowing || stage == Stage::kIdle; }
    bool has_page() const { return backlog != nullptr && backlog->page.has_value(); }
    MonoTime retry_at() const { return backlog == nullptr ? MonoTime() : backlog->retry_at; }
    std::string next_key() const { return backlog == nullptr ? "" : backlog->next_key; }
    bool is_inside_command() const { return position.is_inside_command; }
  };

  // FeedReader.
  const WatchedRange& range() const override { return range_; }
  Duration progress_interval() const override { return progress_interval_; }
  void Wake() override;
  void Fail(const node::Error& error) override;

  void Begin();
  bool is_asked() const { return demand_ == Demand::kAsked; }
  bool is_listing() const { return progress_ <= Progress::kListing; }
  bool has_caught_up() const { return progress_ == Progress::kCaughtUp; }
  void CheckInvariants() const;
  void PauseUnlessAllowed();
  void ScheduleStep();
  void Step();
  // Checks the caller. Returns false if the watch must wait or has failed.
  bool Admit();
  // Cuts the parts along the feeds, and moves the idle ones to their feeds' ends.
  void AlignWithFeeds();
  // Leaves the slots up to `last` in the part, and moves the others to a new one behind it.
  void Cut(size_t part, sharding::Slot last);
  void ReadFeeds();
  void Accept(Part& part, Page page);
  bool HasRoomFor(const Part& part, size_t bytes) const;
  void Advance(Part& part, Page& page);
  void TakeEvents(v1::WatchResponse& response);
  // Completes the response. Returns false if there is nothing to say yet.
  bool Complete(v1::WatchResponse& response);
  void SetTimes(v1::WatchResponse& response, MonoTime fresh_as_of, MonoTime now) const;
  MonoTime ProgressDue() const;
  void ArmTimer();

  void SendRequests();
  void Renew(Part& part);
  void RegisterLater(Part& part);
  void ReadShard(Part& part);
  // Wraps the handler of an answer for the part. It gets the part and the time of the request.
  template <typename Reply>
  auto AnswerTo(const Part& part, size_t weight,
                void (RangeWatch::*handle)(size_t, Reply, MonoTime));
  void OnRenewed(size_t part, node::WriteReply reply, MonoTime sent);
  void OnRead(size_t part, node::ReadReply reply, MonoTime sent);
  // The page has the last changes of the result's state. Decides how fresh it makes the part.
  void NoteCaughtUp(Part& part, const kv::ReadResult& result, MonoTime sent, Page& page);
  void OnFailure(Part& part, const node::Error& error, MonoTime sent);
  size_t PageBytes() const;

  MonoTime Now() const { return context_.gateway.clock().Now(); }

  WatchContext& context_;
  const WatchedRange range_;
  const std::shared_ptr<AuthContext> auth_;
  const Duration progress_interval_;
  const Growth growth_;
  const MonoTime opened_ = Now();
  const uint64_t number_ =
      context_.open.Add({range_, auth_->user(), auth_->credentials().address, opened_});

  std::vector<Part> parts_;  // ascending; they cover the range's slots
  uint64_t beginnings_ = 0;  // counts the calls of Begin, which make earlier answers void
  size_t next_part_ = 0;     // is served first, so that a busy shard cannot starve the others
  Progress progress_;
  // The watch has stopped waiting for a transaction, and owes a response once it is as fresh as
  // its request.
  bool owes_freshness_ = false;
  bool is_admitted_ = false;  // the caller has passed the first check
  node::Error error_;         // the watch has ended unless this is ok()

  Demand demand_ = Demand::kNone;
  Done done_;  // null exactly at kNone
  MayRespond may_respond_;
  AnswerAccount account_;
  size_t sending_bytes_ = 0;
  MonoTime last_response_ = opened_;
  MonoTime throttled_until_{};
  MonoTime step_began_{};

  bool is_awake_ = false;  // no part is idle
  bool is_step_scheduled_ = false;
  bool awaits_feed_ = false;  // a request waits until its shard answers again
  bool awaits_room_ = false;  // in the queue of requests
  TimerId timer_ = 0;
  MonoTime timer_at_ = MonoTime::max();
  Lifetime lifetime_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_RANGE_WATCH_H_
