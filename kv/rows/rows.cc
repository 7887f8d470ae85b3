#include "kv/rows/rows.h"

#include <algorithm>
#include <limits>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

constexpr char kReplicaPrefix = 0x01;
constexpr char kSessionPrefix = 0x02;
constexpr char kWatermarkPrefix = 0x03;
constexpr char kDataPrefix = 0x10;
constexpr char kDeadlinePrefix = 0x14;
constexpr char kFieldPrefix = 0x15;
constexpr char kDroppedPrefix = 0x16;
constexpr char kOwnerPrefix = 0x17;
constexpr char kLeaseDeadlinePrefix = 0x1b;
constexpr size_t kDataPrefixBytes = 1 + sizeof(uint32_t);

constexpr std::string_view kDataRowName = "data row";
constexpr std::string_view kSessionKeyName = "session row's key";
constexpr std::string_view kSessionRowName = "session row";

void PutOrdered32(std::string& out, uint32_t value) {
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>(value >> shift));
}

std::string DataRowsBegin(uint32_t keyspace) {
  std::string out(1, kDataPrefix);
  PutOrdered32(out, keyspace);
  return out;
}

char PrefixOf(DeadlineIndex index) {
  return index == DeadlineIndex::kKeys ? kDeadlinePrefix : kLeaseDeadlinePrefix;
}

}  // namespace

std::string AppliedRowKey() { return {kReplicaPrefix, 'a'}; }
std::string ShardRowKey() { return {kReplicaPrefix, 's'}; }
std::string PassRowKey() { return {kReplicaPrefix, 'p'}; }

std::string DataRowKey(uint32_t keyspace, std::string_view key) {
  std::string out;
  out.reserve(kDataPrefixBytes + key.size());
  out.push_back(kDataPrefix);
  PutOrdered32(out, keyspace);
  out.append(key);
  return out;
}

std::string DataRowsEnd(uint32_t keyspace) {
  if (keyspace == std::numeric_limits<uint32_t>::max()) return AllDataRowsEnd();
  return DataRowsBegin(keyspace + 1);
}

std::string AllDataRowsBegin() { return std::string(1, kDataPrefix); }
std::string AllDataRowsEnd() { return std::string(1, kDataPrefix + 1); }

std::string_view UserKey(std::string_view row_key) {
  FLOTILLA_CHECK(row_key.size() >= kDataPrefixBytes && row_key.front() == kDataPrefix);
  return row_key.substr(kDataPrefixBytes);
}

uint32_t KeyspaceOfRow(std::string_view row_key) {
  uint32_t keyspace = 0;
  for (const char byte : row_key.substr(1, sizeof(keyspace)))
    keyspace = keyspace << 8 | static_cast<uint8_t>(byte);
  return keyspace;
}

bool IsRowOfDatabase(std::string_view row_key) {
  return row_key.size() >= kDataPrefixBytes && row_key.front() == kDataPrefix &&
         KeyspaceOfRow(row_key) < kDatabaseCount;
}

std::string EncodeDataRow(const DataRow& row) {
  constexpr size_t kLongestHeader = 3 + 10 + 10 + 1;
  std::string out;
  out.reserve(kLongestHeader + row.value.size());
  FLOTILLA_CHECK(!row.is_collection() || row.lease == 0);
  PutFormat(out, row.is_collection() ? Format::kHashRow
                 : row.lease != 0    ? Format::kLeasedDataRow
                                     : Format::kDataRow);
  PutVarint(out, row.version);
  PutVarint(out, row.version - row.created_version);
  PutVarint(out, row.expiry.deadline_ms);
  if (row.expiry.is_set()) PutVarint(out, row.expiry.unix_ms);
  if (row.lease != 0) PutVarint(out, row.lease);
  out.append(row.value);
  return out;
}

absl::StatusOr<DataRow> DecodeDataRow(std::string_view bytes) {
  Decoder in(bytes);
  const bool is_collection = bytes.starts_with(static_cast<char>(Format::kHashRow));
  const bool is_leased = bytes.starts_with(static_cast<char>(Format::kLeasedDataRow));
  const Format format =
      is_collection || is_leased ? static_cast<Format>(bytes[0]) : Format::kDataRow;
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, format, kDataRowName));
  DataRow row{.version = in.Varint()};
  const uint64_t since_creation = in.Varint();
  row.expiry.deadline_ms = in.Varint();
  if (row.expiry.is_set()) row.expiry.unix_ms = in.Varint();
  if (is_leased) row.lease = in.Varint();
  if (!in.ok() || since_creation >= row.version) {
    return absl::DataLossError("data row is malformed");
  }
  row.created_version = row.version - since_creation;
  row.value = in.rest();
  if (is_collection) {
    FLOTILLA_ASSIGN_OR_RETURN(const redis::CollectionHead head, DecodeCollectionHead(row.value));
    row.type = head.type;
  }
  return row;
}

std::string DeadlineRowKey(const DeadlineRowId& id) {
  std::string out;
  out.reserve(1 + sizeof(id.due_ms) + id.data_row_key.size());
  out.push_back(PrefixOf(id.index));
  PutOrdered64(out, id.due_ms);
  out.append(id.data_row_key);
  return out;
}

std::string DeadlineRowsEnd(DeadlineIndex index) {
  return std::string(1, static_cast<char>(PrefixOf(index) + 1));
}

DeadlineRowId DecodeDeadlineRowKey(std::string_view row_key) {
  Decoder in(row_key.substr(1));
  return {
      .due_ms = in.Ordered64(),
      .data_row_key = in.rest(),
      .index = row_key.front() == kDeadlinePrefix ? DeadlineIndex::kKeys : DeadlineIndex::kLeases};
}

std::string EncodeDeadlineRow(const DeadlineRowId& id, uint64_t deadline_ms) {
  FLOTILLA_CHECK_LE(id.due_ms, deadline_ms);
  std::string out;
  if (deadline_ms != id.due_ms) PutVarint(out, deadline_ms - id.due_ms);
  return out;
}

absl::StatusOr<uint64_t> DecodeDeadlineRow(const DeadlineRowId& id, std::string_view bytes) {
  if (bytes.empty()) return id.due_ms;
  Decoder in(bytes);
  const uint64_t deadline_ms = id.due_ms + in.Varint();
  FLOTILLA_RETURN_IF_ERROR(in.Finish("deadline row"));
  return deadline_ms;
}

std::string EncodeCollectionHead(const redis::CollectionHead& head, std::string_view root) {
  std::string out;
  for (const uint64_t number : {head.id, head.fields, head.bytes, head.added})
    PutVarint(out, number);
  if (head.type == ValueType::kHash) return out;
  PutFixed8(out, static_cast<uint8_t>(head.type));
  PutString(out, root);
  return out;
}

absl::StatusOr<redis::CollectionHead> DecodeCollectionHead(std::string_view bytes,
                                                           std::string_view* root) {
  Decoder in(bytes);
  redis::CollectionHead head{
      .id = in.Varint(), .fields = in.Varint(), .bytes = in.Varint(), .added = in.Varint()};
  if (!in.rest().empty()) {
    head.type = static_cast<ValueType>(in.Fixed8());
    if (!IsTreeType(head.type)) in.Fail();
    const std::string_view stored = in.String();
    if (root != nullptr) *root = stored;
  }
  FLOTILLA_RETURN_IF_ERROR(in.Finish("collection row"));
  return head;
}

absl::StatusOr<uint64_t> HashIdOf(const DataRow& row) {
  if (!row.is_collection()) return 0;
  FLOTILLA_ASSIGN_OR_RETURN(const redis::CollectionHead head, DecodeCollectionHead(row.value));
  return head.id;
}

uint64_t BytesOfFields(std::string_view data_row) {
  const absl::StatusOr<DataRow> row = DecodeDataRow(data_row);
  return row.ok() && row->is_collection()
             ? DecodeCollectionHead(row->value).value_or(redis::CollectionHead()).bytes
             : 0;
}

std::string FieldRowsPrefix(uint64_t hash) {
  std::string out(1, kFieldPrefix);
  PutOrdered64(out, hash);
  return out;
}

std::string FieldRowKey(const FieldRowId& id) {
  std::string out = FieldRowsPrefix(id.hash);
  PutOrdered64(out, id.checksum);
  out.append(id.field);
  return out;
}

FieldRowId DecodeFieldRowKey(std::string_view row_key) {
  Decoder in(row_key.substr(1));
  return {.hash = in.Ordered64(), .checksum = in.Ordered64(), .field = in.rest()};
}

std::string FieldRowKey(uint64_t collection, std::string_view name) {
  return FieldRowKey({collection, Crc32c(name), name});
}

std::string EncodeFieldRow(std::string_view value, uint64_t order) {
  std::string row;
  PutVarint(row, order);
  row += value;
  return row;
}

redis::Field DecodeFieldRow(std::string_view row) {
  Decoder in(row);
  const uint64_t order = in.Varint();
  return {.value = in.rest(), .order = order};
}

std::string DroppedRowKey(uint64_t number) {
  std::string out(1, kDroppedPrefix);
  PutOrdered64(out, number);
  return out;
}

std::string EncodeDroppedPages(const DroppedPagesRow& row) {
  std::string out;
  PutFormat(out, Format::kDroppedPagesRow);
  FieldWriter{out}(row.collection, row.dropped.stamp, row.dropped.pages);
  return out;
}

std::optional<DroppedPagesRow> DecodeDroppedPages(std::string_view bytes) {
  Decoder in(bytes);
  if (bytes.starts_with(kFieldPrefix) ||
      !ReadFormat(in, Format::kDroppedPagesRow, "dropped pages").ok())
    return std::nullopt;
  DroppedPagesRow row;
  FieldReader{in}(row.collection, row.dropped.stamp, row.dropped.pages);
  if (!in.ok() || !in.done()) return std::nullopt;
  return row;
}

std::string OwnerRowKey(uint64_t hash) {
  std::string out(1, kOwnerPrefix);
  PutOrdered64(out, hash);
  return out;
}

std::string OwnerRowsEnd() { return std::string(1, kOwnerPrefix + 1); }

uint64_t DecodeOwnerRowKey(std::string_view row_key) {
  return Decoder(row_key.substr(1)).Ordered64();
}

std::string SessionRowsBegin() { return std::string(1, kSessionPrefix); }
std::string SessionRowsEnd() { return std::string(1, kSessionPrefix + 1); }

std::string SessionRowKey(const SessionToken& token, LogIndex entry) {
  std::string out;
  out.reserve(1 + 3 * sizeof(uint64_t) + sizeof(uint32_t));
  out.push_back(kSessionPrefix);
  PutOrdered64(out, token.shard.value());
  PutOrdered64(out, token.index.value());
  PutOrdered32(out, token.position);
  PutOrdered64(out, entry.value());
  return out;
}

absl::StatusOr<SessionRowId> DecodeSessionRowKey(std::string_view row_key) {
  Decoder in(row_key);
  if (in.Fixed8() != kSessionPrefix) in.Fail();
  SessionRowId id;
  id.token.shard = ShardId(in.Ordered64());
  id.token.index = LogIndex(in.Ordered64());
  for (int i = 0; i < 4; ++i) id.token.position = (id.token.position << 8) | in.Fixed8();
  id.entry = LogIndex(in.Ordered64());
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kSessionKeyName));
  return id;
}

std::string EncodeSessionRow(const SessionRow& row) {
  constexpr size_t kLongestHeader = 3 + 5 + 10 + 10;
  std::string out;
  out.reserve(kLongestHeader + row.answers.size());
  PutFormat(out, Format::kSessionRow, row.user);
  PutVarint(out, row.position);
  PutVarint(out, static_cast<uint64_t>(row.time.count()));
  PutVarint(out, row.acknowledged_below);
  out.append(row.answers);
  return out;
}

absl::StatusOr<SessionRow> DecodeSessionRow(std::string_view bytes) {
  Decoder in(bytes);
  RowUser user;
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kSessionRow, kSessionRowName, user));
  const uint64_t position = in.Varint();
  const uint64_t time = in.Varint();
  SessionRow row{.position = static_cast<uint32_t>(position),
                 .time = Duration(static_cast<int64_t>(time)),
                 .acknowledged_below = in.Varint(),
                 .user = user};
  if (!in.ok() || position > std::numeric_limits<uint32_t>::max() || row.time < Duration(0)) {
    return absl::DataLossError("session row is malformed");
  }
  row.answers = in.rest();
  return row;
}

std::string WatermarkRowKey(const WatermarkId& id) {
  std::string out(1, kWatermarkPrefix);
  PutOrdered64(out, id.issuer.value());
  PutFixed8(out, id.user_hash);
  return out;
}

std::string WatermarkRowsEnd() { return std::string(1, kWatermarkPrefix + 1); }

std::string EncodeWatermarkRow(LogIndex index) {
  std::string out;
  PutFormat(out, Format::kWatermarkRow);
  PutVarint(out, index.value());
  return out;
}

absl::StatusOr<Watermark> DecodeWatermarkRow(std::string_view row_key, std::string_view bytes) {
  constexpr std::string_view kName = "session watermark";
  Decoder key(row_key);
  Decoder value(bytes);
  if (key.Fixed8() != kWatermarkPrefix) key.Fail();
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(value, Format::kWatermarkRow, kName));
  const Watermark watermark{{ShardId(key.Ordered64()), key.Fixed8()}, LogIndex(value.Varint())};
  FLOTILLA_RETURN_IF_ERROR(key.Finish(kName));
  FLOTILLA_RETURN_IF_ERROR(value.Finish(kName));
  return watermark;
}

void AppendAnswer(std::string& answers, uint64_t sequence, const CommandResult& result) {
  PutVarint(answers, sequence);
  PutString(answers, EncodeResult(result));
}

absl::StatusOr<std::vector<StoredAnswer>> ListAnswers(std::string_view answers) {
  Decoder in(answers);
  std::vector<StoredAnswer> list;
  while (in.ok() && !in.done()) {
    const size_t offset = answers.size() - in.rest().size();
    list.push_back({.sequence = in.Varint(), .offset = offset});
    in.String();
  }
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kSessionRowName));
  return list;
}

absl::StatusOr<CommandResult> DecodeAnswer(std::string_view answers, const StoredAnswer& answer) {
  Decoder in(answers.substr(std::min(answer.offset, answers.size())));
  const uint64_t sequence = in.Varint();
  const std::string_view result = in.String();
  if (!in.ok() || sequence != answer.sequence) {
    return absl::DataLossError("session row lacks an answer that it had");
  }
  return DecodeResult(result);
}

absl::StatusOr<std::string> WithoutFingerprints(std::string_view answers) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<StoredAnswer> listed, ListAnswers(answers));
  std::string out;
  for (const StoredAnswer& answer : listed) {
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, DecodeAnswer(answers, answer));
    result.fingerprint = 0;
    AppendAnswer(out, answer.sequence, result);
  }
  return out;
}

}  // namespace flotilla::kv
