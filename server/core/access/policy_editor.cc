#include "server/core/access/policy_editor.h"

#include <algorithm>
#include <set>
#include <utility>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"
#include "node/api/members.h"

namespace flotilla::server {

namespace {

// Stores a policy unless the present one has another revision than `before`; 0 stands for none.
kv::Txn Replacing(uint64_t before, uint64_t revision, const std::string& bytes) {
  const std::string revision_key = SystemRows::KeyOf(kPolicyRevisionRow);
  const kv::Condition unchanged{
      .kind = before == 0 ? kv::Condition::Kind::kAbsent : kv::Condition::Kind::kValue,
      .key = revision_key,
      .value = RevisionText(before)};
  return {.conditions = {unchanged},
          .then = {kv::Put{SystemRows::KeyOf(kPolicyRow), bytes},
                   kv::Put{revision_key, RevisionText(revision)}}};
}

// The caller was identified by this node's copy, which may have missed a revocation.
absl::Status CallerUnconfirmed() {
  return absl::UnavailableError("this node cannot confirm the cluster's users now");
}

absl::Status PolicyTooLarge() {
  return absl::FailedPreconditionError("all users and roles together would exceed 1 MiB");
}

// An earlier release would apply a grant for another database to database 0.
absl::Status CheckDatabases(const v1::Role& role, const node::Node& node) {
  const auto is_default = [](const v1::Grant& grant) { return grant.database() == 0; };
  if (std::all_of(role.grants().begin(), role.grants().end(), is_default)) return absl::OkStatus();
  const uint32_t version = node.Status().cluster_version;
  if (version >= kv::kVersionWithDatabases) return absl::OkStatus();
  return absl::FailedPreconditionError(
      node::NeedsUpgrade(kv::kVersionWithDatabases, version).message);
}

// The backup's roles win, so that its users have the permissions that they had.
StoredPolicy MergedForRestore(const StoredPolicy& backup, const StoredPolicy& own) {
  StoredPolicy merged = backup;
  for (const v1::Role& role : own.roles()) {
    const auto is_namesake = [&role](const v1::Role& one) { return one.name() == role.name(); };
    if (std::none_of(backup.roles().begin(), backup.roles().end(), is_namesake)) {
      *merged.add_roles() = role;
    }
  }
  merged.set_enabled(false);
  // Nodes refuse a lower revision, and what they have said of earlier users must not count.
  merged.set_revision(std::max(backup.revision(), own.revision()) + 1);
  merged.set_guarded_since(merged.revision());
  return merged;
}

}  // namespace

struct PolicyEditor::Edit {
  const v1::ChangeAccessRequest& request;
  v1::ChangeAccessResponse& response;
  ChangeContext context;
  Done done;
  StoredPolicy stored;
  int tries_left = 8;
};

void PolicyEditor::Load(StoredPolicy& stored, Done done) {
  rows_.Get(kPolicyRow, [this, &stored,
                         done = std::move(done)](const absl::StatusOr<std::string>& bytes) {
    if (!bytes.ok()) return done(absl::UnavailableError(bytes.status().message()));
    const absl::Status decoded = DecodePolicy(*bytes, stored);
    const bool is_old = decoded.ok() && stored.revision() < guard_.policy().revision;
    done(is_old ? absl::UnavailableError("the stored policy is older than this node's") : decoded);
  });
}

void PolicyEditor::Describe(const std::string& caller, v1::GetAccessResponse& response, Done done) {
  if (!guard_.IsCertain()) return done(CallerUnconfirmed());
  response.set_supports_databases(node_.Status().cluster_version >= kv::kVersionWithDatabases);
  const auto stored = std::make_shared<StoredPolicy>();
  Load(*stored, [stored, caller, &response, done = std::move(done)](const absl::Status& loaded) {
    if (loaded.ok()) DescribePolicy(*stored, caller, response);
    done(loaded);
  });
}

void PolicyEditor::Change(const std::string& caller, const v1::ChangeAccessRequest& request,
                          v1::ChangeAccessResponse& response, Done done) {
  if (!guard_.IsCertain()) return done(CallerUnconfirmed());
  // This early check keeps strangers from costing a hash. ApplyChange has the last word.
  if (absl::Status may = MayChange(guard_.policy(), caller, request); !may.ok()) return done(may);
  if (request.password().size() > 1024 || request.ByteSizeLong() > 64 << 10) {
    return done(
        absl::InvalidArgumentError("a password has at most 1024 bytes, and a change 64 KiB"));
  }
  if (absl::Status fits = CheckDatabases(request.role(), node_); !fits.ok()) return done(fits);
  const auto edit = std::make_shared<Edit>(
      Edit{request,
           response,
           {.caller = caller, .now = guard_.clock().WallNow(), .random = guard_.random()},
           std::move(done)});
  if (request.password().empty()) return Apply(edit);
  guard_.passwords().Hash(request.password(), [this, edit](std::string hash) {
    edit->context.password_hash = std::move(hash);
    Apply(edit);
  });
}

void PolicyEditor::Restore(std::string_view policy,
                           const std::function<void(absl::StatusOr<Restored>)>& done) {
  const auto backup = std::make_shared<StoredPolicy>();
  if (!DecodePolicy(policy, *backup).ok()) {
    return done(absl::InvalidArgumentError("the backup's users are malformed"));
  }
  for (const v1::Role& role : backup->roles()) {
    if (absl::Status fits = CheckDatabases(role, node_); !fits.ok()) return done(fits);
  }
  const auto own = std::make_shared<StoredPolicy>();
  Load(*own, [this, backup, own, done](const absl::Status& loaded) {
    if (!loaded.ok()) return done(loaded);
    const bool needs_enabling = backup->enabled() && !own->enabled();
    if (!own->accounts().empty()) {
      // An earlier try of this restore has brought the same key.
      return done(Restored{own->session_key() == backup->session_key(), needs_enabling});
    }
    const StoredPolicy merged = MergedForRestore(*backup, *own);
    const std::string bytes = EncodePolicy(merged);
    if (bytes.size() > kv::Limits().max_value_bytes) return done(PolicyTooLarge());
    rows_.Write(Replacing(own->revision(), merged.revision(), bytes),
                [needs_enabling, done](const node::WriteReply& reply) {
                  if (!reply.error.ok()) return done(absl::UnavailableError(reply.error.message));
                  if (reply.result.conditions_held) return done(Restored{true, needs_enabling});
                  done(absl::UnavailableError("another change of the users has come between"));
                });
  });
}

void PolicyEditor::Apply(const std::shared_ptr<Edit>& edit) {
  if (edit->tries_left-- == 0)
    return edit->done(absl::UnavailableError("other changes keep coming between"));
  Load(edit->stored, [this, edit](absl::Status status) {
    const bool was_enabled = edit->stored.enabled();
    if (status.ok())
      status = ApplyChange(edit->request, edit->context, edit->stored, edit->response);
    if (!status.ok()) return edit->done(status);
    if (edit->stored.enabled() && !was_enabled) return AwaitAllGuarded(edit);
    Store(edit);
  });
}

void PolicyEditor::AwaitAllGuarded(const std::shared_ptr<Edit>& edit) {
  rows_.List(kGuardedRows, kGuardedRowsEnd, [this, edit](const node::ReadReply& reply) {
    if (!reply.error.ok()) return edit->done(absl::UnavailableError(reply.error.message));
    const std::set<NodeId> members = node::MembersOf(node_.Status());
    if (members.empty())
      return edit->done(absl::UnavailableError("this node does not know the cluster's nodes yet"));
    for (const NodeId member : members) {
      const auto is_its_word = [&](const std::optional<kv::Row>& row) {
        return row->key == SystemRows::KeyOf(kGuardedRows + ToString(member)) &&
               row->value == RevisionText(edit->stored.guarded_since());
      };
      if (std::ranges::any_of(reply.result.rows, is_its_word)) continue;
      return edit->done(absl::UnavailableError(
          "node " + ToString(member) +
          " has not heard of the users yet, and would stay open; start or remove it"));
    }
    Store(edit);
  });
}

void PolicyEditor::Store(const std::shared_ptr<Edit>& edit) {
  const std::string bytes = EncodePolicy(edit->stored);
  if (bytes.size() > kv::Limits().max_value_bytes) return edit->done(PolicyTooLarge());
  const uint64_t revision = edit->stored.revision();
  rows_.Write(Replacing(revision - 1, revision, bytes),
              [this, edit](const node::WriteReply& reply) {
                const node::Error& error = reply.error;
                if (error.outcome != node::Outcome::kNotApplied)
                  return edit->done(absl::UnknownError(error.message));
                // The cluster's version is too old for users, and a retry cannot help.
                if (error.code == absl::StatusCode::kUnimplemented)
                  return edit->done(absl::FailedPreconditionError(error.message));
                if (!error.ok()) return edit->done(absl::UnavailableError(error.message));
                if (!reply.result.conditions_held) return Apply(edit);
                edit->done(absl::OkStatus());
              });
}

}  // namespace flotilla::server
