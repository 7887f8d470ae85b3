#include "server/core/gateway/range_deletion.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/check.h"
#include "kv/command.h"
#include "node/api/errors.h"
#include "server/core/gateway/slot_fan_out.h"
#include "sharding/slot_cover.h"

namespace flotilla::server {
namespace {

// Lives in a shared_ptr, which the requests under way share.
class RangeDeletion final : public std::enable_shared_from_this<RangeDeletion>, private SlotFanOut {
 public:
  RangeDeletion(node::Node& node, node::WriteRequest request, kv::Command command,
                node::WriteDone done)
      : node_(node),
        request_(std::move(request)),
        command_(std::move(command)),
        done_(std::move(done)),
        cover_(sharding::SlotCover::WithoutKeys(range().from, range().to)) {}

  void Start() {
    for (const auto& [descriptor, route] : node_.ShardMap()) LearnShard(descriptor.slot_range);
    Run();
  }

 private:
  kv::DeleteRange& range() { return std::get<kv::DeleteRange>(command_.operation); }

  // An error ends the page only after its round, because the outcome depends on every answer.
  std::vector<sharding::SlotRange> MissingSlots() override {
    return error_.ok() ? cover_.Missing() : std::vector<sharding::SlotRange>();
  }

  void Send(std::vector<sharding::SlotRange> slot_ranges) override {
    kv::Command part = command_;
    auto& page = std::get<kv::DeleteRange>(part.operation);
    const uint64_t keys_left = page.limit - std::min<uint64_t>(page.limit, total_.deleted);
    page.limit = static_cast<uint32_t>(std::max<uint64_t>(1, keys_left / slot_ranges.size()));
    page.shard_version = 0;
    for (const sharding::SlotRange& slot_range : slot_ranges) {
      page.slot = slot_range.first;
      node_.Write({.context = request_.context, .command = MakeBytes(kv::EncodeCommand(part))},
                  [self = shared_from_this()](node::WriteReply reply) {
                    self->Take(std::move(reply));
                    self->OnAnswered();
                  });
    }
  }

  void Take(node::WriteReply reply) {
    const kv::CommandResult& page = reply.result;
    if (reply.error.ok() && page.code != kv::ResultCode::kOk) {
      reply.error = node::InvalidRequest(absl::InvalidArgumentError(
          "the range exceeds the cluster's limits; flotilla cluster settings shows them"));
    }
    if (!reply.error.ok()) {
      may_have_deleted_ |= reply.error.outcome != node::Outcome::kNotApplied;
      if (error_.ok()) error_ = std::move(reply.error);
      return;
    }
    FLOTILLA_CHECK(page.slot_range.has_value());
    cover_.Add(*page.slot_range);
    milestones_ = reply.milestones;
    total_.deleted += page.deleted;
    may_have_deleted_ |= page.deleted > 0;
    if (!page.next_key.empty() && (total_.next_key.empty() || page.next_key < total_.next_key)) {
      total_.next_key = page.next_key;
    }
  }

  void OnDone(const node::Error& /*error*/) override {
    if (error_.ok()) return done_({.result = std::move(total_), .milestones = milestones_});
    // Below cluster version 3 the node can still serve the request if it has only one shard.
    if (error_.code == absl::StatusCode::kUnimplemented && !may_have_deleted_) {
      return node_.Write(std::move(request_), std::move(done_));
    }
    error_.outcome = may_have_deleted_ ? node::Outcome::kUnknown : node::Outcome::kNotApplied;
    done_({.error = std::move(error_)});
  }

  node::Node& node_;
  node::WriteRequest request_;
  kv::Command command_;
  node::WriteDone done_;
  sharding::SlotCover cover_;
  kv::CommandResult total_{.slot_range = sharding::SlotRange()};
  node::Milestones milestones_;  // of the last answer
  node::Error error_;            // the first
  bool may_have_deleted_ = false;
};

// A request whose fields were left unset by mistake must not empty the cluster.
bool MayGoToAllShards(const kv::Command& command) {
  const auto& range = std::get<kv::DeleteRange>(command.operation);
  return !command.identity.session.has_value() && !(range.from.empty() && range.to.empty());
}

}  // namespace

void DeleteRangePage(node::Node& node, node::WriteRequest request, node::WriteDone done) {
  if (!request.target.shard.is_none()) return node.Write(std::move(request), std::move(done));
  absl::StatusOr<kv::Command> command = kv::DecodeCommand(View(request.command));
  if (!command.ok() || !MayGoToAllShards(*command)) {
    return node.Write(std::move(request), std::move(done));
  }
  std::make_shared<RangeDeletion>(node, std::move(request), *std::move(command), std::move(done))
      ->Start();
}

}  // namespace flotilla::server
