#include "kv/rows/digest.h"

#include <algorithm>
#include <memory>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/coding.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

// A row counts for so much beyond its size, which bounds the rows of a page as well.
constexpr uint64_t kBytesPerRow = 64;

// The two rows about the replica count by their meaning, whichever build has written them.
absl::Status PutValue(std::string& out, std::string_view key, std::string_view value) {
  if (key == AppliedRowKey()) {
    AppliedState state;
    FLOTILLA_RETURN_IF_ERROR(DecodeAppliedRow(value, &state));
    // This estimate changes no answer, and older builds did not keep it.
    state.owned_bytes_max.reset();
    PutString(out, EncodeAppliedRow(state));
  } else if (key == ShardRowKey()) {
    AppliedState state;
    FLOTILLA_RETURN_IF_ERROR(DecodeShardRow(value, &state));
    PutString(out, EncodeShardRow(state));
  } else {
    PutString(out, value);
  }
  return absl::OkStatus();
}

bool AreOfOneKind(std::string_view a, std::string_view b) {
  return a.substr(0, 1) == b.substr(0, 1);
}

}  // namespace

absl::StatusOr<PageDigest> DigestOf(const storage::StateReader& state, const DigestPage& page) {
  PageDigest digest;
  std::string content;
  std::string first;
  uint64_t bytes = 0;
  const std::unique_ptr<storage::RowIterator> rows = state.NewUncachedIterator();
  for (rows->Seek(page.from); rows->Valid(); rows->Next()) {
    const std::string_view key = rows->key();
    const auto excludes = [key](std::string_view bound) {
      return AreOfOneKind(key, bound) && key < bound;
    };
    if (std::ranges::any_of(page.lower_bounds, excludes)) continue;
    if (first.empty()) {
      first = key;
    } else if (bytes >= page.bytes || !AreOfOneKind(first, key)) {
      digest.next = key;
      break;
    }
    PutString(content, key);
    const size_t before = content.size();
    FLOTILLA_RETURN_IF_ERROR(PutValue(content, key, rows->value()));
    bytes += kBytesPerRow + key.size() + content.size() - before;
  }
  FLOTILLA_RETURN_IF_ERROR(rows->status());
  // A CRC would miss just those changes that have passed the engine's own checksums.
  digest.hash = Sha256(content);
  return digest;
}

// The key may come from a damaged row, so nothing about its length is taken for granted.
std::string DescribeRowKey(std::string_view row_key) {
  const auto quoted = [](std::string_view bytes) {
    return '"' + absl::CHexEscape(AbslView(bytes)) + '"';
  };
  if (row_key.empty() || AreOfOneKind(row_key, AppliedRowKey())) return "start";
  if (AreOfOneKind(row_key, SessionRowsBegin())) return "sessions";
  if (AreOfOneKind(row_key, WatermarkRowKey({}))) return "session watermarks";
  if (row_key.starts_with(DataRowKey(0, ""))) return "key " + quoted(UserKey(row_key));
  if (IsRowOfDatabase(row_key)) {
    return "key " + quoted(UserKey(row_key)) + " of database " +
           std::to_string(KeyspaceOfRow(row_key));
  }
  if (row_key.starts_with(DataRowKey(kSystemKeyspace, ""))) {
    return "system key " + quoted(UserKey(row_key));
  }
  if (IsLeaseRowKey(row_key)) return "leases";
  if (AreOfOneKind(row_key, ChangeRowKey(0))) return "history";
  if (AreOfOneKind(row_key, RangeRowKey({}))) return "watched ranges";
  if (AreOfOneKind(row_key, SavedChangeRowKey({}, 0))) return "saved changes";
  if (AreOfOneKind(row_key, LeaseUsageRowKey(std::nullopt))) return "usage of leases";
  if (AreOfOneKind(row_key, DeadlineRowKey({}))) return "deadlines";
  if (AreOfOneKind(row_key, DeadlineRowKey({.index = DeadlineIndex::kLeases})))
    return "deadlines of leases";
  if (AreOfOneKind(row_key, FieldRowKey({}))) return "hash fields";
  if (AreOfOneKind(row_key, DroppedRowKey(0))) return "dropped hashes";
  if (AreOfOneKind(row_key, OwnerRowKey(0))) return "owners of hashes";
  return "row " + quoted(row_key);
}

}  // namespace flotilla::kv
