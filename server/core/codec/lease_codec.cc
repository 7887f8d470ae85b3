#include "server/core/codec/lease_codec.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "base/status_macros.h"
#include "flotilla/v1/kv.pb.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/request_codec.h"

namespace flotilla::server {
namespace {

constexpr char kLeaseIdMark = 'L';

absl::Status MalformedLeaseId() {
  return absl::InvalidArgumentError("the lease id is malformed; use one that Grant has returned");
}

absl::StatusOr<kv::LeaseId> DecodeUnsealedLeaseId(std::string_view bytes, ClusterId& cluster) {
  Decoder in(bytes);
  if (in.Fixed8() != kLeaseIdMark) in.Fail();
  cluster = ClusterId(in.Fixed64());
  kv::LeaseId id;
  id.number = in.Fixed64();
  id.slot.value = static_cast<uint16_t>(in.Fixed8() << 8);
  id.slot.value |= in.Fixed8();
  if (!in.ok() || !in.done() || cluster.is_none()) return MalformedLeaseId();
  return id;
}

absl::StatusOr<kv::LeaseId> DecodeLeaseId(const std::string& sealed, Decoding& decoding) {
  constexpr size_t kMaxSealedBytes = 64;
  if (sealed.empty() || sealed.size() > kMaxSealedBytes) return MalformedLeaseId();
  const absl::StatusOr<std::string_view> bytes =
      decoding.seal == nullptr ? std::string_view(sealed) : decoding.seal->Unseal(sealed);
  if (absl::IsFailedPrecondition(bytes.status())) {
    return absl::NotFoundError("this user has no such lease");
  }
  FLOTILLA_RETURN_IF_ERROR(bytes.status());
  return DecodeUnsealedLeaseId(*bytes, decoding.lease_cluster);
}

template <typename Request>
absl::StatusOr<std::optional<kv::Condition>> DecodeOptionalCondition(Request& request) {
  if (!request.has_condition()) return std::nullopt;
  return DecodeCondition(*request.mutable_condition());
}

}  // namespace

std::string EncodeLeaseId(ClusterId cluster, const kv::LeaseId& id) {
  std::string out(1, kLeaseIdMark);
  PutFixed64(out, cluster.value());
  PutFixed64(out, id.number);
  PutFixed8(out, static_cast<uint8_t>(id.slot.value >> 8));
  PutFixed8(out, static_cast<uint8_t>(id.slot.value));
  return out;
}

absl::StatusOr<kv::LeaseId> DecodeLeaseIdOfAnyUser(std::string_view id, ClusterId& cluster) {
  // A seal precedes the id.
  const size_t bytes = std::min(id.size(), EncodeLeaseId({}, {}).size());
  return DecodeUnsealedLeaseId(id.substr(id.size() - bytes), cluster);
}

absl::StatusOr<kv::GrantLease> DecodeLeaseRequest(v1::GrantLeaseRequest& request, Decoding&) {
  return kv::GrantLease{std::move(*request.mutable_key()), request.ttl_ms()};
}
void EncodeLeaseResponse(Applied<kv::GrantLease> grant, v1::PipelineResult* out) {
  if (!grant.result.value.has_value()) return;
  out->mutable_grant_lease()->set_lease_id(*std::move(grant.result.value));
  out->mutable_grant_lease()->set_replayed(grant.result.replayed);
}

absl::StatusOr<kv::RenewLease> DecodeLeaseRequest(v1::RenewLeaseRequest& request,
                                                  Decoding& decoding) {
  kv::RenewLease renew;
  FLOTILLA_ASSIGN_OR_RETURN(renew.lease, DecodeLeaseId(request.lease_id(), decoding));
  FLOTILLA_ASSIGN_OR_RETURN(renew.condition, DecodeOptionalCondition(request));
  return renew;
}
void EncodeLeaseResponse(Applied<kv::RenewLease> renew, v1::PipelineResult* out) {
  out->mutable_renew_lease()->set_succeeded(renew.result.code == kv::ResultCode::kOk);
  out->mutable_renew_lease()->set_ttl_ms(kv::RenewLeaseResult::From(renew.result).ttl_ms);
}

absl::StatusOr<kv::LeasePut> DecodeLeaseRequest(v1::LeasePutRequest& request, Decoding& decoding) {
  kv::LeasePut put{.key = std::move(*request.mutable_key()),
                   .value = std::move(*request.mutable_value())};
  FLOTILLA_ASSIGN_OR_RETURN(put.lease, DecodeLeaseId(request.lease_id(), decoding));
  FLOTILLA_ASSIGN_OR_RETURN(put.condition, DecodeOptionalCondition(request));
  return put;
}
void EncodeLeaseResponse(Applied<kv::LeasePut> put, v1::PipelineResult* out) {
  v1::LeasePutResponse* const response = out->mutable_lease_put();
  response->set_succeeded(put.result.code == kv::ResultCode::kOk);
  response->set_version(put.result.version);
  response->set_replayed(put.result.replayed);
}

absl::StatusOr<kv::RevokeLease> DecodeLeaseRequest(v1::RevokeLeaseRequest& request,
                                                   Decoding& decoding) {
  FLOTILLA_ASSIGN_OR_RETURN(const kv::LeaseId lease, DecodeLeaseId(request.lease_id(), decoding));
  return kv::RevokeLease{lease};
}
void EncodeLeaseResponse(Applied<kv::RevokeLease> revoke, v1::PipelineResult* out) {
  v1::RevokeLeaseResponse* const response = out->mutable_revoke_lease();
  response->set_found(revoke.result.code == kv::ResultCode::kOk);
  response->set_deleted(revoke.result.deleted);
  response->set_replayed(revoke.result.replayed);
}

absl::StatusOr<kv::Lock> DecodeLeaseRequest(v1::LockRequest& request, Decoding& decoding) {
  FLOTILLA_ASSIGN_OR_RETURN(const kv::LeaseId lease, DecodeLeaseId(request.lease_id(), decoding));
  return kv::Lock{lease, std::move(*request.mutable_key()), std::move(*request.mutable_value()),
                  request.wait_ms()};
}
void EncodeLeaseResponse(Applied<kv::Lock> lock, v1::PipelineResult* out) {
  auto result = kv::LockResult::From(lock.result);
  const bool acquired = result.code == kv::ResultCode::kOk;
  out->mutable_lock()->set_acquired(acquired);
  if (acquired) out->mutable_lock()->set_fencing_token(result.fencing_token);
  if (!result.holder.has_value()) return;
  EncodeRow(*std::move(result.holder), out->mutable_lock()->mutable_holder());
  out->mutable_lock()->set_holder_user(result.holder_user.value_or(""));
}

absl::StatusOr<kv::GetLease> DecodeLeaseRequest(v1::GetLeaseRequest& request, Decoding& decoding) {
  FLOTILLA_ASSIGN_OR_RETURN(const kv::LeaseId lease, DecodeLeaseId(request.lease_id(), decoding));
  return kv::GetLease{lease};
}
void EncodeLeaseResponse(Served<kv::GetLease> get, v1::PipelineResult* out) {
  kv::ReadResult& result = get.reply.result;
  const auto lease = kv::GetLeaseResult::From(result);
  if (lease.ttl_ms == 0) {
    return EncodeError(node::LeaseNotFound(), Effect::kRead, out->mutable_error());
  }
  v1::GetLeaseResponse* const response = out->mutable_get_lease();
  response->set_remaining_ms(lease.remaining_ms);
  response->set_ttl_ms(lease.ttl_ms);
  for (std::optional<kv::Row>& row : result.rows) {
    if (row.has_value()) response->add_keys(std::move(row->key));
  }
}

}  // namespace flotilla::server
