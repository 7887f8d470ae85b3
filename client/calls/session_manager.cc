#include "client/calls/session_manager.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace flotilla::client {

SessionManager::Admission SessionManager::Admit(PendingCall& call, ShardId shard, MonoTime now) {
  if (call.session != nullptr) return Admission::kAdmitted;
  ShardState& state = shards_[shard];
  if (now - state.used_at > limits_.idle_limit) state.current.reset();
  const bool full = state.current != nullptr && !state.current->HasRoom();
  if (full && IsShared(*state.current)) state.current.reset();
  if (CanSwitch(state)) Switch(state, now);
  if (state.current == nullptr || !state.current->HasRoom()) {
    call.stage = PendingCall::Stage::kWaiting;
    state.waiting.PushBack(call);
    if (state.current != nullptr) state.waiting.MarkCongested();
    awaited_.insert(shard);
    if (state.current != nullptr || state.opening) return Admission::kWaits;
    state.opening = true;
    state.delayed_by = Status();
    return Admission::kNeedsSession;
  }
  call.session = state.current;
  call.sequence = next_sequence_++;
  call.session_position = state.current->Admit(call.sequence);
  call.session_inherited = state.inherited;
  state.used_at = now;
  return Admission::kAdmitted;
}

bool SessionManager::CanSwitch(const ShardState& state) {
  return state.current != nullptr && state.current->IsBlocked() &&
         (state.spares.size() < sharding::kMaxSpareSessions ||
          std::ranges::any_of(state.spares, &Spare::HasRoom));
}

void SessionManager::Switch(ShardState& state, MonoTime now) const {
  std::erase_if(state.spares,
                [&](const Spare& one) { return now - one.used_at > limits_.idle_limit; });
  state.spares.push_back({std::exchange(state.current, nullptr), state.used_at, state.inherited});
  const auto spare = std::ranges::find_if(state.spares, &Spare::HasRoom);
  if (spare == state.spares.end()) return;
  state.current = std::move(spare->session);
  state.inherited = spare->inherited;
  state.spares.erase(spare);
}

void SessionManager::Opened(ShardId shard, std::string token, MonoTime now) {
  ShardState& state = shards_[shard];
  FLOTILLA_CHECK(state.opening);
  state.opening = false;
  state.current = std::make_shared<WriteSession>(
      WriteSession{sharding::SessionWindow(limits_.window), std::move(token)});
  state.inherited = false;
  state.used_at = now;
}

void SessionManager::OpeningFailed(ShardId shard) {
  ShardState& state = shards_[shard];
  FLOTILLA_CHECK(state.opening);
  state.opening = false;
}

void SessionManager::OpeningDelayed(ShardId shard, const Status& why) {
  shards_[shard].delayed_by = why;
}

Status SessionManager::OpeningError(ShardId shard) const {
  const auto found = shards_.find(shard);
  return found == shards_.end() || !found->second.opening ? Status() : found->second.delayed_by;
}

void SessionManager::Inherit(ShardId child, ShardId parent) {
  const auto from = shards_.find(parent);
  if (from == shards_.end() || from->second.current == nullptr) return;
  ShardState& state = shards_[child];
  if (state.current != nullptr || state.opening) return;
  state.current = from->second.current;
  state.used_at = from->second.used_at;
  state.inherited = true;
}

void SessionManager::Drop(ShardId shard, const WriteSession& session) {
  ShardState& state = shards_[shard];
  if (state.current.get() == &session) state.current.reset();
  // The spares have been idle for longer, so the shard has probably lost them too.
  state.spares.clear();
}

void SessionManager::DropAll() {
  for (auto& [shard, state] : shards_) {
    state.current.reset();
    state.spares.clear();
  }
}

bool SessionManager::IsShared(const WriteSession& session) const {
  return std::count_if(shards_.begin(), shards_.end(), [&session](const auto& shard) {
           return shard.second.current.get() == &session;
         }) > 1;
}

void SessionManager::End(PendingCall& call) {
  if (call.session == nullptr) return;
  call.session->End(call.session_position);
  call.session.reset();
}

PendingCall* SessionManager::NextReady(MonoTime late_before) {
  for (auto next = awaited_.begin(); next != awaited_.end();) {
    const auto shard = next++;
    ShardState& state = shards_[*shard];
    if (state.waiting.empty()) {
      awaited_.erase(shard);
      continue;
    }
    const bool ready = state.current == nullptr ? !state.opening
                                                : state.current->HasRoom() ||
                                                      IsShared(*state.current) || CanSwitch(state);
    if (!ready) continue;
    PendingCall* const call = state.waiting.Next(late_before);
    call->Linked<QueueTag>::Unlink();
    return call;
  }
  return nullptr;
}

}  // namespace flotilla::client
