// The requests and responses of LeaseService, and the lease ids that callers see.
#ifndef FLOTILLA_SERVER_CORE_CODEC_LEASE_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_LEASE_CODEC_H_

#include <string>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "kv/commands/lease_operations.h"
#include "server/core/codec/message_parts.h"

namespace flotilla::v1 {
class GetLeaseRequest;
class GrantLeaseRequest;
class LeasePutRequest;
class LockRequest;
class PipelineResult;
class RenewLeaseRequest;
class RevokeLeaseRequest;
}  // namespace flotilla::v1

namespace flotilla::server {

// The id names the cluster, because another cluster gives out the same numbers, and because a
// lease from before a disaster recovery must not be renewed. The gateway seals it to its user.
std::string EncodeLeaseId(ClusterId cluster, const kv::LeaseId& id);
// For administrators. The id may be sealed or not. Sets `cluster` to the one that has granted it.
absl::StatusOr<kv::LeaseId> DecodeLeaseIdOfAnyUser(std::string_view id, ClusterId& cluster);

// These fail with kNotFound for the lease of another user.
absl::StatusOr<kv::GrantLease> DecodeLeaseRequest(v1::GrantLeaseRequest& request,
                                                  Decoding& decoding);
absl::StatusOr<kv::RenewLease> DecodeLeaseRequest(v1::RenewLeaseRequest& request,
                                                  Decoding& decoding);
absl::StatusOr<kv::LeasePut> DecodeLeaseRequest(v1::LeasePutRequest& request, Decoding& decoding);
absl::StatusOr<kv::RevokeLease> DecodeLeaseRequest(v1::RevokeLeaseRequest& request,
                                                   Decoding& decoding);
absl::StatusOr<kv::Lock> DecodeLeaseRequest(v1::LockRequest& request, Decoding& decoding);
absl::StatusOr<kv::GetLease> DecodeLeaseRequest(v1::GetLeaseRequest& request, Decoding& decoding);

template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::RenewLease> = kv::ResultCode::kCompareFailed;
template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::LeasePut> = kv::ResultCode::kCompareFailed;
template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::RevokeLease> = kv::ResultCode::kNotFound;
template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::Lock> = kv::ResultCode::kCompareFailed;

// The gateway has put the sealed id of a new lease into the result's value.
void EncodeLeaseResponse(Applied<kv::GrantLease> grant, v1::PipelineResult* out);
void EncodeLeaseResponse(Applied<kv::RenewLease> renew, v1::PipelineResult* out);
void EncodeLeaseResponse(Applied<kv::LeasePut> put, v1::PipelineResult* out);
void EncodeLeaseResponse(Applied<kv::RevokeLease> revoke, v1::PipelineResult* out);
void EncodeLeaseResponse(Applied<kv::Lock> lock, v1::PipelineResult* out);
void EncodeLeaseResponse(Served<kv::GetLease> get, v1::PipelineResult* out);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_LEASE_CODEC_H_
