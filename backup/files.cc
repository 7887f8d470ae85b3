#include "backup/files.h"

#include <algorithm>
#include <string_view>

#include "base/crc32c.h"
#include "base/status_macros.h"

namespace flotilla::backup {

namespace {

absl::StatusOr<std::string> ReadFile(Store& store, const std::string& name) {
  absl::StatusOr<std::string> bytes = store.Get(name);
  if (absl::IsNotFound(bytes.status())) return absl::DataLossError(name + " is missing");
  return bytes;
}

absl::Status Damaged(const std::string& name) { return absl::DataLossError(name + " is damaged"); }

}  // namespace

absl::StatusOr<Point> ReadPoint(Store& store, const std::string& name) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, ReadFile(store, name));
  absl::StatusOr<Point> point = DecodePoint(bytes);
  if (point.ok()) return point;
  return Annotate(point.status(), absl::IsDataLoss(point.status()) ? name + " is damaged" : name);
}

absl::StatusOr<std::string> ReadTable(Store& store, const storage::SnapshotFile& table) {
  FLOTILLA_ASSIGN_OR_RETURN(std::string bytes, ReadFile(store, NameOf(table)));
  if (bytes.size() != table.size || Crc32c(bytes) != table.crc32c) return Damaged(NameOf(table));
  return bytes;
}

absl::StatusOr<std::vector<raft::Entry>> LogReader::Read(const LogPiece& piece) {
  if (const std::string name = NameOf(piece); name != name_) {
    FLOTILLA_ASSIGN_OR_RETURN(file_, ReadFile(store_, name));
    name_ = name;
  }
  const std::string_view bytes =
      std::string_view(file_).substr(std::min<uint64_t>(piece.offset, file_.size()), piece.size);
  if (bytes.size() != piece.size || Crc32c(bytes) != piece.crc32c) return Damaged(name_);
  return DecodeEntries(bytes, piece.first);
}

void FileCheck::Add(const Base& base) {
  for (const storage::SnapshotFile& table : base.manifest.files)
    queue_[NameOf(table)].table = table;
}

void FileCheck::Add(const Recipe& recipe) {
  Add(recipe.checkpoint);
  for (const Recipe::Leg& leg : recipe.legs) {
    for (const LogPiece& piece : leg.pieces) Add(piece);
  }
}

void FileCheck::Add(const Point& point) {
  for (const Base& base : point.bases) Add(base);
  for (const LogPiece& piece : point.pieces) Add(piece);
}

absl::StatusOr<uint64_t> FileCheck::CheckNext() {
  const auto& [name, contents] = *queue_.begin();
  uint64_t bytes = 0;
  if (contents.table.has_value()) {
    FLOTILLA_RETURN_IF_ERROR(ReadTable(store_, *contents.table).status());
    bytes = contents.table->size;
  } else if (contents.pieces.empty()) {
    FLOTILLA_RETURN_IF_ERROR(ReadPoint(store_, name).status());
  }
  LogReader log(store_);
  for (const LogPiece& piece : contents.pieces) {
    FLOTILLA_RETURN_IF_ERROR(log.Read(piece).status());
    bytes += piece.size;
  }
  queue_.erase(queue_.begin());
  return bytes;
}

absl::Status FileCheck::CheckAll() {
  while (!empty()) FLOTILLA_RETURN_IF_ERROR(CheckNext().status());
  return absl::OkStatus();
}

}  // namespace flotilla::backup
