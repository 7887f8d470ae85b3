#include "kv/rows/txn_rows.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

struct TxnRowKind {
  char letter;
  Format format;
  std::string_view name;
};
constexpr TxnRowKind kRecordRow{'d', Format::kTxnRecordRow, "record of a transaction"};
constexpr TxnRowKind kHoldRow{'h', Format::kHoldRow, "hold row"};
constexpr TxnRowKind kIntentsRow{'i', Format::kIntentsRow, "row of a transaction's intents"};
constexpr TxnRowKind kLocksRow{'l', Format::kLocksRow, "row of a transaction's locks"};
constexpr TxnRowKind kListRow{'o', Format::kTxnListRow, "list of open transactions"};

struct TxnList {
  std::vector<uint64_t> parts;
  std::vector<uint64_t> records;
  bool has_hold = false;

  static void Fields(auto& self, auto& codec) { codec(self.parts, self.records, self.has_hold); }
};

// The hold and the list have no number, which is 0 here.
std::string TxnRowKey(const TxnRowKind& kind, uint64_t number) {
  std::string key{0x01, kind.letter};
  if (number != 0) PutOrdered64(key, number);
  return key;
}

template <typename T>
void PutTxnRow(const TxnRowKind& kind, uint64_t number, const T& contents, PendingRows& rows) {
  std::string row;
  RowUser user;
  if constexpr (requires { contents.user; }) user = UnlessAnonymous(contents.user);
  PutFormat(row, kind.format, user);
  FieldWriter{row}(contents);
  if constexpr (std::is_same_v<T, TxnPart>) {
    if (contents.is_recorded() || contents.keyspace != 0) {
      FieldWriter{row}(contents.recorded_after, contents.recorded_through);
    }
    if (contents.keyspace != 0) FieldWriter{row}(contents.keyspace);
  }
  rows.Put(TxnRowKey(kind, number), std::move(row));
}

template <typename T>
absl::StatusOr<T> GetTxnRow(const TxnRowKind& kind, uint64_t number, const RowSource& rows) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row,
                            rows.Get(TxnRowKey(kind, number)));
  if (!row.has_value()) return absl::DataLossError("a " + std::string(kind.name) + " is missing");
  Decoder in(*row);
  T contents;
  if constexpr (requires { contents.user; }) {
    RowUser user;
    FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, kind.format, kind.name, user));
    contents.user = user.value_or("");
  } else {
    FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, kind.format, kind.name));
  }
  FieldReader{in}(contents);
  if constexpr (std::is_same_v<T, TxnPart>) {
    if (!in.done()) FieldReader{in}(contents.recorded_after, contents.recorded_through);
    if (!in.done()) FieldReader{in}(contents.keyspace);
  }
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kind.name));
  return contents;
}

}  // namespace

absl::StatusOr<TxnState> LoadTxns(const storage::StateReader& state) {
  const EngineRows rows(state);
  FLOTILLA_ASSIGN_OR_RETURN(const TxnList list, GetTxnRow<TxnList>(kListRow, 0, rows));
  TxnState txns;
  for (const uint64_t number : list.parts) {
    FLOTILLA_ASSIGN_OR_RETURN(TxnPart part, GetTxnRow<TxnPart>(kLocksRow, number, rows));
    part.ComputeFilter();
    txns.parts.push_back(std::make_shared<const TxnPart>(std::move(part)));
  }
  for (const uint64_t number : list.records) {
    FLOTILLA_ASSIGN_OR_RETURN(TxnRecord record, GetTxnRow<TxnRecord>(kRecordRow, number, rows));
    txns.records.push_back(std::make_shared<const TxnRecord>(std::move(record)));
  }
  if (list.has_hold) {
    FLOTILLA_ASSIGN_OR_RETURN(Hold hold, GetTxnRow<Hold>(kHoldRow, 0, rows));
    txns.hold = std::make_shared<const Hold>(std::move(hold));
  }
  return txns;
}

absl::StatusOr<std::vector<Intent>> TxnRows::IntentsOf(const TxnPart& part,
                                                       const RowSource& rows) const {
  if (!part.HasIntents()) return std::vector<Intent>();
  const auto unwritten = unwritten_parts_.find(part.number);
  if (unwritten != unwritten_parts_.end()) return unwritten->second;
  return GetTxnRow<std::vector<Intent>>(kIntentsRow, part.number, rows);
}

void TxnRows::AddPart(TxnPart part, std::vector<Intent> intents) {
  FLOTILLA_CHECK(state_.parts.empty() || state_.parts.back()->number < part.number);
  FLOTILLA_CHECK_EQ(part.HasIntents(), !intents.empty());
  unwritten_parts_.emplace(part.number, std::move(intents));
  part.ComputeFilter();
  state_.parts.push_back(std::make_shared<const TxnPart>(std::move(part)));
  list_has_changed_ = true;
}

void TxnRows::ReplacePart(TxnPart part, PendingRows& rows) {
  if (!unwritten_parts_.contains(part.number)) PutTxnRow(kLocksRow, part.number, part, rows);
  const auto found = std::ranges::find(state_.parts, part.number, &TxnPart::number);
  FLOTILLA_CHECK(found != state_.parts.end());
  *found = std::make_shared<const TxnPart>(std::move(part));
}

void TxnRows::RemovePart(const TxnPart& part, PendingRows& rows) {
  if (unwritten_parts_.erase(part.number) == 0) {
    if (part.HasIntents()) rows.Delete(TxnRowKey(kIntentsRow, part.number));
    rows.Delete(TxnRowKey(kLocksRow, part.number));
  }
  const auto found = std::ranges::find(state_.parts, part.number, &TxnPart::number);
  FLOTILLA_CHECK(found != state_.parts.end());
  state_.parts.erase(found);
  list_has_changed_ = true;
}

void TxnRows::PutRecord(TxnRecord record, PendingRows& rows) {
  auto place = std::ranges::find(state_.records, record.id, &TxnRecord::id);
  if (place == state_.records.end()) {
    place = state_.records.emplace(place);
    ++unwritten_records_;
  } else if (IsWritten(place)) {
    PutTxnRow(kRecordRow, record.id.number, record, rows);
  }
  *place = std::make_shared<const TxnRecord>(std::move(record));
  list_has_changed_ = true;
}

void TxnRows::RemoveRecord(const TxnId& id, PendingRows& rows) {
  const auto found = std::ranges::find(state_.records, id, &TxnRecord::id);
  FLOTILLA_CHECK(found != state_.records.end());
  if (IsWritten(found)) {
    rows.Delete(TxnRowKey(kRecordRow, id.number));
  } else {
    --unwritten_records_;
  }
  state_.records.erase(found);
  list_has_changed_ = true;
}

void TxnRows::PutHold(Hold hold, PendingRows& rows) {
  PutTxnRow(kHoldRow, 0, hold, rows);
  state_.hold = std::make_shared<const Hold>(std::move(hold));
  list_has_changed_ = true;
}

void TxnRows::RemoveHold(PendingRows& rows) {
  rows.Delete(TxnRowKey(kHoldRow, 0));
  state_.hold = nullptr;
  list_has_changed_ = true;
}

void TxnRows::EndBatch(PendingRows& rows) {
  if (!std::exchange(list_has_changed_, false)) return;
  for (const auto& part : std::span(state_.parts).last(unwritten_parts_.size())) {
    const std::vector<Intent>& intents = unwritten_parts_.at(part->number);
    if (!intents.empty()) PutTxnRow(kIntentsRow, part->number, intents, rows);
    PutTxnRow(kLocksRow, part->number, *part, rows);
  }
  unwritten_parts_.clear();
  for (const auto& record : std::span(state_.records).last(std::exchange(unwritten_records_, 0))) {
    PutTxnRow(kRecordRow, record->id.number, *record, rows);
  }
  if (state_.empty()) return rows.Delete(TxnRowKey(kListRow, 0));
  TxnList list{.parts = {}, .records = {}, .has_hold = state_.hold != nullptr};
  for (const auto& part : state_.parts) list.parts.push_back(part->number);
  for (const auto& record : state_.records) list.records.push_back(record->id.number);
  PutTxnRow(kListRow, 0, list, rows);
}

}  // namespace flotilla::kv
