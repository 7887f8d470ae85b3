#include "tests/simulation/upgrade/released_formats.h"

#include <algorithm>
#include <array>
#include <variant>

#include "base/coding.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "kv/formats.h"
#include "kv/rows/rows.h"

namespace flotilla::simulation {

namespace {

// The greatest number that each released cluster version knows.
using Released = std::array<uint8_t, kv::kNewestClusterVersion - 1>;
constexpr Released kEnvelopeItems = {22, 24, 34, 43};
constexpr Released kOperationTags = {15, 21, 44, 47};
constexpr Released kResultCodes = {13, 14, 21, 21};
constexpr Released kPayloadVersions = {1, 2, 3, 4};
constexpr Released kAppliedRowVersions = {2, 3, 7, 8};
constexpr Released kShardRowVersions = {2, 3, 3, 3};
constexpr Released kChargedRowVersions = {1, 1, 1, 2};  // of rows that can name a user
constexpr Released kFirstVersionOnly = {1, 1, 1, 1};

uint32_t FirstWith(const Released& released, uint8_t number) {
  return 1 + std::ranges::count_if(released, [number](uint8_t last) { return last < number; });
}

// The bytes begin with a format's kind and version.
uint32_t FirstWithHeader(const Released& released, std::string_view bytes) {
  Decoder in(bytes);
  in.Fixed8();
  return FirstWith(released, in.Fixed8());
}

// The head is read here, so that a wrong tag table in the store shows.
uint32_t VersionOfCommand(std::string_view command) {
  constexpr int kNumbersOfASession = 5;
  constexpr uint64_t kUserFollows = 1;
  Decoder in(command);
  in.Fixed8();
  const uint32_t of_format = FirstWith(kFirstVersionOnly, in.Fixed8());
  in.Fixed8();  // the header's flags
  const uint64_t keyspace = in.Varint();
  const uint32_t of_named = keyspace == kv::kSystemKeyspace ? 2 : 4;
  const uint32_t of_keyspace = keyspace == 0 ? 1 : of_named;
  const uint64_t extension = in.Varint();
  if (extension == kUserFollows) in.String();
  const uint32_t of_extension = extension == 0 ? 1 : extension == kUserFollows ? 4 : 5;
  for (int left = in.Fixed8() == 0 ? 0 : kNumbersOfASession; left > 0; --left) in.Varint();
  const uint32_t of_tag = FirstWith(kOperationTags, in.Fixed8());
  return std::max({of_format, of_keyspace, of_extension, of_tag, kv::VersionNeededBy(command)});
}

uint32_t VersionOfSessionRow(std::string_view row) {
  const std::string_view answers = kv::DecodeSessionRow(row).value().answers;
  const bool has_fingerprints = kv::WithoutFingerprints(answers).value() != answers;
  return has_fingerprints ? 5 : FirstWithHeader(kChargedRowVersions, row);
}

uint32_t VersionOfRecord(const sharding::NodeRecord& record) {
  if (!record.redis_cluster_address.empty() || !record.host.empty()) return 3;
  return record.redis_address.empty() ? 1 : 2;
}

uint32_t VersionOfContents(const node::PeerItem& item) {
  if (const auto* write = std::get_if<node::ForwardedWrite>(&item)) {
    return VersionOfCommand(View(write->request.command));
  }
  if (const auto* read = std::get_if<node::ForwardedRead>(&item)) {
    return kv::VersionNeededBy(read->request.read);
  }
  if (const auto* answer = std::get_if<node::WriteAnswer>(&item)) {
    return FirstWith(kResultCodes, static_cast<uint8_t>(answer->reply.result.code));
  }
  if (const auto* offer = std::get_if<node::SnapshotOffer>(&item)) {
    return FirstWithHeader(kFirstVersionOnly, offer->manifest);
  }
  if (const auto* report = std::get_if<node::MetadataReport>(&item)) {
    return VersionOfRecord(report->self);
  }
  if (const auto* broadcast = std::get_if<node::Broadcast>(&item)) {
    return broadcast->kind == node::Broadcast::Kind::kLastHeard ? 5 : 4;
  }
  uint32_t version = 1;
  const auto* update = std::get_if<node::MetadataUpdate>(&item);
  if (update == nullptr || !update->news.has_value()) return version;
  if (update->news->settings.keep_subscribers) version = 5;
  for (const auto& record : update->news->nodes)
    version = std::max(version, VersionOfRecord(record));
  return version;
}

}  // namespace

uint32_t VersionOfEntry(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return 1;
  const auto payload = kv::DecodeEntryPayload(View(entry.payload));
  if (!payload.ok()) return kv::kNewestClusterVersion;
  uint32_t version = FirstWithHeader(kPayloadVersions, View(entry.payload));
  for (const std::string_view command : payload->commands) {
    version = std::max(version, VersionOfCommand(command));
  }
  return version;
}

uint32_t VersionOfItem(const node::PeerItem& item) {
  if (const auto* message = std::get_if<raft::Message>(&item)) {
    uint32_t version = 1;
    const auto* append = std::get_if<raft::AppendRequest>(&message->body);
    if (append == nullptr) return version;
    for (const auto& entry : append->entries) version = std::max(version, VersionOfEntry(entry));
    return version;
  }
  // An item's kind depends on its fields. It follows the three bytes of the envelope's header.
  node::EnvelopeWriter alone;
  alone.Add(item, MonoTime());
  const auto kind = static_cast<uint8_t>(alone.Take()[3]);
  return std::max(FirstWith(kEnvelopeItems, kind), VersionOfContents(item));
}

uint32_t VersionOfLogItem(std::string_view kind) {
  constexpr std::array<std::string_view, 7> kFirst = {
      "append", "compact", "snapshot", "replica_created", "tombstone", "rewrite", "suspect"};
  if (std::ranges::count(kFirst, kind) > 0) return 1;
  return kind == "census" ? 2 : kv::kNewestClusterVersion;
}

uint32_t VersionOfRow(std::string_view key, std::string_view value) {
  if (key == "\1a") return FirstWithHeader(kAppliedRowVersions, value);
  if (key == "\1s") return FirstWithHeader(kShardRowVersions, value);
  if (key == "\1p") return 3;
  const bool is_hash = value.starts_with(static_cast<char>(kv::Format::kHashRow));
  if (key.front() == 0x10 && is_hash && kv::IsTreeType(kv::DecodeDataRow(value).value().type))
    return 4;
  if (key.front() == 0x16 && kv::DecodeDroppedPages(value).has_value()) return 4;
  switch (key.front()) {
    case 0x02:  // a session
      return VersionOfSessionRow(value);
    case 0x10:  // a key
      return std::max<uint32_t>(FirstWithHeader(kFirstVersionOnly, value), is_hash ? 2 : 1);
    case 0x14:  // a deadline
    case 0x15:  // a field
    case 0x16:  // a dropped hash
      return 2;
    case 0x01:  // a transaction or a hold
    case 0x12:  // a lease
    case 0x18:  // a kept range
      return std::max<uint32_t>(FirstWithHeader(kChargedRowVersions, value), 3);
    case 0x13:  // a change
      return std::max<uint32_t>(FirstWithHeader(kFirstVersionOnly, value), 3);
    case 0x17:  // the owner of a hash
      return 3;
    case 0x03:  // a watermark of cluster-wide sessions
    case 0x19:  // the usage of leases
    case 0x1a:  // a saved change
      return std::max<uint32_t>(FirstWithHeader(kFirstVersionOnly, value), 4);
    case 0x1b:  // the deadline of a lease
      return 4;
    default:
      return kv::kNewestClusterVersion;
  }
}

}  // namespace flotilla::simulation
