// One watch across failures: it opens a stream, and after an error or silence opens the next one
// from the last cursor that it has delivered.
//
// It also converts each response's lag to the local clock. The time of arrival is useless for that,
// since the response may have waited in buffers for any time. But the node received the request
// after it was sent, and says how much later it wrote the response:
//
//   complete_at = opened_at + elapsed - lag
#ifndef FLOTILLA_CLIENT_COORDINATION_RESUMING_WATCH_H_
#define FLOTILLA_CLIENT_COORDINATION_RESUMING_WATCH_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "base/executor.h"
#include "client/coordination/watch_channel.h"
#include "client/coordination/watch_router.h"
#include "flotilla/status.h"
#include "flotilla/watch.h"

namespace flotilla::client {

struct WatchUpdate {
  WatchBatch batch;  // without a lag
  // Every change that was acknowledged before this time has been reported.
  std::optional<MonoTime> complete_at;
};

// Runs on `executor`. Destroying the watch cancels it.
class ResumingWatch final : private WatchStreamEvents {
 public:
  struct Options {
    WatchRequest request;
    bool list_if_compacted = false;
    // Joins partial responses, and resumes from before them, so that no update ends in a command.
    bool whole_commands = false;
    Duration timeout = std::chrono::seconds(5);  // for the first response
    Duration resume_timeout{0};                  // 0: none
  };
  // Gets one update at the start and one after each Read. An error is final. The sink may call Read
  // or destroy the watch, and never runs inside the watch's constructor or methods.
  using Sink = std::function<void(StatusOr<WatchUpdate>)>;

  // The references outlive the watch.
  ResumingWatch(const Clock& clock, Executor& executor, WatchRouter& router, Options options,
                Sink sink);
  ResumingWatch(const ResumingWatch&) = delete;
  ResumingWatch& operator=(const ResumingWatch&) = delete;
  ~ResumingWatch();

  // Precondition: the sink has had an update since the last Read.
  void Read();
  // Asks for an update that is complete as of now. It opens a new stream, for which the node reads
  // every shard. Calls that come while a stream catches up share the next one.
  void Refresh();

 private:
  void OnResponse(WatchResponse response) override;
  void OnEnd(const Status& why) override;

  void Open();
  void ReadStream();
  // Returns false if the batch must wait for the rest of its last command.
  bool JoinPartial(WatchBatch& batch);
  bool MayResumeAfter(const Status& error) const;
  void Resume(const Status& error);
  void End(const Status& why);
  // When the watch acts next by itself: it opens a stream, abandons a silent one, or gives up.
  MonoTime NextDue() const;
  void SetTimer();
  void OnTimer();

  const Clock& clock_;
  Executor& executor_;
  WatchRouter& router_;
  Options options_;  // its request is that of the next stream
  const std::shared_ptr<const Sink> sink_;

  std::unique_ptr<WatchStream> stream_;  // null: waiting for retry_at_, or for a Read
  WatchRouter::Choice choice_;
  MonoTime opened_at_;
  bool stream_has_responded_ = false;
  bool stream_has_caught_up_ = false;  // an update was complete as of opened_at_
  bool is_refresh_due_ = false;
  std::optional<WatchBatch> partial_;  // of this stream

  bool has_responded_ = false;  // on any stream
  bool reading_ = true;         // the sink waits for an update
  MonoTime read_at_;
  MonoTime retry_at_;
  MonoTime give_up_at_;    // max: never
  uint32_t silences_ = 0;  // recent streams that were abandoned as silent
  Status last_error_;      // since the last response

  // The timer may be early. It moves only to an earlier time, which spares work for each response.
  TimerId timer_ = 0;
  MonoTime timer_at_ = MonoTime::max();
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COORDINATION_RESUMING_WATCH_H_
