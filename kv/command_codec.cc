// EncodeCommand and DecodeCommand. Layout: docs/formats.md, "Command".
#include <algorithm>
#include <iterator>
#include <variant>
#include <vector>

#include "base/coding.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

constexpr std::string_view kCommandName = "command";

// Each released cluster version has the tags up to this number. The numbers never change.
constexpr uint8_t kLastLogTagOfVersion[] = {15, 21, 44, 47};
constexpr TagTable<Operation> kLogTags;
static_assert(!kLogTags.has_duplicates(), "two operations have the same tag");
static_assert(std::size(kLastLogTagOfVersion) + 1 == kNewestClusterVersion);
static_assert(kLogTags.FitsReleases(kLastLogTagOfVersion),
              "a new tag takes a new number and the newest cluster version");

enum class IdentityKind : uint8_t { kNone = 0, kSession = 1 };

// Other values of this field are left to newer builds.
constexpr uint64_t kUserFollows = 1;

void PutUser(std::string& out, std::string_view user) {
  PutVarint(out, user.empty() ? 0 : kUserFollows);
  if (!user.empty()) PutString(out, user);
}

void PutIdentity(std::string& out, const WriteIdentity& identity) {
  if (!identity.session.has_value()) {
    PutFixed8(out, static_cast<uint8_t>(IdentityKind::kNone));
    return;
  }
  PutFixed8(out, static_cast<uint8_t>(IdentityKind::kSession));
  PutVarint(out, identity.session->shard.value());
  PutVarint(out, identity.session->index.value());
  PutVarint(out, identity.session->position);
  PutVarint(out, identity.sequence);
  PutVarint(out, identity.acknowledged_below);
}

WriteIdentity TakeIdentity(Decoder& in) {
  WriteIdentity identity;
  const auto kind = static_cast<IdentityKind>(in.Fixed8());
  if (kind == IdentityKind::kNone) return identity;
  if (kind != IdentityKind::kSession) in.Fail();
  identity.session = SessionToken{
      .shard = ShardId(in.Varint()), .index = LogIndex(in.Varint()), .position = TakeUint32(in)};
  identity.sequence = in.Varint();
  identity.acknowledged_below = in.Varint();
  return identity;
}

// The part of an encoded command that precedes the operation's fields.
struct CommandHead {
  uint64_t keyspace = 0;
  std::string_view user;
  std::string_view after_user;  // the rest of the command
  WriteIdentity identity;
  uint8_t tag = 0;  // 0 if the command is malformed
};

CommandHead HeadOf(std::string_view command) {
  Decoder in(command);
  if (!ReadFormat(in, Format::kCommand, kCommandName).ok()) return {};
  const uint64_t keyspace = in.Varint();
  const std::string_view user = in.Varint() == kUserFollows ? in.String() : std::string_view();
  return {.keyspace = keyspace,
          .user = user,
          .after_user = in.rest(),
          .identity = TakeIdentity(in),
          .tag = in.Fixed8()};
}

bool IsPutTag(uint8_t tag) { return tag == Put::kPlain.number || tag == Put::kExpiring.number; }

bool IsFarTtl(uint64_t ttl_ms) {
  constexpr uint64_t kCenturyMs = uint64_t{36'525} * 24 * 60 * 60 * 1000;
  return ttl_ms > kCenturyMs;
}

bool AnyHasFarTtl(const std::vector<SimpleOperation>& operations) {
  return std::ranges::any_of(operations, [](const SimpleOperation& operation) {
    const auto* const put = std::get_if<Put>(&operation);
    return put != nullptr && IsFarTtl(put->ttl_ms);
  });
}

// Version 2 can read a time to live beyond a century, but would apply the command as invalid.
bool HasFarTtl(uint8_t tag, std::string_view command) {
  if (tag != Put::kExpiring.number && tag != CompareAndSwap::kExpiring.number &&
      tag != Batch::kTags[0].number && tag != Txn::kTags[0].number) {
    return false;
  }
  const absl::StatusOr<Command> decoded = DecodeCommand(command);
  if (!decoded.ok()) return false;
  const Operation* const operation = &decoded->operation;
  if (const auto* put = std::get_if<Put>(operation)) return IsFarTtl(put->ttl_ms);
  if (const auto* swap = std::get_if<CompareAndSwap>(operation)) return IsFarTtl(swap->ttl_ms);
  if (const auto* batch = std::get_if<Batch>(operation)) return AnyHasFarTtl(batch->operations);
  const Txn& txn = std::get<Txn>(*operation);
  return AnyHasFarTtl(txn.then) || AnyHasFarTtl(txn.otherwise);
}

}  // namespace

std::string EncodeCommand(const Command& command) {
  constexpr size_t kUsualHeadBytes = 32;
  std::string out;
  if (const auto* put = std::get_if<Put>(&command.operation)) {
    out.reserve(kUsualHeadBytes + put->key.size() + put->value.size());
  }
  PutFormat(out, Format::kCommand);
  PutVarint(out, command.keyspace);
  PutUser(out, command.user);
  PutIdentity(out, command.identity);
  FieldWriter{out}(command.operation);
  return out;
}

absl::StatusOr<Command> DecodeCommand(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kCommand, kCommandName));
  Command command;
  command.keyspace = TakeUint32(in);
  const uint64_t extension = in.Varint();
  if (extension == kUserFollows) {
    command.user = in.String();
    if (command.user.empty()) in.Fail();
  } else if (in.ok() && extension != 0) {
    return absl::UnimplementedError("command uses a field that this build does not know");
  }
  command.identity = TakeIdentity(in);
  FieldReader{in}(command.operation);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kCommandName));
  return command;
}

std::optional<WriteIdentity> IdentityOfPut(std::string_view bytes) {
  const CommandHead head = HeadOf(bytes);
  return IsPutTag(head.tag) ? std::optional(head.identity) : std::nullopt;
}

uint8_t TagNumberOf(std::string_view bytes) { return HeadOf(bytes).tag; }

Handling HandlingOf(std::string_view bytes) { return kLogTags.HandlingOf(HeadOf(bytes).tag); }

uint32_t KeyspaceOf(std::string_view bytes) {
  Decoder in(bytes);
  return ReadFormat(in, Format::kCommand, kCommandName).ok() ? TakeUint32(in) : 0;
}

std::optional<std::string> WithUser(std::string_view bytes, std::string_view user,
                                    uint32_t cluster_version) {
  const bool has_users = cluster_version >= kVersionWithFairShares;
  if (has_users && user.empty()) return std::nullopt;
  if (!has_users) user = {};
  const CommandHead head = HeadOf(bytes);
  if (head.user == user) return std::nullopt;
  // Any write of a cluster-wide session may be the one that registers it.
  const bool is_charged =
      kLogTags.HandlingOf(head.tag).names_user || head.identity.is_cluster_wide();
  if (has_users && !is_charged) return std::nullopt;
  std::string out;
  PutFormat(out, Format::kCommand);
  PutVarint(out, head.keyspace);
  PutUser(out, user);
  out.append(head.after_user);
  return out;
}

void redis::Call::RequireAllReplies(uint32_t cluster_version) {
  requires_all_replies = cluster_version >= kVersionWithRequiredReplies && Writes();
}

uint32_t VersionNeededBy(std::string_view command, uint32_t at_least) {
  constexpr uint32_t kVersionWithSystemRows = 2;
  constexpr uint32_t kVersionWithFarTtls = 3;
  const CommandHead head = HeadOf(command);
  if (IsOtherDatabase(head.keyspace)) at_least = std::max(at_least, kVersionWithDatabases);
  if (!head.user.empty()) at_least = std::max(at_least, kVersionWithFairShares);
  if (head.identity.is_cluster_wide()) at_least = std::max(at_least, kVersionWithClusterSessions);
  if (at_least < kVersionWithFarTtls && HasFarTtl(head.tag, command)) {
    at_least = kVersionWithFarTtls;
  }
  const auto [oldest, newest] = kLogTags[head.tag];
  if (oldest == 0) return kNewestClusterVersion;
  const uint32_t needed =
      std::max({at_least, oldest, head.keyspace == 0 ? 1 : kVersionWithSystemRows});
  if (needed >= newest) return needed;
  const absl::StatusOr<Command> decoded = DecodeCommand(command);
  if (!decoded.ok()) return kNewestClusterVersion;
  return std::max(needed,
                  std::visit([](const auto& one) { return VersionOf(one); }, decoded->operation));
}

bool MayBeAppliedLate(std::string_view payload) {
  const absl::StatusOr<EntryPayload> entry = DecodeEntryPayload(payload);
  return entry.ok() && std::ranges::all_of(entry->commands, [](std::string_view command) {
           return HandlingOf(command).may_be_applied_late;
         });
}

}  // namespace flotilla::kv
