#include "node/peer/peer_clocks.h"

#include <algorithm>
#include <chrono>

#include "base/limit.h"
#include "raft/quorum.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kBetweenClockQuestions, 500ms, 100ms);
// Nodes stop seconds apart. The first one must still outvote a wrong clock among the last ones.
constexpr Duration kClockReadingLife = std::chrono::seconds(10);
// Clocks that are this close agree.
constexpr uint64_t kClockAgreementMs = 1000;
// Nodes also come back seconds apart. A majority whose clocks differ waits this long for more.
constexpr Duration kWaitForMoreClocks = std::chrono::seconds(5);

uint64_t WholeMillis(Duration time) { return time / std::chrono::milliseconds(1); }

NodeId NodeOfVoter(const raft::Configuration& configuration, ReplicaId replica) {
  for (const auto* half : {&configuration.voters, &configuration.voters_outgoing}) {
    for (const raft::Member& member : *half) {
      if (member.replica == replica) return member.node;
    }
  }
  return {};
}

}  // namespace

std::optional<ClockQuestion> PeerClocks::Ask(NodeId peer, MonoTime now) {
  MonoTime& ask_at = peers_[peer].ask_at;
  // A leader may be waiting for the first reading.
  if (now < ask_at && Find(peer, now) != nullptr) return std::nullopt;
  ask_at = now + kBetweenClockQuestions;
  return ClockQuestion{.process = process_, .asked = now};
}

void PeerClocks::OnConnected(NodeId peer) { peers_[peer].ask_at = MonoTime::min(); }

void PeerClocks::OnAnswer(NodeId peer, const ClockAnswer& answer, MonoTime now) {
  const MonoTime asked = answer.question.asked;
  if (answer.question.process != process_ || asked > now) return;
  const Reading* const last = Find(peer, now);
  if (last != nullptr && asked <= last->asked) return;
  // A slow answer may have waited somewhere, so it takes many to prove a longer distance.
  Duration& round_trip = peers_[peer].round_trip;
  round_trip =
      peers_[peer].reading.has_value() ? std::min(now - asked, round_trip + 5ms) : now - asked;
  peers_[peer].reading = Reading{.unix_ms = answer.unix_ms,
                                 .asked = asked,
                                 .answered = now,
                                 .heard_since = last == nullptr ? now : last->heard_since};
}

Duration PeerClocks::LongestRoundTrip(const raft::Configuration& configuration) const {
  Duration longest{0};
  for (const raft::Member& voter : configuration.voters) {
    if (const auto peer = peers_.find(voter.node); peer != peers_.end())
      longest = std::max(longest, peer->second.round_trip);
  }
  return longest;
}

const PeerClocks::Reading* PeerClocks::Find(NodeId peer, MonoTime now) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return nullptr;
  const std::optional<Reading>& reading = found->second.reading;
  return reading.has_value() && reading->asked >= now - kClockReadingLife ? &*reading : nullptr;
}

// Every majority holds a right clock while the wrong ones are a minority. So the true time lies
// between the greatest time that a majority has reached and the least that a majority is short of.
PeerClocks::Verdict PeerClocks::Consult(const raft::Configuration& configuration, MonoTime now,
                                        WallTime own) const {
  const Reading of_self{.unix_ms = kv::UnixMillis(own),
                        .asked = now,
                        .answered = now,
                        .heard_since = MonoTime::min()};
  const auto reading_of = [&](ReplicaId replica) {
    const NodeId node = NodeOfVoter(configuration, replica);
    return node == self_ ? &of_self : Find(node, now);
  };
  const auto earliest_of = [&](ReplicaId replica) -> uint64_t {
    const Reading* const reading = reading_of(replica);
    return reading == nullptr ? 0 : reading->unix_ms + WholeMillis(now - reading->answered);
  };
  // The complement turns the order around. Both terms of the sum were rounded down.
  const auto complement_of_latest = [&](ReplicaId replica) -> uint64_t {
    const Reading* const reading = reading_of(replica);
    return reading == nullptr ? 0 : ~(reading->unix_ms + WholeMillis(now - reading->asked) + 2);
  };
  const auto has_waited = [&](ReplicaId replica) {
    const Reading* const reading = reading_of(replica);
    return reading != nullptr && reading->heard_since <= now - kWaitForMoreClocks;
  };
  const uint64_t complement = raft::QuorumValue(configuration, complement_of_latest);
  if (complement == 0) return {};
  const kv::MajorityTime time{.earliest_ms = raft::QuorumValue(configuration, earliest_of),
                              .latest_ms = ~complement};
  const bool agree = time.latest_ms <= time.earliest_ms + kClockAgreementMs;
  return {
      .time = time, .agree = agree, .is_final = agree || raft::IsQuorum(configuration, has_waited)};
}

}  // namespace flotilla::node
