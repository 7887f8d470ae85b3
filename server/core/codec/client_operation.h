// One call of a client on its way through the server: what the node is asked, and what is needed to
// answer in the client's terms. The same for a unary call, a message of a Pipeline, and a client in
// the simulation.
#ifndef FLOTILLA_SERVER_CORE_CODEC_CLIENT_OPERATION_H_
#define FLOTILLA_SERVER_CORE_CODEC_CLIENT_OPERATION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "kv/commands/operations.h"
#include "kv/commands/reads.h"
#include "node/api/request.h"

namespace flotilla::server {

class AuthContext;

// The reads that the gateway composes from several requests (server/core/gateway/snapshot_reads.h).
struct SnapshotScan {
  static constexpr std::string_view kName = "snapshot_scan";
};
struct SnapshotGet {
  static constexpr std::string_view kName = "snapshot_get";
};
struct CloseSnapshot {
  static constexpr std::string_view kName = "close_snapshot";
};
template <typename... Reads>
std::variant<Reads..., SnapshotScan, SnapshotGet, CloseSnapshot> WithSnapshotReads(
    std::variant<Reads...>);
using ReadKinds = decltype(WithSnapshotReads(kv::ReadOperation()));

// Clients send a Batch or a Txn in place of a BeginTxn (server/core/codec/cross_slot_txn.h).
template <typename T>
concept ClientWrite = T::kRole != kv::Role::kInternal && !std::is_same_v<T, kv::BeginTxn>;

// Numbers the kinds of reads and then the operations of kv/commands/, from 1. The numbers stay
// within the process. Name one as kKindOf<kv::Put>.
enum class OperationKind : uint8_t {
  kNone = 0,  // an operation that this server does not know
};
inline constexpr int kOperationKinds =
    1 + std::variant_size_v<ReadKinds> + std::variant_size_v<kv::Operation>;

template <typename T, typename... Reads, typename... Writes>
constexpr OperationKind FindKind(std::type_identity<std::variant<Reads...>>,
                                 std::type_identity<std::variant<Writes...>>) {
  static_assert((std::is_same_v<T, Reads> || ...) || (std::is_same_v<T, Writes> || ...),
                "list it in kv::Operation or kv::ReadOperation");
  constexpr bool kMatches[] = {false, std::is_same_v<T, Reads>..., std::is_same_v<T, Writes>...};
  uint8_t kind = 0;
  while (!kMatches[kind]) ++kind;
  return OperationKind{kind};
}
template <typename T>
inline constexpr OperationKind kKindOf =
    FindKind<T>(std::type_identity<ReadKinds>(), std::type_identity<kv::Operation>());

// "put": as metrics and logs name it.
std::string_view ToString(OperationKind kind);
bool IsRead(OperationKind kind);
// Reads have the defaults.
kv::Handling HandlingOf(OperationKind kind);
// False for kNone and for internal operations.
bool IsForClients(OperationKind kind);

// The part of a request that the server keeps until it answers.
struct AnswerContext {
  uint64_t id = 0;
  OperationKind kind = OperationKind::kNone;
  // Scan, DeleteRange: goes into the page token, so that it serves for the same range only.
  uint32_t range_fingerprint = 0;
  // True for a write in a session if, according to the client, an earlier try may have been applied
  // or may still be.
  bool maybe_tried = false;
  bool all_shards = false;  // OpenSession: the gateway has returned a cluster-wide token
  MonoTime received;
  uint64_t view = 0;  // SnapshotScan: the gateway sets it for the page token
};

// The views that the shards have pinned for one snapshot read.
struct Snapshot {
  uint64_t view = 0;                               // 0: there are none
  std::vector<sharding::SlotRange> slot_ranges{};  // the shards at that moment, ascending
};

// The snapshot that a SnapshotScan, a CloseSnapshot or a kv::redis::ReadCall is about.
struct SnapshotUse {
  Snapshot snapshot{};
  // A scan without a snapshot opens one of these ranges. None: of the range of its page.
  std::vector<kv::KeySpan> ranges{};
  // The snapshot outlasts the last page of this range.
  bool has_more_ranges = false;
  bool caller_closes = false;  // it outlasts the last page of all
};

// An Error stands for a request that was refused before it reached the node.
using NodeRequest = std::variant<node::Error, node::WriteRequest, node::ReadRequest>;

// The parts of one request, as of an MSET or a scan's page, pass a rate limit together or not at
// all. The first part that reaches the gateway decides.
struct JointAdmission {
  bool is_decided = false;
  std::optional<node::Error> refusal;
};

struct ClientOperation {
  AnswerContext answer;
  NodeRequest request;
  // It counts as so many requests towards its user's limit.
  size_t weight = 1;
  std::shared_ptr<JointAdmission> joint;  // null unless it is one of several parts
  // The caller, if the sink serves many. It must outlive the answer. The gateway then fills in the
  // request's principal.
  AuthContext* auth = nullptr;
  // The cluster that granted the request's lease; none if the request names no lease.
  ClusterId lease_cluster{};
  ClusterId session_cluster{};              // likewise for a cluster-wide session
  std::shared_ptr<SnapshotUse> snapshot{};  // null for other kinds, and if the request is invalid
  SharedBytes why_cross_slot{};             // see server/core/codec/cross_slot_txn.h
};

struct ClientAnswer {
  AnswerContext context;
  // An Error means that the operation was refused before it reached the node, so it was not
  // applied.
  std::variant<node::Error, node::WriteReply, node::ReadReply> reply;
  // EstimateBytes of the reply, once the gateway has measured it.
  size_t bytes = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_CLIENT_OPERATION_H_
