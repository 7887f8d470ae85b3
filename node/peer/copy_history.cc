#include "node/peer/copy_history.h"

#include "base/field_codec.h"
#include "base/limit.h"

namespace flotilla::node {

namespace {

constexpr RecordFormat kCopyHistoryFormat{'e', 3, "descent"};

void CopyHistoryFields(auto& history, auto& codec) {
  codec(history.copied_at);
  if (!codec.Since(2)) return AncestorsFields(history.ancestors, codec);
  HistoryFields(history.ancestors, history.log, codec);
  if (codec.Since(3)) codec(history.origins);
}

}  // namespace

Ancestors AncestorsOfCopy(ReplicaId source, Ancestors of_source) {
  if (!of_source.has_value() || of_source->size() >= kAncestorsMax) return std::nullopt;
  of_source->insert(source);
  return of_source;
}

std::string EncodeCopyHistory(const CopyHistory& copy_history) {
  if (!copy_history.ancestors.has_value() && copy_history.log.empty()) return "";
  const uint8_t with_log = copy_history.origins.empty() ? 2 : 3;
  return kCopyHistoryFormat.Write(copy_history.log.empty() ? 1 : with_log, [&](FieldWriter& codec) {
    CopyHistoryFields(copy_history, codec);
  });
}

CopyHistory DecodeCopyHistory(std::string_view bytes, LogIndex log_begins) {
  CopyHistory history;
  const auto fields = [&history](FieldReader& codec) { CopyHistoryFields(history, codec); };
  if (!kCopyHistoryFormat.Read(bytes, fields).ok()) return {.copied_at = log_begins};
  return history;
}

}  // namespace flotilla::node
