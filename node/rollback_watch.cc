#include "node/rollback_watch.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"

namespace flotilla::node {

namespace {

// Older spans matter only if a node restarts this often before it meets a witness.
FLOTILLA_LIMIT(size_t, kSpansKept, 16, 4);
FLOTILLA_LIMIT(size_t, kLostProcessesKept, 16, 4);

// Whether another process wrote batches where the reporting directory has none, or has its own.
bool Contradicts(const LogSpan& seen, const ProgressReport& report) {
  if (report.spans.empty() || seen.process == report.spans.back().process) return false;
  if (seen.last > report.spans.back().after) return true;
  return std::ranges::any_of(report.spans, [&](const LogSpan& own) {
    return own.process != seen.process &&
           std::max(own.after, seen.after) < std::min(own.last, seen.last);
  });
}

template <typename T>
void AppendWithin(size_t most, const T& element, std::vector<T>& elements) {
  elements.push_back(element);
  if (elements.size() > most) elements.erase(elements.begin());
}

}  // namespace

void RollbackWatch::Begin(Lsn durable) {
  if (std::exchange(has_begun_, true)) return;
  // A span without batches proves nothing, and one beyond the log's end is not of this log.
  std::erase_if(memory_.own.spans, [&](const LogSpan& span) {
    return span.last == span.after || span.last > durable;
  });
  BeginSpan(durable);
}

void RollbackWatch::BeginSpan(Lsn after) {
  const LogSpan span{.process = random_.Next() | 1, .after = after, .last = after};
  AppendWithin(kSpansKept, span, memory_.own.spans);
}

// The newest batch is left out. Recovery cuts it off if it is damaged, and it is mostly a marker,
// whose loss costs nothing.
void RollbackWatch::OnDurable(Lsn durable) {
  if (!has_begun_ || durable <= memory_.own.spans.back().last.next()) return;
  memory_.own.spans.back().last = durable.prev();
  if (!memory_.peers.empty()) file_.SaveSoon();
}

// A peer drops its evidence once a report admits the loss, so the admission must be durable.
ProgressReport RollbackWatch::Report() const {
  if (!has_begun_) return {};
  return {.spans = memory_.own.spans, .lost = file_.durably_lost()};
}

bool RollbackWatch::OnWitness(const Hello& peer, const NodeAddress& self) {
  if (!has_begun_) return false;
  bool must_abstain = false;
  for (const KnownPeer& known : peer.witnessed) {
    if (known.address.node != self.node) {
      OnHearsay(known);
    } else if (known.address.incarnation == self.incarnation) {
      must_abstain = OnOwnSpan(peer.self.node, known.seen);
    }
  }
  return must_abstain;
}

bool RollbackWatch::OnOwnSpan(NodeId witness, const LogSpan& seen) {
  if (std::ranges::count(memory_.own.lost, seen.process) > 0) return false;
  const LogSpan current = memory_.own.spans.back();
  // A snapshot of a machine may include its memory, and so this very process.
  const bool is_resumed = seen.process == current.process && seen.last > current.last;
  if (!is_resumed && !Contradicts(seen, memory_.own)) return false;
  if (is_resumed) BeginSpan(current.last);
  was_resumed_ = is_resumed;
  AppendWithin(kLostProcessesKept, seen.process, memory_.own.lost);
  const bool must_abstain = !file_.accepts_rollback() || is_resumed;
  if (must_abstain) {
    memory_.went_back = true;
    memory_.caught_up.clear();
    logger_.Error("node_went_back_in_time",
                  {{"peer", witness},
                   {"why",
                    "the data directory lacks writes that this peer has seen, so each replica "
                    "votes again only after it has caught up with a leader"},
                   {"try",
                    "start all other nodes; if shards still have no leader, see \"A node went back "
                    "in time\" in docs/disk-failures.md"}});
  }
  file_.SaveNow();
  return must_abstain;
}

// A node that was away learns how far its peers got meanwhile, and can warn them in turn.
void RollbackWatch::OnHearsay(const KnownPeer& other) {
  const NodeId node = other.address.node;
  const auto known = memory_.peers.find(node);
  if (file_.accepts_rollback() || reporters_.contains(node) || known == memory_.peers.end() ||
      known->second != other.address) {
    return;
  }
  const auto seen = memory_.seen.find(node);
  if (seen != memory_.seen.end() && seen->second.last >= other.seen.last) return;
  memory_.seen[node] = other.seen;
  file_.SaveSoon();
}

void RollbackWatch::OnCaughtUp(ShardId shard) {
  if (!MustAbstain(shard)) return;
  memory_.caught_up.insert(shard);
  file_.SaveNow();
}

void RollbackWatch::OnAllCaughtUp() {
  memory_.went_back = false;
  memory_.caught_up.clear();
  logger_.Info("node_caught_up");
  file_.SaveNow();
}

std::vector<KnownPeer> RollbackWatch::Witnessed() const {
  std::vector<KnownPeer> witnessed;
  if (!has_begun_) return witnessed;
  for (const auto& [node, span] : memory_.seen) {
    const auto peer = memory_.peers.find(node);
    if (peer != memory_.peers.end()) witnessed.push_back({peer->second, span});
  }
  return witnessed;
}

bool RollbackWatch::OnReport(NodeId peer, const ProgressReport& report) {
  if (!has_begun_ || report.spans.empty() || !memory_.peers.contains(peer)) return true;
  if (IsOutdated(peer, report) && !Admits(peer, report)) return false;
  reporters_.insert(peer);
  const LogSpan& now = report.spans.back();
  LogSpan& seen = memory_.seen[peer];
  // Hellos and reports take different connections, and overtake each other.
  if (seen.process == now.process && seen.last >= now.last) return true;
  seen = now;
  file_.SaveSoon();
  return true;
}

bool RollbackWatch::IsOutdated(NodeId peer, const ProgressReport& report) const {
  const auto seen = memory_.seen.find(peer);
  return seen != memory_.seen.end() && Contradicts(seen->second, report);
}

bool RollbackWatch::Admits(NodeId peer, const ProgressReport& report) const {
  const auto seen = memory_.seen.find(peer);
  return seen != memory_.seen.end() && std::ranges::count(report.lost, seen->second.process) > 0;
}

}  // namespace flotilla::node
