#include "server/network/peer/send_queue.h"

#include <algorithm>
#include <utility>

#include "flotilla/internal/v1/peer.pb.h"

namespace flotilla::server {

bool SendQueue::Push(std::string message) {
  if (bytes_ + std::min(message.size(), most_counted_) > max_bytes_) return false;
  bytes_ += message.size();
  messages_.push_back(std::move(message));
  return true;
}

uint64_t SendQueue::open_question() const {
  if (window_.asking()) return window_.question();
  // An unsent question counts as open, because a dead connection may block every write.
  return wants_answer_ ? window_.question() + 1 : 0;
}

bool SendQueue::Fill(internal::v1::StreamRequest& request, MonoTime now) {
  request.Clear();
  const size_t before = bytes_;
  const size_t room = answers_ ? std::min(kRequestBytes, window_.room()) : kRequestBytes;
  while (before - bytes_ < room && Take(room - (before - bytes_), request)) {
  }
  if (!answers_) return bytes_ < before;
  if (bytes_ < before) window_.OnSent(before - bytes_, now);
  if (!messages_.empty()) window_.OnBlocked();
  const bool asks = !window_.asking() && (wants_answer_ || window_.WantsAnswer());
  if (asks) {
    wants_answer_ = false;
    window_.OnAsked(now);
    request.set_asks(true);
  }
  return asks || request.messages_size() > 0;
}

bool SendQueue::Take(size_t room, internal::v1::StreamRequest& request) {
  if (messages_.empty()) return false;
  std::string& message = messages_.front();
  const size_t rest = message.size() - sent_;
  if (rest <= room || !answers_) {
    bytes_ -= rest;
    request.add_messages(sent_ == 0 ? std::move(message) : message.substr(sent_));
    messages_.pop_front();
    sent_ = 0;
    return true;
  }
  if (room < kPieceBytes) return false;
  request.add_messages(message.substr(sent_, room));
  request.set_unfinished(true);
  sent_ += room;
  bytes_ -= room;
  return false;
}

}  // namespace flotilla::server
