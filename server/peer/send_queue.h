// Messages on their way to a peer's stream: what is put into one request, within the stream's
// window. A message that is larger than the window goes in pieces, so that the peer's answers show
// that it is on its way.
#ifndef FLOTILLA_SERVER_PEER_SEND_QUEUE_H_
#define FLOTILLA_SERVER_PEER_SEND_QUEUE_H_

#include <cstddef>
#include <deque>
#include <string>

#include "base/clock.h"
#include "server/peer/send_window.h"

namespace flotilla::internal::v1 {
class StreamRequest;
}  // namespace flotilla::internal::v1

namespace flotilla::server {

class SendQueue {
 public:
  // A request holds no more, but for a single message that is larger.
  static constexpr size_t kRequestBytes = 4 << 20;
  // Smaller pieces of a message are not worth a request.
  static constexpr size_t kPieceBytes = 32 << 10;

  explicit SendQueue(size_t max_bytes) : max_bytes_(max_bytes) {}

  // False when it does not fit.
  bool Push(std::string message);
  // Whether the peer answers questions; the first one is asked at once, to learn how long the line
  // is. Of a peer that does not, the window is not known: all is sent.
  void SetAnswers(bool answers) { answers_ = wants_answer_ = answers; }
  // The next request asks, whatever else it holds; unless a question is open.
  void WantAnswer() { wants_answer_ = answers_ && !window_.asking(); }
  void OnAnswer(uint64_t received, MonoTime now) { window_.OnAnswer(received, now); }
  // The number of the question that is not answered yet, or waits to be sent; 0: none.
  uint64_t open_question() const;

  // The next request; false when there is nothing to send now.
  bool Fill(internal::v1::StreamRequest& request, MonoTime now);

 private:
  // Moves as much as there is room for, up to one message. False when that is nothing.
  bool Take(size_t room, internal::v1::StreamRequest& request);

  const size_t max_bytes_;
  std::deque<std::string> messages_;
  size_t bytes_ = 0;  // of messages_, but for what of the first one has been sent
  size_t sent_ = 0;   // of the first one
  SendWindow window_;
  bool answers_ = false;
  bool wants_answer_ = false;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PEER_SEND_QUEUE_H_
