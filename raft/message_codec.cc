#include "raft/message_codec.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/bytes.h"
#include "base/field_codec.h"
#include "base/status_macros.h"

namespace flotilla::raft {

namespace {

constexpr uint8_t kMessageKind = 'R';
constexpr uint8_t kMessageVersion = 1;
constexpr RecordFormat kConfigurationFormat{'C', 1, "configuration"};
constexpr RecordFormat kSnapshotMetaFormat{'M', 1, "snapshot"};

absl::Status TakeEntries(Decoder& in, AppendRequest& request) {
  const uint64_t count = in.Varint();
  // No entry is shorter than four bytes.
  request.entries.reserve(std::min<uint64_t>(count, in.rest().size() / 4));
  for (uint64_t i = 0; i < count && in.ok(); ++i) {
    FLOTILLA_ASSIGN_OR_RETURN(Entry entry, DecodeEntry(in));
    request.entries.push_back(std::move(entry));
  }
  return absl::OkStatus();
}

}  // namespace

void EncodeMessage(const Message& message, std::string& out) {
  PutFormatHeader(out, kMessageKind, kMessageVersion);
  FieldWriter codec(out);
  codec(message.group, message.from, message.to, message.term);
  codec.ByPosition(message.body);
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    codec.List(append->entries, [&out](const Entry& entry) { EncodeEntry(entry, out); });
  }
}

absl::StatusOr<Message> DecodeMessage(Decoder& in) {
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kMessageKind, kMessageVersion, "raft message"));
  Message message;
  FieldReader codec(in);
  codec(message.group, message.from, message.to, message.term);
  if (!codec.ByPosition(message.body)) return absl::DataLossError("raft message: unknown body");
  if (auto* append = std::get_if<AppendRequest>(&message.body)) {
    FLOTILLA_RETURN_IF_ERROR(TakeEntries(in, *append));
  }
  if (!in.ok()) return absl::DataLossError("raft message: cut short or malformed");
  return message;
}

std::string EncodeConfiguration(const Configuration& configuration) {
  return kConfigurationFormat.Encode(configuration);
}

absl::StatusOr<Configuration> DecodeConfiguration(std::string_view bytes) {
  return kConfigurationFormat.Decode<Configuration>(bytes);
}

std::string EncodeSnapshotMeta(const SnapshotMeta& meta) {
  return kSnapshotMetaFormat.Encode(meta);
}

absl::StatusOr<SnapshotMeta> DecodeSnapshotMeta(std::string_view bytes) {
  return kSnapshotMetaFormat.Decode<SnapshotMeta>(bytes);
}

void EncodeEntry(const Entry& entry, std::string& out) {
  FieldWriter{out}(entry.index, entry.term, entry.kind);
  PutString(out, View(entry.payload));
}

absl::StatusOr<Entry> DecodeEntry(Decoder& in) {
  Entry entry;
  FieldReader{in}(entry.index, entry.term, entry.kind);
  const std::string_view payload = in.String();
  if (!in.ok()) return absl::DataLossError("log entry: cut short");
  switch (entry.kind) {
    case EntryKind::kNoop:
      if (!payload.empty()) return absl::DataLossError("log entry: a no-op with a payload");
      return entry;
    case EntryKind::kCommand:
    case EntryKind::kConfiguration:
      entry.payload = MakeBytes(std::string(payload));
      return entry;
  }
  return absl::UnimplementedError("log entry: unknown kind");
}

}  // namespace flotilla::raft
