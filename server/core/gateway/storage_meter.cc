#include "server/core/gateway/storage_meter.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <utility>

#include "node/api/request.h"

namespace flotilla::server {

namespace {

constexpr double kTimePerWalk = 50;

double AsSeconds(Duration time) { return std::chrono::duration<double>(time).count(); }

// Waiting for an election or for a distant node is no work.
Duration WorkOfRead(const node::ReadReply& reply, MonoTime sent, MonoTime now) {
  constexpr Duration kPerRemoteRead = std::chrono::milliseconds(1);
  constexpr Duration kPerRemoteByte = std::chrono::nanoseconds(100);
  if (!reply.error.ok()) return std::min(now - sent, kPerRemoteRead);
  const Duration last_attempt = now - std::max(sent, reply.milestones.begun);
  const bool is_full_page = reply.result.resume_key.has_value();
  if (reply.milestones.forwarded_to.is_none() || is_full_page) return last_attempt;
  return std::min<Duration>(last_attempt, kPerRemoteRead + reply.result.count * kPerRemoteByte);
}

}  // namespace

// The users share the time in proportion to the square roots of their costs. That keeps the average
// figure freshest, and one costly user hardly delays the cheap ones.
void StorageMeter::BeginRound() {
  std::map<std::string, Pace> before = std::exchange(paces_, {});
  unreadable_.clear();
  double shares = 0;
  for (const auto& [user, account] : guard_.policy().accounts) {
    if (account.limits.stored_bytes == 0) continue;
    const Pace& pace = paces_[user] = std::move(before[user]);
    shares += std::sqrt(pace.cost);
  }
  const MonoTime now = guard_.clock().Now();
  for (const auto& [user, pace] : paces_) {
    const double pause = kTimePerWalk * std::sqrt(pace.cost) * shares;
    if (AsSeconds(now - pace.measured) >= pause) due_.push_back(user);
  }
  BeginNextUser();
}

void StorageMeter::BeginNextUser() {
  while (!due_.empty() && guard_.policy().Find(due_.back()) == nullptr) due_.pop_back();
  if (due_.empty()) {
    executor_.PostAt(guard_.clock().Now() + std::chrono::seconds(1), [this] { BeginRound(); });
    return;
  }
  bytes_.clear();
  work_ = {};
  ranges_.clear();
  const Account& account = *guard_.policy().Find(due_.back());
  for (uint32_t database = 0; database < kv::kDatabaseCount; ++database) {
    for (const KeySet::Range& range : account.KeysTo(node::Action::kWrite, database).ranges())
      ranges_.emplace_back(database, range);
  }
  executor_.Post([this] { BeginNextRange(); });
}

void StorageMeter::EndUser() {
  Pace& pace = paces_.at(due_.back());
  const double walk = AsSeconds(work_);
  pace.measured = guard_.clock().Now();
  pace.cost = std::min(walk, std::exchange(pace.last_walk, walk));
  due_.pop_back();
  BeginNextUser();
}

void StorageMeter::BeginNextRange() {
  if (ranges_.empty()) {
    Publish();
    return EndUser();
  }
  const auto [database, range] = std::move(ranges_.back());
  database_ = database;
  ranges_.pop_back();
  Walk({.from = range.from, .to = range.to, .count_only = true, .counts_bytes = true},
       WalkPosition(1));
}

// An unreadable shard counts with its last figure. If that is older than a split, the shard has a
// share of it in proportion to its slots.
void StorageMeter::Publish() {
  BytesByShard& known = paces_.at(due_.back()).bytes;
  for (const auto& [slots, bytes] : std::exchange(known, {})) {
    const sharding::SlotRange measured{slots.first, slots.second};
    for (const sharding::SlotRange& shard : unreadable_) {
      const sharding::SlotRange both{std::max(measured.first, shard.first),
                                     std::min(measured.last, shard.last)};
      if (both.first > both.last) continue;
      known[{both.first, both.last}] = bytes * both.size() / measured.size();
    }
  }
  known.merge(bytes_);
  uint64_t total = 0;
  for (const auto& [slots, bytes] : known) total += bytes;
  guard_.QuotaOf(due_.back()).SetStoredBytes(total);
}

const sharding::SlotRange* StorageMeter::FindUnreadable(sharding::Slot slot) const {
  const auto found = std::ranges::find_if(
      unreadable_, [slot](const sharding::SlotRange& slots) { return slots.Contains(slot); });
  return found == unreadable_.end() ? nullptr : &*found;
}

void StorageMeter::Read(kv::ScanPage page) {
  // Otherwise each range of each user would wait for the timeout.
  if (const sharding::SlotRange* const skipped = FindUnreadable(position().back().slots.first)) {
    return executor_.Post([this, slots = *skipped] { OnReply({.result = {.slot_range = slots}}); });
  }
  const node::RequestContext context =
      node::NodeRequestUntil(guard_.clock().Now() + std::chrono::seconds(10));
  node_.Read({.context = context,
              .level = node::ReadLevel::kStale,
              .read = {.keyspace = database_, .operation = std::move(page)}},
             [this, sent = guard_.clock().Now()](node::ReadReply reply) {
               work_ += WorkOfRead(reply, sent, guard_.clock().Now());
               OnReply(std::move(reply));
             });
}

void StorageMeter::OnPage(kv::ReadResult page) {
  if (page.count > 0) bytes_[{page.slot_range->first, page.slot_range->last}] += page.count;
  Continue();
}

void StorageMeter::OnDone(const node::Error& error) {
  // A database that the cluster's version lacks is empty.
  if (error.ok() || error.code == absl::StatusCode::kUnimplemented) return BeginNextRange();
  for (const auto& [shard, route] : node_.ShardMap()) {
    if (!shard.slot_range.Contains(position().back().slots.first)) continue;
    unreadable_.push_back(shard.slot_range);
    return executor_.Post([this] { Resume(); });
  }
  EndUser();
}

}  // namespace flotilla::server
