#include "storage/wal/log_items.h"

#include <array>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "raft/message_codec.h"

namespace flotilla::storage {

namespace {

constexpr uint8_t kItemHasCopyHistory = 0x80;
constexpr uint8_t kItemHasOutline = 0x40;
// The length field counts the bytes that follow it.
constexpr size_t kLengthOffset = 2;
constexpr size_t kLengthEnd = kLengthOffset + 4;

// Seeds an entry's checksum with its group, so a frame read for another group fails the check.
uint32_t FrameSeed(ShardId group) {
  std::array<char, 8> bytes;
  StoreFixed64(bytes.data(), group.value());
  return Crc32c({bytes.data(), bytes.size()});
}

std::optional<raft::HardState> TakeHardState(Decoder& in) {
  if (in.Fixed8() == 0) return std::nullopt;
  raft::HardState hard_state;
  hard_state.term = Term(in.Varint());
  hard_state.vote = ReplicaId(in.Varint());
  hard_state.commit = LogIndex(in.Varint());
  return hard_state;
}

absl::StatusOr<GroupState> TakeGroupState(Decoder& in, bool has_copy_history) {
  GroupState state;
  state.replica = ReplicaId(in.Varint());
  state.lowest_allowed = ReplicaId(in.Varint());
  state.generation = Generation(in.Varint());
  state.hard_state = TakeHardState(in).value_or(raft::HardState());
  FLOTILLA_ASSIGN_OR_RETURN(state.snapshot, raft::DecodeSnapshotMeta(in.String()));
  state.engine_note = std::string(in.String());
  if (has_copy_history) state.copy_history = std::string(in.String());
  return state;
}

absl::StatusOr<EntryOutline> TakeOutline(Decoder& in, LogIndex snapshot) {
  EntryOutline outline;
  outline.suspect = in.Fixed8() != 0;
  outline.discarded_at = in.Varint();
  outline.last_index = snapshot;
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    outline.terms.push_back({.first = outline.last_index.next(), .term = Term(in.Varint())});
    const uint64_t entries = in.Varint();
    if (entries == 0 || entries >= UINT64_MAX - outline.last_index.value()) {
      return absl::DataLossError("outline has an impossible number of entries");
    }
    outline.last_index = outline.last_index + entries;
  }
  return outline;
}

void TakeIndexRecord(Decoder& in, bool has_tails, std::vector<IndexLine>& index_record) {
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    IndexLine& line = index_record.emplace_back();
    line.group = ShardId(in.Varint());
    line.sequence = in.Varint();
    line.replica = ReplicaId(in.Varint());
    line.lowest_allowed = ReplicaId(in.Varint());
    if (!has_tails) continue;
    line.tail = PlainTail{
        .items = in.Varint(), .last_index = LogIndex(in.Varint()), .commit = LogIndex(in.Varint())};
  }
}

absl::Status TakeEntries(std::string_view batch, ShardId group, Decoder& in,
                         std::vector<EntryFrame>& entries) {
  const uint64_t count = in.Varint();
  entries.reserve(std::min<uint64_t>(count, in.rest().size()));
  for (uint64_t i = 0; i < count; ++i) {
    const size_t at = static_cast<size_t>(in.rest().data() - batch.data());
    FLOTILLA_ASSIGN_OR_RETURN(EntryFrame frame, DecodeEntryFrame(group, in));
    frame.offset = static_cast<uint32_t>(at);
    entries.push_back(frame);
  }
  return absl::OkStatus();
}

bool HasEntries(ItemKind kind) {
  return kind == ItemKind::kAppend || kind == ItemKind::kRewrite ||
         kind == ItemKind::kRestatement || kind == ItemKind::kRestore;
}

absl::Status TakeKindAndFlags(uint8_t kind, uint8_t flags, ItemHeader& header) {
  if (kind < static_cast<uint8_t>(ItemKind::kAppend) ||
      kind > static_cast<uint8_t>(ItemKind::kSummary)) {
    return absl::UnimplementedError("log item is of unknown kind " + std::to_string(kind));
  }
  header.kind = static_cast<ItemKind>(kind);
  header.has_copy_history = (flags & kItemHasCopyHistory) != 0;
  header.has_outline = (flags & kItemHasOutline) != 0;
  const bool needs_outline =
      header.kind == ItemKind::kRestatement || header.kind == ItemKind::kSummary;
  const bool may_have_outline = !IsRecord(header.kind) || header.kind == ItemKind::kRewrite;
  const int known = (HasGroupState(header.kind) ? kItemHasCopyHistory : 0) |
                    (may_have_outline ? kItemHasOutline : 0);
  if ((flags & ~known) != 0 || (needs_outline && !header.has_outline)) {
    return absl::UnimplementedError("log item has unknown flags " + std::to_string(flags));
  }
  return absl::OkStatus();
}

}  // namespace

std::string_view ItemKindName(ItemKind kind) {
  switch (kind) {
    case ItemKind::kAppend:
      return "append";
    case ItemKind::kCompact:
      return "compact";
    case ItemKind::kSnapshot:
      return "snapshot";
    case ItemKind::kReplicaCreated:
      return "replica_created";
    case ItemKind::kTombstone:
      return "tombstone";
    case ItemKind::kRewrite:
      return "rewrite";
    case ItemKind::kSuspect:
      return "suspect";
    case ItemKind::kIndexRecord:
      return "census";
    case ItemKind::kRestatement:
      return "restatement";
    case ItemKind::kRestore:
      return "restore";
    case ItemKind::kSummary:
      return "summary";
  }
  return "unknown";
}

bool IsRecord(ItemKind kind) {
  return kind != ItemKind::kIndexRecord && kind != ItemKind::kRestatement &&
         kind != ItemKind::kSummary;
}

bool ReplacesEverything(ItemKind kind) {
  return kind == ItemKind::kSnapshot || kind == ItemKind::kReplicaCreated ||
         kind == ItemKind::kTombstone || kind == ItemKind::kRewrite || kind == ItemKind::kSuspect;
}

bool DiscardsEntries(ItemKind kind) {
  return ReplacesEverything(kind) && kind != ItemKind::kRewrite;
}

bool HasGroupState(ItemKind kind) {
  return kind == ItemKind::kCompact || kind == ItemKind::kRestatement ||
         (ReplacesEverything(kind) && kind != ItemKind::kTombstone);
}

bool IsLifecycle(ItemKind kind) {
  return kind == ItemKind::kReplicaCreated || kind == ItemKind::kTombstone;
}

size_t BeginItem(const ItemHeader& header, std::string& batch) {
  const size_t began = batch.size();
  PutFixed8(batch, static_cast<uint8_t>(header.kind));
  PutFixed8(batch, static_cast<uint8_t>((header.has_copy_history ? kItemHasCopyHistory : 0) |
                                        (header.has_outline ? kItemHasOutline : 0)));
  PutFixed32(batch, 0);  // the length's place
  PutVarint(batch, header.group.value());
  PutVarint(batch, header.sequence);
  PutVarint(batch, header.replica.value());
  return began;
}

void EndItem(size_t began, std::string& batch) {
  const size_t length = batch.size() - began - kLengthEnd;
  FLOTILLA_CHECK_LE(length, UINT32_MAX);
  StoreFixed32(batch.data() + began + kLengthOffset, static_cast<uint32_t>(length));
}

void PutHardState(const std::optional<raft::HardState>& hard_state, std::string& batch) {
  PutFixed8(batch, hard_state.has_value() ? 1 : 0);
  if (!hard_state.has_value()) return;
  PutVarint(batch, hard_state->term.value());
  PutVarint(batch, hard_state->vote.value());
  PutVarint(batch, hard_state->commit.value());
}

void PutGroupState(const GroupState& state, std::string& batch) {
  PutVarint(batch, state.replica.value());
  PutVarint(batch, state.lowest_allowed.value());
  PutVarint(batch, state.generation.value());
  PutHardState(state.hard_state, batch);
  PutString(batch, raft::EncodeSnapshotMeta(state.snapshot));
  PutString(batch, state.engine_note);
  if (!state.copy_history.empty()) PutString(batch, state.copy_history);
}

void PutOutline(const EntryOutline& outline, std::string& batch) {
  const std::vector<TermStart>& terms = outline.terms;
  PutFixed8(batch, outline.suspect ? 1 : 0);
  PutVarint(batch, outline.discarded_at);
  PutVarint(batch, terms.size());
  for (size_t i = 0; i < terms.size(); ++i) {
    const LogIndex end = i + 1 < terms.size() ? terms[i + 1].first : outline.last_index.next();
    PutVarint(batch, terms[i].term.value());
    PutVarint(batch, end - terms[i].first);
  }
}

void PutIndexLine(const IndexLine& line, std::string& batch) {
  PutVarint(batch, line.group.value());
  PutVarint(batch, line.sequence);
  PutVarint(batch, line.replica.value());
  PutVarint(batch, line.lowest_allowed.value());
  if (!line.tail.has_value()) return;
  PutVarint(batch, line.tail->items);
  PutVarint(batch, line.tail->last_index.value());
  PutVarint(batch, line.tail->commit.value());
}

uint32_t PutEntryFrame(ShardId group, const raft::Entry& entry, std::string& batch) {
  const size_t began = batch.size();
  const std::string_view payload = View(entry.payload);
  PutFixed32(batch, 0);  // the checksum's place
  PutVarint(batch, entry.index.value());
  PutVarint(batch, entry.term.value());
  PutFixed8(batch, static_cast<uint8_t>(entry.kind));
  PutString(batch, payload);
  const std::string_view covered = std::string_view(batch).substr(began + 4);
  StoreFixed32(batch.data() + began, ExtendCrc32c(FrameSeed(group), covered));
  return static_cast<uint32_t>(batch.size() - began);
}

absl::StatusOr<EntryFrame> DecodeEntryFrame(ShardId group, Decoder& in) {
  const uint32_t crc = in.Fixed32();
  const std::string_view covered = in.rest();
  EntryFrame frame;
  frame.index = LogIndex(in.Varint());
  frame.term = Term(in.Varint());
  const uint8_t kind = in.Fixed8();
  frame.payload = in.String();
  if (!in.ok()) return absl::DataLossError("entry is cut short");
  const size_t covered_bytes = covered.size() - in.rest().size();
  if (ExtendCrc32c(FrameSeed(group), covered.substr(0, covered_bytes)) != crc) {
    return absl::DataLossError("entry is damaged");
  }
  if (kind < static_cast<uint8_t>(raft::EntryKind::kNoop) ||
      kind > static_cast<uint8_t>(raft::EntryKind::kConfiguration)) {
    return absl::UnimplementedError("entry is of unknown kind " + std::to_string(kind));
  }
  frame.kind = static_cast<raft::EntryKind>(kind);
  frame.bytes = static_cast<uint32_t>(4 + covered_bytes);
  return frame;
}

raft::Entry ToEntry(const EntryFrame& frame) {
  raft::Entry entry{.index = frame.index, .term = frame.term, .kind = frame.kind, .payload = {}};
  if (!frame.payload.empty()) entry.payload = MakeBytes(std::string(frame.payload));
  return entry;
}

absl::StatusOr<Item> DecodeItem(std::string_view batch, Decoder& in) {
  Item item;
  const uint8_t kind = in.Fixed8();
  const uint8_t flags = in.Fixed8();
  Decoder body(in.Raw(in.Fixed32()));
  if (!in.ok()) return absl::DataLossError("item is cut short");
  FLOTILLA_RETURN_IF_ERROR(TakeKindAndFlags(kind, flags, item.header));
  item.header.group = ShardId(body.Varint());
  item.header.sequence = body.Varint();
  item.header.replica = ReplicaId(body.Varint());

  if (item.header.kind == ItemKind::kAppend) {
    item.hard_state = TakeHardState(body);
  } else if (item.header.kind == ItemKind::kTombstone) {
    item.lowest_allowed = ReplicaId(body.Varint());
  } else if (HasGroupState(item.header.kind)) {
    FLOTILLA_ASSIGN_OR_RETURN(item.state, TakeGroupState(body, item.header.has_copy_history));
    if (item.header.has_outline) {
      FLOTILLA_ASSIGN_OR_RETURN(item.outline, TakeOutline(body, item.state->snapshot.index));
    }
  } else if (!IsRecord(item.header.kind)) {
    TakeIndexRecord(body, item.header.has_outline, item.index_record);
  }
  if (HasEntries(item.header.kind)) {
    FLOTILLA_RETURN_IF_ERROR(TakeEntries(batch, item.header.group, body, item.entries));
  }
  FLOTILLA_RETURN_IF_ERROR(body.Finish("log item"));
  return item;
}

}  // namespace flotilla::storage
