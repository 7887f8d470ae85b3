// What a node hears from its peers: handshakes, connections and messages.
#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/node_impl.h"
#include "node/peer/address_codec.h"
#include "node/txn/step_times.h"
#include "raft/quorum.h"

namespace flotilla::node {

namespace {

// The peers in a node's groups are the witnesses that matter, and reports to them share envelopes
// with heartbeats. The others need the reports only to refuse outdated copies.
FLOTILLA_LIMIT(Duration, kBetweenProgressReports, 200ms, 50ms);
FLOTILLA_LIMIT(Duration, kBetweenProgressReportsToOthers, 2s, 500ms);
// For how long a message shows that another replica could help to replace an avoided leader, and
// how often a replica that has had none makes itself known.
FLOTILLA_LIMIT(Duration, kSoundMemberCountsFor, 4s, 3s);
FLOTILLA_LIMIT(Duration, kBetweenPreVotesAgainstLeader, 500ms, 100ms);

bool ClaimsLeadership(const raft::Message& message) {
  return std::holds_alternative<raft::VoteRequest>(message.body) ||
         std::holds_alternative<raft::Heartbeat>(message.body) ||
         std::holds_alternative<raft::AppendRequest>(message.body);
}

bool IsAboutVotes(const raft::Message& message) {
  return std::holds_alternative<raft::VoteRequest>(message.body) ||
         std::holds_alternative<raft::VoteResponse>(message.body);
}

void DeliverSnapshotItem(ReplicaTable& replicas, PeerItem& item) {
  if (auto* offer = std::get_if<SnapshotOffer>(&item)) {
    if (Replica* replica = replicas.Find(offer->group)) replica->installer().OnOffer(*offer);
  } else if (auto* data = std::get_if<SnapshotData>(&item)) {
    const ShardId group = data->group;
    if (Replica* replica = replicas.Find(group)) replica->installer().OnData(std::move(*data));
  } else if (auto* answer = std::get_if<SnapshotAnswer>(&item)) {
    if (Replica* replica = replicas.Find(answer->group)) replica->OnSnapshotAnswer(*answer);
  }
}

void DeliverRepairItem(ReplicaTable& replicas, NodeId from, PeerItem& item) {
  const auto repair_of = [&](const auto& sent) {
    Replica* const replica = sent.from.node == from ? replicas.Find(sent.group) : nullptr;
    return replica == nullptr ? nullptr : &replica->repair();
  };
  if (const auto* copy = std::get_if<CopyRequest>(&item)) {
    if (auto* repair = repair_of(*copy)) repair->OnCopyRequest(*copy);
  } else if (const auto* request = std::get_if<EntryRequest>(&item)) {
    if (auto* repair = repair_of(*request)) repair->OnEntryRequest(*request);
  } else if (auto* answer = std::get_if<EntryAnswer>(&item)) {
    if (auto* repair = repair_of(*answer)) repair->OnEntryAnswer(std::move(*answer));
  }
}

}  // namespace

void NodeImpl::OnJoined() {
  if (state_.phase == NodePhase::kStopping || state_.phase == NodePhase::kFailed) return;
  state_.phase = NodePhase::kServing;
  for (const auto& [node, address] : peers_->addresses()) {
    env_.transport.SetPeer(node, address.peer_address);
  }
  replicas_->FoundMissing();
}

void NodeImpl::OnJoinFailed(absl::Status status) { Fatal(std::move(status)); }

void NodeImpl::OnClusterVersion(uint32_t version) {
  FLOTILLA_CHECK_GE(version, state_.cluster_version);
  state_.cluster_version = version;
  transport_.SetClusterVersion(version);
  outbox_.SetClusterVersion(version);
  if (version >= kv::kVersionWithIndexRecord) log_->BeginIndexRecords();
  if (version >= kv::kVersionWithRepairInPlace) log_->BeginRestatements();
  if (version >= kv::kVersionWithRememberedPeers) rollback_->Begin(log_->Status().durable_lsn);
  metrics_.cluster_version.Set(version);
}

void NodeImpl::OnWentBack() {
  for (const auto& [shard, replica] : replicas_->running()) {
    replica->Abstain(rollback_->was_resumed());
  }
}

void NodeImpl::OnWitnessesHeard() {
  for (auto& [from, vote] : std::exchange(held_votes_, {})) {
    replicas_->DeliverRaft(from, std::move(vote));
  }
}

void NodeImpl::ReportProgress() {
  if (state_.cluster_version < kv::kVersionWithRememberedPeers) return;
  rollback_->OnDurable(log_->Status().durable_lsn);
  const MonoTime now = env_.clock.Now();
  const auto send = [&](SentProgress& sent, Duration pause, bool to_shard_peers) {
    if (now < sent.next_at) return;
    ProgressReport report = rollback_->Report();
    if (report == sent.report) return;
    for (const auto& [peer, since] : peers_->connected()) {
      if (SharesShardWith(peer) == to_shard_peers) context_->Send(peer, report);
    }
    sent = {.report = std::move(report), .next_at = now + pause};
  };
  send(progress_to_shard_peers_, kBetweenProgressReports, true);
  send(progress_to_others_, kBetweenProgressReportsToOthers, false);
}

// The node may have got a replica in the time that it has lost. That one begins again empty, under
// its former id, and must abstain like the others.
bool NodeImpl::HasCaughtUp() const {
  const auto abstains = [this](const auto& each) { return rollback_->MustAbstain(each.first); };
  const auto is_awaited = [&](const auto& each) {
    return each.second.claim.configuration.On(options_.node) != nullptr && abstains(each);
  };
  const sharding::ShardMap& map = reporter_->map();
  return map.IsBootstrapped() && std::ranges::none_of(map.shards(), is_awaited) &&
         std::ranges::none_of(replicas_->running(), abstains) &&
         std::ranges::none_of(replicas_->failed(), abstains);
}

// These rows serve when PEERS is missing or old, as in a directory that release 0.4.0 has written.
void NodeImpl::SeekStoredPeers() {
  metadata_->ReadStoredNodes(lifetime_.Guard(
      [this](const sharding::NodeRecord& node) { join_->AddHint(node.peer_address); }));
}

void NodeImpl::OnPeerAddress(const NodeAddress& peer) {
  peers_->OnAddress(peer);
  broadcaster_.Expect(peer.node);
  if (join_->joined()) env_.transport.SetPeer(peer.node, peer.peer_address);
}

void NodeImpl::OnPeerRemoved(NodeId peer) {
  peers_->OnRemoved(peer);
  transport_.RemovePeer(peer);
}

bool NodeImpl::SharesShardWith(NodeId peer) const {
  return std::ranges::binary_search(shard_peers_, peer);
}

absl::StatusOr<std::string> NodeImpl::OnExchange(std::string_view bytes) {
  FLOTILLA_ASSIGN_OR_RETURN(const Hello hello, DecodeHello(bytes));
  FLOTILLA_ASSIGN_OR_RETURN(const Hello reply, join_->OnExchange(hello));
  return EncodeHello(reply);
}

absl::StatusOr<NodeId> NodeImpl::OnHandshake(std::string_view bytes) {
  FLOTILLA_ASSIGN_OR_RETURN(const Hello hello, DecodeHello(bytes));
  // The exchange records the peer's address, and fails when CheckPeer does.
  FLOTILLA_RETURN_IF_ERROR(join_->OnExchange(hello).status());
  if (!join_->joined() || hello.cluster != dir_->identity().cluster) {
    return absl::FailedPreconditionError("the two nodes are not of one cluster yet");
  }
  if (peers_->OnCalledBy(hello.self.node)) retries_.Wake();
  return hello.self.node;
}

std::string NodeImpl::LocalHello() { return EncodeHello(join_->LocalHello()); }

void NodeImpl::Host::OnReachable(NodeId peer, NodeId relay) {
  node_.peers_->OnConnected(peer, node_.env_.clock.Now());
  if (relay.is_none()) {
    node_.env_.logger.Info("peer_connected", {{"peer", peer}});
  } else {
    node_.env_.logger.Warning("peer_relayed", {{"peer", peer}, {"relay", relay}});
  }
  node_.state_.peer_clocks.OnConnected(peer);
  node_.AskForClock(peer);
  node_.broadcaster_.OnReachable(peer);
  for (const auto& [shard, replica] : node_.replicas_->running()) replica->OnPeerConnected(peer);
  node_.retries_.Wake();
}

void NodeImpl::AskForClock(NodeId peer) {
  if (state_.cluster_version < kv::kVersionWithMajorityTime) return;
  const std::optional<ClockQuestion> question = state_.peer_clocks.Ask(peer, env_.clock.Now());
  if (!question.has_value()) return;
  context_->Send(peer, *question);
  ReportDisk(peer);
}

void NodeImpl::ReportDisk(NodeId peer) {
  if (state_.cluster_version < kv::kVersionWithDiskReports) return;
  DiskReport report = state_.disk_health.Report();
  report.lacks_space = space_.is_low() && state_.cluster_version >= kv::kVersionWithSpaceReports;
  context_->Send(peer, report);
}

// Until the leaders know of a full disk, their writes use up its reserve.
void NodeImpl::ReportChangeOfSpace() {
  if (std::exchange(was_low_on_space_, space_.is_low()) == space_.is_low()) return;
  for (const NodeId peer : shard_peers_) {
    if (IsConnected(peer)) ReportDisk(peer);
  }
}

void NodeImpl::AnnounceIfLargeTxn(std::string_view command) {
  const Duration time = kv::ExtraTimeForTxn(command.size());
  if (time == Duration::zero() || state_.cluster_version < kv::kVersionWithLargeTxns ||
      kv::HandlingOf(command).queue != kv::LeaderQueue::kTransactions) {
    return;
  }
  const LargeTxnNotice notice{static_cast<uint32_t>(1 + time / std::chrono::seconds(1))};
  OnLargeTxn(notice);
  for (const auto& [peer, address] : peers_->addresses()) {
    if (IsConnected(peer)) context_->Send(peer, notice);
  }
  // The notices must leave before this thread gets busy.
  outbox_.Flush();
}

void NodeImpl::OnLargeTxn(const LargeTxnNotice& notice) {
  const Duration time = std::min<Duration>(std::chrono::seconds(notice.seconds), kLongestVoting);
  state_.patient_until_tick =
      std::max<uint64_t>(state_.patient_until_tick, state_.ticks + time / options_.tick);
}

void NodeImpl::Host::OnUnreachable(NodeId peer) {
  if (node_.peers_->OnLost(peer)) node_.env_.logger.Warning("peer_lost", {{"peer", peer}});
  node_.forwarder_.OnPeerLost(peer);
  node_.reporter_->OnPeerLost(peer);
  node_.broadcaster_.OnUnreachable(peer);
  for (const auto& [shard, replica] : node_.replicas_->running()) replica->OnPeerLost(peer);
}

void NodeImpl::OnPeerMessage(NodeId from, PeerChannel channel, std::string_view bytes) {
  if (state_.phase == NodePhase::kFailed) return;
  // The directory must shut older releases out before it takes anything that they cannot read.
  absl::Status read = join_->RaiseVersion(ClusterVersionOf(bytes));
  if (read.ok()) {
    const NodeId author = transport_.OnMessage(from, channel, bytes);
    if (author.is_none()) return;
    read = ReadEnvelope(bytes, env_.clock.Now(), [&](PeerItem item) {
      const auto* check = std::get_if<LinkCheck>(&item);
      if (check == nullptr) return Deliver(author, std::move(item));
      if (author == from) transport_.OnLinkCheck(from, *check);
    });
  }
  if (!read.ok()) {
    env_.logger.Error("peer_message_refused",
                      {{"peer", from}, {"error", std::string(StdView(read.message()))}});
  }
}

void NodeImpl::Transmit(NodeId to, const PeerItem& item) {
  context_->Send(to, item);
  if (log_ended_ && !fatal_) outbox_.Flush();
}

void NodeImpl::AdoptAvoidedPeers() {
  if (state_.avoided_peers == transport_.avoided()) return;
  const std::set<NodeId> before = std::exchange(state_.avoided_peers, transport_.avoided());
  for (const NodeId peer : state_.avoided_peers) {
    if (!before.contains(peer)) env_.logger.Error("peer_avoided", {{"peer", peer}});
  }
  if (state_.avoided_peers.empty()) successions_.clear();
}

// The followers decide, because only they know whether they reach each other. To Raft these
// messages are merely lost. The peer's answers still count, so it remains a voter.
bool NodeImpl::ShouldIgnore(NodeId from, const raft::Message& message) {
  if (transport_.avoided().empty()) return false;
  const MonoTime now = env_.clock.Now();
  if (!transport_.avoided().contains(from)) {
    successions_[message.group].has_support_until = now + kSoundMemberCountsFor;
    return false;
  }
  Replica* const replica = replicas_->Find(message.group);
  if (replica == nullptr || !ClaimsLeadership(message)) return false;
  const raft::Configuration& group = replica->configuration();
  std::set<ReplicaId> sound;
  for (const raft::Member& member : group.AllMembers()) {
    if (member.node == options_.node || transport_.IsSound(member.node))
      sound.insert(member.replica);
  }
  const auto is_sound = [&sound](ReplicaId member) { return sound.contains(member); };
  // A replica that awaits its first snapshot knows no voters, but the others may need its vote.
  if (!group.voters.empty() && !raft::IsQuorum(group, is_sound)) return false;
  Succession& succession = successions_[message.group];
  if (now < succession.has_support_until) return true;
  // The other replicas may have failed although their nodes run. The leader then has to stay: it
  // still serves reads, which it could not do in a new term. A pre-vote disturbs nobody.
  if (!IsAboutVotes(message) && now >= succession.next_pre_vote_at) {
    succession.next_pre_vote_at = now + kBetweenPreVotesAgainstLeader;
    replica->Campaign();
  }
  return false;
}

void NodeImpl::Deliver(NodeId from, PeerItem item) {
  // A node speaks for its own replica only.
  const auto addressee_of = [&](const auto& sent) {
    return sent.from.node == from ? replicas_->Find(sent.group) : nullptr;
  };
  if (auto* message = std::get_if<raft::Message>(&item)) {
    if (ShouldIgnore(from, *message)) return;
    if (join_->awaits_witnesses() && IsAboutVotes(*message)) {
      held_votes_.emplace_back(from, std::move(*message));
    } else {
      replicas_->DeliverRaft(from, std::move(*message));
    }
  } else if (auto* write = std::get_if<ForwardedWrite>(&item)) {
    Write(std::move(write->request), [this, from, id = write->id](WriteReply reply) {
      context_->Send(from, WriteAnswer{.id = id, .reply = std::move(reply)});
    });
  } else if (auto* read = std::get_if<ForwardedRead>(&item)) {
    Read(std::move(read->request), [this, from, id = read->id](ReadReply reply) {
      context_->Send(from, ReadAnswer{.id = id, .reply = std::move(reply)});
    });
  } else if (auto* written = std::get_if<WriteAnswer>(&item)) {
    locator_->NoteLeader(written->reply.error);
    forwarder_.OnAnswer(std::move(*written));
  } else if (auto* answered = std::get_if<ReadAnswer>(&item)) {
    locator_->NoteLeader(answered->reply.error);
    forwarder_.OnAnswer(std::move(*answered));
  } else if (auto* repair = std::get_if<RepairRequest>(&item)) {
    Replica* replica = replicas_->Find(repair->group);
    if (replica != nullptr && repair->failed.node == from) {
      replica->membership().OnRepairRequest(*repair);
    }
  } else if (auto* question = std::get_if<MembershipQuestion>(&item)) {
    replicas_->OnMembershipQuestion(from, *question);
  } else if (auto* answered_membership = std::get_if<MembershipAnswer>(&item)) {
    replicas_->OnMembershipAnswer(*answered_membership);
  } else if (auto* history = std::get_if<HistoryReport>(&item)) {
    if (Replica* replica = addressee_of(*history)) replica->history_check().OnReport(*history);
  } else if (auto* flush = std::get_if<SplitPreparationRequest>(&item)) {
    if (Replica* replica = addressee_of(*flush)) replica->splitter().OnPreparationRequest(*flush);
  } else if (auto* flushed = std::get_if<SplitPreparationAnswer>(&item)) {
    if (Replica* replica = addressee_of(*flushed))
      replica->splitter().OnPreparationAnswer(*flushed);
  } else if (auto* digest = std::get_if<DigestReport>(&item)) {
    if (Replica* replica = addressee_of(*digest)) replica->scrubber().OnReport(*digest);
  } else if (auto* verdict = std::get_if<ScrubVerdict>(&item)) {
    if (Replica* replica = replicas_->Find(verdict->group))
      replica->scrubber().OnVerdict(from, *verdict);
  } else if (auto* limit = std::get_if<WriteLimit>(&item)) {
    if (Replica* replica = addressee_of(*limit)) replica->requests().writes().OnWriteLimit(*limit);
  } else if (auto* report = std::get_if<MetadataReport>(&item)) {
    // The balancer takes a node without reports for down, and gives it nothing.
    if (!transport_.avoided().contains(from)) metadata_->OnReport(from, std::move(*report));
  } else if (auto* update = std::get_if<MetadataUpdate>(&item)) {
    // A new node may know of the metadata leader only by this hint.
    transport_.Seek(update->leader);
    metadata_->OnUpdate(from, *update);
    AdoptSettings();
  } else if (auto* order = std::get_if<ShardOrder>(&item)) {
    metadata_->Obey(*order);
  } else if (auto* broadcast = std::get_if<Broadcast>(&item)) {
    broadcaster_.OnBroadcast(from, *broadcast);
  } else if (auto* heard = std::get_if<BroadcastAnswer>(&item)) {
    broadcaster_.OnAnswer(from, std::move(*heard));
  } else {
    DeliverSnapshotItem(*replicas_, item);
    DeliverRepairItem(*replicas_, from, item);
    DeliverReading(from, item);
  }
}

void NodeImpl::DeliverReading(NodeId from, const PeerItem& item) {
  if (const auto* asked = std::get_if<ClockQuestion>(&item)) {
    context_->Send(from, ClockAnswer{*asked, kv::UnixMillis(env_.clock.WallNow())});
    // A node that is in trouble with its disk may never learn of the new members of its shards.
    const bool has_trouble = state_.disk_health.is_stalled() || space_.is_low();
    if (has_trouble && !std::ranges::binary_search(shard_peers_, from)) ReportDisk(from);
  } else if (const auto* reading = std::get_if<ClockAnswer>(&item)) {
    state_.peer_clocks.OnAnswer(from, *reading, env_.clock.Now());
  } else if (const auto* disk = std::get_if<DiskReport>(&item)) {
    state_.disk_health.OnReport(from, *disk, env_.clock.Now());
  } else if (const auto* progress = std::get_if<ProgressReport>(&item)) {
    join_->OnProgress(from, *progress);
  } else if (const auto* notice = std::get_if<LargeTxnNotice>(&item)) {
    OnLargeTxn(*notice);
  }
}

}  // namespace flotilla::node
