// What each change does to a policy, and who may make it.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_POLICY_CHANGES_H_
#define FLOTILLA_SERVER_CORE_ACCESS_POLICY_CHANGES_H_

#include <string>

#include "server/core/access/policy.h"
#include "server/core/access/secrets.h"

namespace flotilla::v1 {
class ChangeAccessRequest;
class ChangeAccessResponse;
class GetAccessResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

struct ChangeContext {
  std::string caller;
  std::string password_hash;  // of the request's password, if it has one
  WallTime now;
  RandomSource random = RandomBytes;
};

// kPermissionDenied unless access control is off or the caller has the right.
absl::Status MayChange(const Policy& policy, const std::string& caller,
                       const v1::ChangeAccessRequest& request);

// Makes the next revision. It refuses whatever would lock the administrators out. After an error,
// `stored` is to be dropped.
absl::Status ApplyChange(const v1::ChangeAccessRequest& request, const ChangeContext& context,
                         StoredPolicy& stored, v1::ChangeAccessResponse& response);

// Lists what the caller may see, without any secret.
void DescribePolicy(const StoredPolicy& stored, const std::string& caller,
                    v1::GetAccessResponse& response);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_POLICY_CHANGES_H_
