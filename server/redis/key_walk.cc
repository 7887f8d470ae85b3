#include "server/redis/key_walk.h"

#include <algorithm>
#include <utility>

namespace flotilla::server::redis {

ScanPosition KeyWalk::Everything(const Client& client) {
  if (!client.redirect) return ScanPosition(1);
  const Topology& topology = client.service.topology;
  ScanPosition position;
  for (const SlotRange& range : topology.ranges()) {
    if (range.master == topology.self().node) position.push_back({.slots = range.arc});
  }
  return position;
}

void KeyWalk::Begin(ScanPosition position, const std::string& pattern) {
  position_ = std::move(position);
  page_.from = pattern.substr(0, std::min(pattern.find_first_of("*?[\\\xff"),
                                          client_.service.options.limits.max_key_bytes));
  page_.to = page_.from;
  if (!page_.to.empty()) page_.to.back() = static_cast<char>(page_.to.back() + 1);
  Continue();
}

void KeyWalk::Continue() {
  if (position_.empty()) return Finish(Result());
  kv::ScanPage page = page_;
  page.slots = position_.back().slots;
  page.from = std::max(page.from, position_.back().from);
  if (!page.to.empty()) page.from = std::min(page.from, page.to);
  client_.service.shards->Read(caller(), {.operation = std::move(page)},
                               node::ReadLevel::kLinearizable,
                               [self = shared_from_this()](node::ReadReply reply) {
                                 if (!reply.error.ok())
                                   return self->Finish(self->Failure(reply.error));
                                 self->Advance(reply.result);
                                 self->OnPage(std::move(reply.result));
                               });
}

// A page covers only the slots of the shard that has answered. The others stay where they were.
void KeyWalk::Advance(const kv::ReadResult& page) {
  Stretch read = position_.back();
  if (page.arc->last < read.slots.last) {
    position_.back().slots.first.value = page.arc->last.value + 1;
    read.slots.last = page.arc->last;
  } else {
    position_.pop_back();
  }
  if (page.resume_key.has_value()) position_.push_back({read.slots, *page.resume_key});
}

}  // namespace flotilla::server::redis
