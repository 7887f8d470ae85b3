// Queues messages for a peer's stream and packs them into requests within the send window. A
// message larger than the window goes in pieces, so that the peer's acknowledgements show progress.
// A "question" is a request for such an acknowledgement.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_SEND_QUEUE_H_
#define FLOTILLA_SERVER_NETWORK_PEER_SEND_QUEUE_H_

#include <cstddef>
#include <deque>
#include <string>

#include "base/clock.h"
#include "server/network/peer/send_window.h"

namespace flotilla::internal::v1 {
class StreamRequest;
}  // namespace flotilla::internal::v1

namespace flotilla::server {

class SendQueue {
 public:
  // The size limit of a request. Only a single larger message may exceed it.
  static constexpr size_t kRequestBytes = 4 << 20;
  // Smaller pieces of a message are not worth a request.
  static constexpr size_t kPieceBytes = 32 << 10;

  // With `takes_any_size`, every message fits while the queue is at most half full.
  explicit SendQueue(size_t max_bytes, bool takes_any_size = false)
      : max_bytes_(max_bytes), most_counted_(takes_any_size ? max_bytes / 2 : SIZE_MAX) {}

  // False when it does not fit.
  bool Push(std::string message);
  // Sets whether the peer answers questions. If it does, the queue asks at once to measure the
  // round trip. Otherwise the window is unknown and the queue sends everything.
  void SetAnswers(bool answers) { answers_ = wants_answer_ = answers; }
  // Makes the next request carry a question, unless one is already open.
  void WantAnswer() { wants_answer_ = answers_ && !window_.asking(); }
  void OnAnswer(uint64_t received, MonoTime now) { window_.OnAnswer(received, now); }
  // The number of the question that is not answered yet, or waits to be sent; 0: none.
  uint64_t open_question() const;

  // The next request; false when there is nothing to send now.
  bool Fill(internal::v1::StreamRequest& request, MonoTime now);

 private:
  // Moves up to `room` bytes of one message into `request`. Returns false if it moved nothing.
  bool Take(size_t room, internal::v1::StreamRequest& request);

  const size_t max_bytes_;
  const size_t most_counted_;  // of a message, when it is admitted
  std::deque<std::string> messages_;
  size_t bytes_ = 0;  // the unsent bytes in messages_
  size_t sent_ = 0;   // the bytes of the first message that are already sent
  SendWindow window_;
  bool answers_ = false;
  bool wants_answer_ = false;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_SEND_QUEUE_H_
