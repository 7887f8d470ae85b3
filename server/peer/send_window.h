// How much of a stream to a peer may be on its way: about what the line delivers in a fifth of a
// second. More would only wait in front of it, and with it all that other streams send over the
// same line, heartbeats first of all.
#ifndef FLOTILLA_SERVER_PEER_SEND_WINDOW_H_
#define FLOTILLA_SERVER_PEER_SEND_WINDOW_H_

#include <cstddef>
#include <cstdint>

#include "base/clock.h"

namespace flotilla::server {

class SendWindow {
 public:
  static constexpr size_t kLeast = 128 << 10;
  static constexpr size_t kMost = 64 << 20;
  // What may wait in front of the line.
  static constexpr Duration kQueue = std::chrono::milliseconds(200);

  size_t size() const { return size_; }
  // How many bytes may be sent now.
  size_t room() const;
  // There is more to send than there was room for.
  void OnBlocked() { blocked_ = true; }
  void OnSent(size_t bytes, MonoTime now);

  // The peer says how much has arrived when it is asked; one question at a time. When it is worth
  // one:
  bool WantsAnswer() const;
  void OnAsked(MonoTime now);
  void OnAnswer(uint64_t received, MonoTime now);
  bool asking() const { return asking_; }
  // Of the last question.
  uint64_t question() const { return question_; }

 private:
  size_t size_ = 4 * kLeast;
  uint64_t sent_ = 0;
  uint64_t received_ = 0;  // as last heard; at most sent_
  bool asking_ = false;
  uint64_t question_ = 0;
  uint64_t sent_at_question_ = 0;
  MonoTime asked_at_{};
  bool was_idle_ = false;  // then: the answer waits for nothing but the line's length

  // Since when something is on its way all the time, or since the last answer; and what had arrived
  // by then.
  MonoTime busy_since_{};
  uint64_t received_by_then_ = 0;
  bool blocked_ = false;    // meanwhile
  Duration round_trip_{0};  // the shortest on an idle line; 0: not known
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PEER_SEND_WINDOW_H_
