// Bytes that wait their turn: a long pipeline, or its replies. They are kept in chunks, so that a
// long queue is never copied and gives its memory back as it drains.
#ifndef FLOTILLA_SERVER_CORE_REDIS_BYTE_QUEUE_H_
#define FLOTILLA_SERVER_CORE_REDIS_BYTE_QUEUE_H_

#include <algorithm>
#include <cstddef>
#include <list>
#include <string>
#include <string_view>

#include "base/limit.h"

namespace flotilla::server::redis {

class ByteQueue {
 public:
  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  // Leaves out the small chunk that an empty queue keeps for the next bytes.
  size_t memory() const {
    return empty() ? 0 : (chunks_.size() - 1) * kChunkBytes + chunks_.back().capacity();
  }
  // The first bytes, up to the end of their chunk.
  std::string_view front() const {
    return empty() ? std::string_view() : std::string_view(chunks_.front()).substr(consumed_);
  }

  void Append(std::string_view bytes) {
    size_ += bytes.size();
    while (!bytes.empty()) {
      if (chunks_.empty() || chunks_.back().size() == kChunkBytes) chunks_.emplace_back();
      std::string& chunk = chunks_.back();
      const size_t taken = std::min(bytes.size(), kChunkBytes - chunk.size());
      if (chunk.size() + taken > kChunkBytes / 4) chunk.reserve(kChunkBytes);
      chunk += bytes.substr(0, taken);
      bytes.remove_prefix(taken);
    }
  }

  // Removes at most what front() shows.
  void Consume(size_t bytes) {
    size_ -= bytes;
    consumed_ += bytes;
    if (bytes == 0 || consumed_ < chunks_.front().size()) return;
    consumed_ = 0;
    if (empty() && chunks_.front().capacity() <= kSmallChunkBytes) return chunks_.front().clear();
    chunks_.pop_front();
  }

  void Clear() { *this = ByteQueue(); }

 private:
  FLOTILLA_LIMIT(size_t, kChunkBytes, 64 << 10, 8);
  FLOTILLA_LIMIT(size_t, kSmallChunkBytes, 16 << 10, 1);

  std::list<std::string> chunks_;  // all but the last are full
  size_t consumed_ = 0;            // of the first chunk
  size_t size_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_BYTE_QUEUE_H_
