#include "cli/backup/backup_users.h"

#include <chrono>

#include "backup/hint.h"
#include "base/coding.h"
#include "base/status_macros.h"
#include "cli/io/client_port.h"
#include "flotilla/access.h"
#include "google/protobuf/unknown_field_set.h"

namespace flotilla::cli {

namespace {

// Reads the row of docs/formats.md. It is the nodes that refuse a damaged or newer one.
bool HadAccessControl(const std::string& policy) {
  Decoder in(policy);
  if (!ReadFormatHeader(in, 'U', 1, "access policy").ok()) return false;
  (void)in.Fixed32();  // the checksum
  // The generated class is unusable here: its namespace `internal` clashes with the client's.
  constexpr int kEnabledField = 2;  // of AccessPolicy in access_policy.proto
  google::protobuf::UnknownFieldSet fields;
  if (!in.ok() || !fields.ParseFromString(std::string(in.rest()))) return false;
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() != kEnabledField) continue;
    return field.type() == google::protobuf::UnknownField::TYPE_VARINT && field.varint() != 0;
  }
  return false;
}

bool IsAnonymous(const Credentials& given) {
  return given.user.empty() && given.token.empty() && given.cert_file.empty();
}

// Fails with kFailedPrecondition if the caller is no administrator.
Status EnableAccessControl(Context& context, BackupClient& cluster) {
  const StatusOr<Access> access = Access::Connect(context.options.endpoints, context.ForAnyNode());
  if (!access.ok()) return access.status();
  // The nodes learn of the users within a second, and take the caller for a stranger until then.
  Status enabled = access->Enable();
  for (int tries = 0; tries < 10 && enabled.code() == StatusCode::kFailedPrecondition; ++tries) {
    cluster.Pause(std::chrono::milliseconds(200));
    enabled = access->Enable();
  }
  return enabled;
}

absl::Status NeedsAdministrator(const std::string& so_far) {
  return backup::WithHint(
      absl::UnauthenticatedError("access control was on when the backup was taken, and only an "
                                 "administrator can turn it on in this cluster; " +
                                 so_far),
      "run it again with --user NAME and the password of an administrator (one from the backup, "
      "unless the cluster has its own users), or with --no-users to leave the keys open to "
      "everyone");
}

}  // namespace

absl::Status RestoreUsers(Context& context, BackupClient& cluster, const std::string& policy) {
  if (IsAnonymous(context.LoginCredentials()) && HadAccessControl(policy)) {
    return NeedsAdministrator("nothing was restored");
  }
  FLOTILLA_ASSIGN_OR_RETURN(const BackupClient::Users users, cluster.RestoreUsers(policy));
  // A password can be checked only once the cluster has the users.
  const Status enabled = users.needs_enabling ? EnableAccessControl(context, cluster) : Status();
  if (enabled.code() == StatusCode::kFailedPrecondition) {
    return NeedsAdministrator(
        std::string("these credentials are not an administrator's, so ") +
        (users.taken ? "the cluster has the backup's users, but no keys" : "nothing was restored"));
  }
  if (!enabled.ok()) return ToAbsl(enabled);
  context.environment().err << (users.taken ? "note:  users and roles are restored\n"
                                            : "note:  the cluster already has users, so those of "
                                              "the backup are not restored\n");
  return absl::OkStatus();
}

}  // namespace flotilla::cli
