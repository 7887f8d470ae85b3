#include "tests/simulation/cluster/refused_sends.h"

#include <chrono>
#include <utility>
#include <variant>

#include "node/api/peer_transport.h"
#include "node/peer/envelope.h"
#include "tests/simulation/machine/sim_machine.h"

namespace flotilla::simulation {

RefusedSends::RefusedSends(World world)
    : world_(std::move(world)), random_(world_.world.Stream("refused sends")) {
  world_.network.SetSendGate(std::bind_front(&RefusedSends::Accepts, this));
}

std::optional<NodeIndex> RefusedSends::FillQueues(Random& random, Duration mean) {
  constexpr uint64_t kAllChannels = (uint64_t{1} << node::kPeerChannelCount) - 1;
  const auto machine = static_cast<NodeIndex>(random.Below(world_.machines));
  FullQueues full;
  if (random.Chance(1, 3)) full.peer = static_cast<NodeIndex>(random.Below(world_.machines));
  full.channels = random.Chance(1, 2) ? kAllChannels : random.Between(1, kAllChannels);
  // A queue that drains slowly takes some sends and refuses others.
  full.percent = random.Chance(1, 2) ? 100 : random.Between(10, 70);
  full.until = world_.world.now() + random.Exponential(mean);
  if (!world_.faults.Begin("refuse sends of " + std::to_string(machine))) return std::nullopt;
  full_[machine] = full;
  return machine;
}

std::optional<MonoTime> RefusedSends::LastRefusalOf(const std::string& request_id) const {
  const auto found = refused_writes_.find(request_id);
  return found == refused_writes_.end() ? std::nullopt : std::optional(found->second);
}

void RefusedSends::WhenSent(NodeIndex machine, std::string text, std::function<void()> task) {
  awaited_[machine] = {.text = std::move(text), .task = std::move(task)};
}

bool RefusedSends::Accepts(NodeIndex from, NodeIndex to, Channel channel,
                           std::string_view envelope) {
  if (world_.faults.stopped()) return true;
  // The author of an envelope never learns what a relay does with it.
  const auto relayed = node::RelayHeaderOf(envelope);
  if (relayed.has_value() && relayed->from != NodeOf(from)) return !IsFull(from, to, channel);
  if (channel == static_cast<Channel>(node::PeerChannel::kAppend)) CheckRepeats(envelope);
  if (IsFull(from, to, channel)) {
    NoteRefusal(from, envelope);
    return false;
  }
  const auto awaited = awaited_.find(from);
  if (awaited != awaited_.end() && envelope.find(awaited->second.text) != std::string_view::npos) {
    world_.world.AtEndOfEvent(std::move(awaited->second.task));
    awaited_.erase(awaited);
  }
  return true;
}

bool RefusedSends::IsFull(NodeIndex from, NodeIndex to, Channel channel) {
  const auto found = full_.find(from);
  if (found == full_.end()) return false;
  const FullQueues& full = found->second;
  return world_.world.now() < full.until && full.peer.value_or(to) == to &&
         (full.channels >> channel & 1) != 0 && random_.Below(100) < full.percent;
}

// The history seldom shows such a repeat, because it mostly goes to a node that is about to end.
void RefusedSends::CheckRepeats(std::string_view envelope) {
  if (envelope.find(kSentOnce) != std::string_view::npos) {
    watched_until_ = world_.world.now() + std::chrono::milliseconds(300);
  }
  if (world_.world.now() >= watched_until_) return;
  const auto check = [this](const node::PeerItem& item) {
    if (const auto* write = std::get_if<node::ForwardedWrite>(&item)) {
      const std::string id(View(write->request.context.request_id));
      if (id.starts_with(kSentOnce)) forwarded_[write->id] = id;
      if (unknown_.contains(id))
        world_.record.Fail("a write of unknown outcome is forwarded again");
    } else if (const auto* answer = std::get_if<node::WriteAnswer>(&item)) {
      const auto asked = forwarded_.extract(answer->id);
      const node::Error& error = answer->reply.error;
      if (asked.empty() || error.ok() || error.outcome != node::Outcome::kUnknown) return;
      world_.record.Mark("check.unknown_outcome_forwarded");
      unknown_.insert(asked.mapped());
    }
  };
  (void)node::ReadEnvelope(envelope, MonoTime(), check);
}

void RefusedSends::NoteRefusal(NodeIndex from, std::string_view envelope) {
  const auto note = [this, from](const node::PeerItem& item) {
    if (const auto* write = std::get_if<node::ForwardedWrite>(&item)) {
      world_.record.Mark("refused.forwarded_write");
      refused_writes_[std::string(View(write->request.context.request_id))] = world_.now(from);
    }
    if (std::holds_alternative<node::ForwardedRead>(item)) {
      world_.record.Mark("refused.forwarded_read");
    }
    if (std::holds_alternative<node::WriteAnswer>(item)) world_.record.Mark("refused.write_answer");
    if (std::holds_alternative<node::SnapshotData>(item)) world_.record.Mark("refused.snapshot");
    if (std::holds_alternative<node::MetadataReport>(item)) world_.record.Mark("refused.report");
  };
  // The oracle has judged whether the envelope can be read.
  (void)node::ReadEnvelope(envelope, MonoTime(), note);
}

}  // namespace flotilla::simulation
