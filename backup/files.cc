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

}  // namespace flotilla::backup
