// A bounded FIFO queue of log lines. If the reader is slow or gone, the queue drops the oldest
// lines and reports their number with the next piece.
#ifndef FLOTILLA_SERVER_PROCESS_LOGGING_LOG_QUEUE_H_
#define FLOTILLA_SERVER_PROCESS_LOGGING_LOG_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

namespace flotilla::server {

// For one thread at a time.
class LogQueue {
 public:
  // Whole lines, one after the other.
  struct Piece {
    uint64_t lost = 0;  // lines that were pushed out before these
    uint64_t lines = 0;
    std::string text;
  };

  explicit LogQueue(size_t max_bytes) : max_bytes_(max_bytes) {}

  // Pushes out the oldest lines where there is no room; returns how many.
  uint64_t Add(std::string line) {
    bytes_ += CostOf(line);
    lines_.push_back(std::move(line));
    uint64_t lost = 0;
    for (; bytes_ > max_bytes_; ++lost) PopFront();
    lost_ += lost;
    return lost;
  }

  bool empty() const { return lines_.empty() && lost_ == 0; }

  // Takes the oldest lines that fit in `max_bytes`. A longer line is returned alone.
  Piece Take(size_t max_bytes) {
    Piece piece{.lost = std::exchange(lost_, 0), .lines = 0, .text = {}};
    while (!lines_.empty()) {
      if (piece.lines > 0 && piece.text.size() + lines_.front().size() > max_bytes) break;
      piece.text += lines_.front();
      ++piece.lines;
      PopFront();
    }
    return piece;
  }

 private:
  // The cost includes the memory overhead of a line, which matters for short ones.
  static size_t CostOf(const std::string& line) { return line.size() + 64; }

  void PopFront() {
    bytes_ -= CostOf(lines_.front());
    lines_.pop_front();
  }

  const size_t max_bytes_;
  std::deque<std::string> lines_;
  size_t bytes_ = 0;
  uint64_t lost_ = 0;  // since the last Take
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_LOGGING_LOG_QUEUE_H_
