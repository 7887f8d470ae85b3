#include "server/core/access/policy_watch.h"

#include <utility>

#include "flotilla/internal/v1/access_policy.pb.h"

namespace flotilla::server {

void PolicyWatch::Start() {
  // Without a whole copy the guard refuses keys until the cluster has answered.
  const absl::StatusOr<std::string> saved = ReadWholeFile(env_.disk, env_.path);
  if (saved.ok() && !saved->empty() && Adopt(*saved)) unsaved_.clear();
  Poll();
}

// Polls overlap, so that one that is lost with a leader does not hold up the next.
void PolicyWatch::Poll() {
  const MonoTime now = guard_.clock().Now();
  ++polls_;
  env_.rows.Get(kPolicyRevisionRow, [this, now](absl::StatusOr<std::string> revision) {
    --polls_;
    OnRevision(now, std::move(revision));
  });
  const bool is_starting = !guard_.IsCertain() && polls_ == 0;
  env_.executor.PostAt(now + (is_starting ? kInterval / 20 : kInterval), [this] { Poll(); });
}

void PolicyWatch::OnRevision(MonoTime asked_at, absl::StatusOr<std::string> revision) {
  // A node of a release without system rows has answered, so there are none yet.
  if (absl::IsInvalidArgument(revision.status()) && guard_.policy().revision == 0) revision = "";
  if (!revision.ok() || asked_at < confirmed_) return;
  if (revision->empty() && !guard_.knows_policy()) Adopt("");
  const bool is_same = *revision == RevisionText(guard_.policy().revision);
  if (is_same && (is_the_clusters_ || revision->empty())) return Confirm(asked_at);
  is_the_clusters_ = false;
  env_.rows.Get(kPolicyRow,
                [this, now = guard_.clock().Now()](const absl::StatusOr<std::string>& bytes) {
                  if (!bytes.ok() || now < confirmed_ || !Adopt(*bytes)) return;
                  is_the_clusters_ = true;
                  Confirm(now);
                });
}

bool PolicyWatch::Adopt(std::string_view bytes) {
  StoredPolicy stored;
  if (!DecodePolicy(bytes, stored).ok()) return false;
  // The policy never goes back: a shard that has lost its rows must not open the cluster.
  if (stored.revision() < guard_.policy().revision) {
    guard_.NoteRollback();
    return false;
  }
  guard_.Adopt(Policy::Of(stored));
  unsaved_ = EncodePolicy(stored);
  return true;
}

void PolicyWatch::Confirm(MonoTime asked_at) {
  confirmed_ = asked_at;
  guard_.Confirm(asked_at);
  if (is_busy_) return;
  if (!unsaved_.empty()) return Save();
  Announce();
}

void PolicyWatch::Save() {
  is_busy_ = true;
  env_.writing.Run([this, env = env_, bytes = unsaved_, since = guard_.policy().guarded_since] {
    const bool saved = ReplaceFileDurably(env.disk, env.path, bytes).ok();
    env.executor.Post([this, bytes, since, saved] {
      is_busy_ = false;
      if (saved && bytes == unsaved_) unsaved_.clear();
      // While the users keep changing, every poll brings something new to save.
      if (saved && since == guard_.policy().guarded_since) Announce();
    });
  });
}

void PolicyWatch::Announce() {
  const uint64_t since = guard_.policy().guarded_since;
  if (!guard_.policy().has_users() || announced_ == since) return;
  is_busy_ = true;
  env_.rows.Write(
      kv::Put{SystemRows::KeyOf(kGuardedRows + ToString(env_.self)), RevisionText(since)},
      [this, since](const node::WriteReply& reply) {
        is_busy_ = false;
        if (reply.error.ok()) announced_ = since;
      });
}

}  // namespace flotilla::server
