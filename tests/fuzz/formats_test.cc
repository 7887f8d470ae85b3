// Fuzzes the binary formats that come from peers and disks. Most samples are golden files, which
// other tests hold equal to the encoders' output.
#include <bit>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/metadata/operation_record.h"
#include "kv/read.h"
#include "kv/result.h"
#include "kv/rows/rows.h"
#include "node/peer/address_codec.h"
#include "node/peer/envelope.h"
#include "node/state/data_dir.h"
#include "raft/message_codec.h"
#include "sharding/node_record.h"
#include "sharding/page_token.h"
#include "sharding/shard_map_codec.h"
#include "storage/leveldb/leveldb_manifest.h"
#include "storage/snapshot/snapshot_files.h"
#include "storage/wal/log_dump.h"
#include "storage/wal/log_format.h"
#include "storage/wal/log_items.h"
#include "tests/fuzz/driver.h"
#include "tests/storage/log_rig.h"
#include "tests/support/golden_file.h"
#include <gtest/gtest.h>

namespace flotilla::fuzz {
namespace {

Samples Golden(Samples names) {
  for (std::string& name : names) name = tests::ReadGoldenFile(name + ".hex");
  return names;
}

// These two carry a mutation past a checksum at the end.
std::string WithoutChecksum(const std::string& bytes) { return bytes.substr(0, bytes.size() - 4); }

Parser WithChecksum(Parser parser) {
  return [parser = std::move(parser)](std::string_view body) {
    parser(body);
    std::string bytes(body);
    PutFixed32(bytes, Crc32c(body));
    return parser(bytes);
  };
}

TEST(Fuzz, SessionToken) {
  Fuzz(Golden({"kv_session_token"}), RoundTrip(kv::DecodeSessionToken, kv::EncodeSessionToken));
}

TEST(Fuzz, KvCommand) {
  Fuzz(Golden({"kv_command", "kv_expiring_put", "kv_expiring_swap", "kv_reap", "kv_redis_call",
               "coordination/kv_renew_lease", "coordination/kv_lock"}),
       RoundTrip(kv::DecodeCommand, kv::EncodeCommand));
}

TEST(Fuzz, KvResult) { Fuzz(Golden({"kv_result"}), RoundTrip(kv::DecodeResult, kv::EncodeResult)); }

TEST(Fuzz, KvReadRequest) {
  Fuzz(Golden({"kv_read_request", "kv_read_request_of_slots", "coordination/kv_read_changes"}),
       RoundTrip(kv::DecodeReadRequest, kv::EncodeReadRequest));
}

TEST(Fuzz, KvReadResult) {
  Fuzz(Golden({"kv_read_result", "kv_read_result_of_scan", "kv_read_result_with_expiry",
               "coordination/kv_read_result_with_changes"}),
       RoundTrip(kv::DecodeReadResult, kv::EncodeReadResult));
}

TEST(Fuzz, KvDataRow) {
  Fuzz(Golden({"kv_data_row", "kv_expiring_hash_row", "coordination/kv_leased_data_row"}),
       RoundTrip(kv::DecodeDataRow, kv::EncodeDataRow));
}

TEST(Fuzz, KvSessionRow) {
  Fuzz(Golden({"kv_session_row"}), RoundTrip(kv::DecodeSessionRow, kv::EncodeSessionRow));
}

TEST(Fuzz, OperationRecord) {
  Fuzz(Golden({"operation_record"}),
       RoundTrip(kv::DecodeOperationRecord, kv::EncodeOperationRecord));
}

TEST(Fuzz, NodeRecord) {
  Fuzz(Golden({"node_record"}), RoundTrip(sharding::DecodeNodeRecord, sharding::EncodeNodeRecord));
}

TEST(Fuzz, ShardMap) {
  Fuzz(Golden({"shard_map"}), RoundTrip(sharding::DecodeShardMap, sharding::EncodeShardMap));
}

TEST(Fuzz, ShardMapDelta) {
  Fuzz(Golden({"shard_map_delta"}),
       RoundTrip(sharding::DecodeShardMapDelta, sharding::EncodeShardMapDelta));
}

TEST(Fuzz, PeerHello) {
  Fuzz(Golden({"node_hello", "peers/hello_with_progress"}),
       RoundTrip(node::DecodeHello, node::EncodeHello));
}

TEST(Fuzz, RaftConfiguration) {
  Fuzz(Golden({"raft_configuration"}),
       RoundTrip(raft::DecodeConfiguration, raft::EncodeConfiguration));
}

TEST(Fuzz, RaftSnapshotMeta) {
  Fuzz(Golden({"raft_snapshot_meta"}),
       RoundTrip(raft::DecodeSnapshotMeta, raft::EncodeSnapshotMeta));
}

TEST(Fuzz, LevelDBNote) {
  Fuzz(Golden({"leveldb_note"}),
       RoundTrip(storage::DecodeManifestPosition, storage::EncodeManifestPosition));
}

TEST(Fuzz, WalSegmentHeader) {
  Fuzz(Golden({"wal_segment_header"}),
       RoundTrip(storage::DecodeSegmentHeader, storage::EncodeSegmentHeader));
}

TEST(Fuzz, KvEntryPayload) {
  Fuzz(Golden({"kv_entry_payload", "kv_entry_payload_with_elapsed"}), [](std::string_view input) {
    kv::MayBeAppliedLate(input);
    return kv::DecodeEntryPayload(input).ok();
  });
}

TEST(Fuzz, KvStateRows) {
  Fuzz(Golden({"kv_applied_row", "kv_applied_row_after_splits", "kv_applied_row_with_upkeep",
               "kv_shard_row", "kv_shard_row_after_splits"}),
       [](std::string_view input) {
         kv::AppliedState state;
         return kv::DecodeAppliedRow(input, &state).ok() || kv::DecodeShardRow(input, &state).ok();
       });
}

TEST(Fuzz, PageToken) {
  const auto decode = [](std::string_view token) { return sharding::DecodePageToken(token, 7); };
  const auto encode = [](std::string_view key) { return sharding::EncodePageToken(7, key); };
  Fuzz({encode("resume")}, RoundTrip(decode, encode));
}

TEST(Fuzz, NodeIdentity) {
  Fuzz({WithoutChecksum(tests::ReadGoldenFile("node_identity.hex"))},
       WithChecksum(RoundTrip(node::DecodeIdentity, node::EncodeIdentity)));
}

TEST(Fuzz, SnapshotManifest) {
  Fuzz({WithoutChecksum(tests::ReadGoldenFile("snapshot_manifest.hex"))},
       WithChecksum(RoundTrip(storage::DecodeSnapshotManifest, storage::EncodeSnapshotManifest)));
}

absl::StatusOr<std::string> RecodeRaftMessages(std::string_view input) {
  std::string encoded;
  for (Decoder in(input); !in.rest().empty();) {
    FLOTILLA_ASSIGN_OR_RETURN(const raft::Message message, raft::DecodeMessage(in));
    raft::EncodeMessage(message, encoded);
  }
  return encoded;
}

TEST(Fuzz, RaftMessages) {
  Fuzz(Golden({"raft_messages"}), RoundTrip(RecodeRaftMessages, std::identity()));
}

absl::StatusOr<std::string> RecodeEnvelope(std::string_view input) {
  const MonoTime now(std::chrono::hours(1));
  node::EnvelopeWriter writer;
  FLOTILLA_RETURN_IF_ERROR(
      node::ReadEnvelope(input, now, [&](const node::PeerItem& item) { writer.Add(item, now); }));
  return writer.Take();
}

TEST(Fuzz, PeerEnvelope) {
  Fuzz(Golden({"node_envelope", "node_split_preparation", "node_directory_reports"}),
       RoundTrip(RecodeEnvelope, std::identity()));
}

TEST(Fuzz, LevelDBManifest) {
  // This whole record (1) adds (7) table 5 to level 1, and deletes (6) it.
  Fuzz({"\1\7\1\5\100\11a-trailer\11z-trailer\6\1\5"}, [](std::string_view record) {
    storage::ReadManifest(record, 0).IgnoreError();
    std::string file;
    PutFixed32(file, std::rotr(Crc32c(record), 15) + 0xa282ead8u);  // LevelDB's mask
    PutFixed16(file, static_cast<uint16_t>(record.size() - 1));
    file += record;
    return storage::ReadManifest(file, file.size()).ok();
  });
}

TEST(Fuzz, WalItems) {
  Fuzz(Golden({"wal_batch", "wal_footer"}), [](std::string_view batch) {
    storage::DecodeBatch(batch).IgnoreError();
    if (batch.size() < storage::kBatchHeaderBytes) return false;
    for (Decoder in(batch.substr(storage::kBatchHeaderBytes)); !in.rest().empty();) {
      if (!storage::DecodeItem(batch, in).ok()) return false;
    }
    return true;
  });
}

// Writes a log, and returns its segment.
std::unique_ptr<File> WriteLog(storage::LogRig& rig) {
  EXPECT_TRUE(rig.Open().ok());
  rig.Queue(storage::kGroup, storage::Create());
  rig.Queue(storage::kGroup, storage::Vote(1, 1));
  rig.Queue(storage::kGroup, storage::Append(1, 3));
  rig.Queue(storage::kGroup, storage::Compact(1));
  rig.Queue(storage::kOtherGroup, storage::Create());
  EXPECT_TRUE(rig.Append(storage::kOtherGroup, storage::TombstoneRecord{ReplicaId(2)}));
  rig.Close();
  return rig.disk().Open(rig.Segments().front(), OpenMode::kReadWrite).value();
}

// Returns whether that log opens once `bytes` have overwritten a part of it.
bool RecoversWith(uint64_t offset, std::string_view bytes) {
  storage::LogRig rig;
  EXPECT_TRUE(WriteLog(rig)->Write(offset, bytes).ok());
  storage::DumpLog(rig.disk(), rig.options().dir, storage::DumpFormat::kJson, [](std::string_view) {
  }).IgnoreError();
  return rig.Open().ok();
}

TEST(Fuzz, WalSegment) {
  storage::LogRig rig;
  const std::string segment = WriteLog(rig)->Read(0, rig.options().segment_bytes).value();
  size_t items = 0;
  for (size_t at = 0; at < segment.size(); at += storage::kLogBlockBytes) {
    const auto batch = storage::DecodeBatch(std::string_view(segment).substr(at));
    if (!batch.ok() || batch->items.empty()) continue;
    items += batch->header.item_count;
    const Parser damaged_then_resealed = [&](std::string_view input) {
      RecoversWith(at, input);
      if (input.size() < storage::kBatchHeaderBytes) return false;
      std::string sealed(input);
      storage::SealBatch(batch->header, sealed);
      return RecoversWith(at, sealed);
    };
    Fuzz({segment.substr(at, storage::kBatchHeaderBytes + batch->items.size())},
         damaged_then_resealed, {.cost = 20});
  }
  EXPECT_GT(items, 0u);
}

}  // namespace
}  // namespace flotilla::fuzz
