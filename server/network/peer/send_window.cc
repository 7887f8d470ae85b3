#include "server/network/peer/send_window.h"

#include <algorithm>

namespace flotilla::server {
namespace {

// A stream with this little in flight causes no delay and counts as idle.
constexpr uint64_t kIdle = 32 << 10;

}  // namespace

size_t SendWindow::room() const {
  const uint64_t under_way = sent_ - received_;
  return under_way >= size_ ? 0 : size_ - static_cast<size_t>(under_way);
}

void SendWindow::OnSent(size_t bytes, MonoTime now) {
  if (sent_ == received_) {
    busy_since_ = now;
    received_by_then_ = received_;
    blocked_ = false;
  }
  sent_ += bytes;
}

// Asking every half window brings an answer before the window fills, and is rare on a fast network.
bool SendWindow::WantsAnswer() const {
  return !asking_ && (room() == 0 || sent_ - sent_at_question_ >= size_ / 2);
}

void SendWindow::OnAsked(MonoTime now) {
  asking_ = true;
  ++question_;
  sent_at_question_ = sent_;
  was_idle_ = sent_ - received_ <= kIdle;
  asked_at_ = now;
}

void SendWindow::OnAnswer(uint64_t received, MonoTime now) {
  asking_ = false;
  received_ = std::clamp(received, received_, sent_);
  if (was_idle_) {
    const Duration time = now - asked_at_;
    round_trip_ = round_trip_ == Duration::zero() ? time : std::min(round_trip_, time);
  }
  const Duration time = now - busy_since_;
  // The rate reflects the network's capacity only if the stream had to wait.
  if (blocked_ && time > Duration::zero()) {
    const double rate =
        static_cast<double>(received_ - received_by_then_) / static_cast<double>(time.count());
    // One round trip covers the data in flight, the other the data that has arrived since the
    // peer's last answer.
    const double bytes = rate * static_cast<double>((2 * round_trip_ + kQueue).count());
    size_ = static_cast<size_t>(
        std::clamp(bytes, static_cast<double>(kLeast), static_cast<double>(kMost)));
  }
  busy_since_ = now;
  received_by_then_ = received_;
  blocked_ = false;
}

}  // namespace flotilla::server
