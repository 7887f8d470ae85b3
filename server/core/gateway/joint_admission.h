// Counts the parts of one command towards a rate limit, so that they pass or fail together.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_JOINT_ADMISSION_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_JOINT_ADMISSION_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "node/api/request.h"
#include "server/core/access/user_quota.h"
#include "server/core/codec/client_operation.h"

namespace flotilla::server {

// The first part decides. Returns the refusal, if there is one.
inline std::optional<node::Error> ChargeJointly(JointAdmission& joint, UserQuota& quota,
                                                uint64_t requests, uint64_t bytes, MonoTime now) {
  if (!std::exchange(joint.is_decided, true)) {
    joint.refusal = quota.Take(requests, bytes, now);
  } else if (!joint.refusal.has_value()) {
    quota.Add(requests, bytes, now);
  }
  return joint.refusal;
}

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_JOINT_ADMISSION_H_
