// Limits the bytes in flight on a stream to a peer to about what the network delivers in a fifth of
// a second. More would only queue up and delay the other streams on the same path, above all
// heartbeats.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_SEND_WINDOW_H_
#define FLOTILLA_SERVER_NETWORK_PEER_SEND_WINDOW_H_

#include <cstddef>
#include <cstdint>

#include "base/clock.h"

namespace flotilla::server {

class SendWindow {
 public:
  static constexpr size_t kLeast = 128 << 10;
  static constexpr size_t kMost = 64 << 20;
  // The queueing delay that the window allows.
  static constexpr Duration kQueue = std::chrono::milliseconds(200);

  size_t size() const { return size_; }
  // How many bytes may be sent now.
  size_t room() const;
  // There is more to send than there was room for.
  void OnBlocked() { blocked_ = true; }
  void OnSent(size_t bytes, MonoTime now);

  // Whether it is time to ask the peer how many bytes have arrived. Only one question is open at a
  // time.
  bool WantsAnswer() const;
  void OnAsked(MonoTime now);
  void OnAnswer(uint64_t received, MonoTime now);
  bool asking() const { return asking_; }
  // The number of the latest question.
  uint64_t question() const { return question_; }

 private:
  size_t size_ = 4 * kLeast;
  uint64_t sent_ = 0;
  uint64_t received_ = 0;  // as last heard; at most sent_
  bool asking_ = false;
  uint64_t question_ = 0;
  uint64_t sent_at_question_ = 0;
  MonoTime asked_at_{};
  bool was_idle_ = false;  // idle at asked_at_, so the answer measures the bare round trip

  // The start of the current rate measurement (the end of the last idle period, or the last
  // answer), and the bytes that had arrived by then.
  MonoTime busy_since_{};
  uint64_t received_by_then_ = 0;
  bool blocked_ = false;    // the window was full at some time since busy_since_
  Duration round_trip_{0};  // the shortest on an idle line; 0: not known
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_SEND_WINDOW_H_
