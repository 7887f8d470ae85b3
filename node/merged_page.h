// One page of a scan, made of the pages of some of this node's shards.
#ifndef FLOTILLA_NODE_MERGED_PAGE_H_
#define FLOTILLA_NODE_MERGED_PAGE_H_

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kv/read.h"

namespace flotilla::node {

class MergedPage {
 public:
  struct Unfinished {
    ShardId shard;
    sharding::SlotRange slots;
    std::string resume_key;
  };

  // What to ask at first of a shard with so many slots: rarely too little, if keys are spread
  // evenly.
  static kv::ScanPage PartFor(const kv::ScanPage& whole, size_t slots);

  // `whole` outlives this.
  explicit MergedPage(const kv::ScanPage& whole) : whole_(whole) {}

  // Takes the rows, and returns their size. The slots must be new.
  size_t Add(ShardId shard, const sharding::SlotRange& slots,
             std::span<std::optional<kv::Row>> rows, std::optional<std::string> resume_key);
  // If one shard ends the page much too early, removes its part and returns that shard.
  std::optional<ShardId> RemoveShortPart();
  bool empty() const { return merged_.covered_slots.empty(); }
  kv::ReadResult Finish() &&;

 private:
  bool ComesBefore(const std::string& a, const std::string& b) const {
    return whole_.reverse ? b < a : a < b;
  }
  bool IsWithin(const Unfinished& end, const std::string& key) const {
    return (key < end.resume_key) != whole_.reverse;
  }
  std::vector<Unfinished>::iterator EarliestEnd();

  const kv::ScanPage& whole_;
  kv::ReadResult merged_;
  std::vector<Unfinished> unfinished_;
  size_t slots_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_MERGED_PAGE_H_
