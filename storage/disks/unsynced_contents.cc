#include "storage/disks/unsynced_contents.h"

#include <algorithm>
#include <iterator>

#include "base/status_macros.h"

namespace flotilla::storage {

void UnsyncedContents::Write(uint64_t offset, std::string_view data) {
  if (data.empty()) return;
  auto next = pieces_.upper_bound(offset);
  auto piece = next == pieces_.begin() ? pieces_.end() : std::prev(next);
  // What is appended goes to the piece that ends there.
  if (piece == pieces_.end() || piece->first + piece->second.size() < offset) {
    piece = pieces_.emplace_hint(next, offset, std::string());
  }
  std::string& bytes = piece->second;
  const size_t before = bytes.size();
  bytes.replace(offset - piece->first, data.size(), data);
  held_bytes_ += bytes.size() - before;
  while (next != pieces_.end() && next->first <= piece->first + bytes.size()) {
    const std::string& other = next->second;
    const size_t covered =
        std::min<uint64_t>(piece->first + bytes.size() - next->first, other.size());
    bytes.append(other, covered);
    held_bytes_ -= covered;
    next = pieces_.erase(next);
  }
  size_ = std::max(size_, offset + data.size());
}

void UnsyncedContents::Truncate(uint64_t size) {
  size_ = size;
  kept_ = std::min(kept_, size);
  auto piece = pieces_.lower_bound(size);
  while (piece != pieces_.end()) {
    held_bytes_ -= piece->second.size();
    piece = pieces_.erase(piece);
  }
  if (pieces_.empty()) return;
  auto& [offset, bytes] = *std::prev(pieces_.end());
  if (offset + bytes.size() <= size) return;
  held_bytes_ -= offset + bytes.size() - size;
  bytes.resize(size - offset);
}

absl::StatusOr<std::string> UnsyncedContents::Read(const File& file, uint64_t offset,
                                                   size_t size) const {
  if (offset >= size_) return std::string();
  const uint64_t end = offset + std::min<uint64_t>(size, size_ - offset);
  std::string data;
  if (offset < kept_) {
    FLOTILLA_ASSIGN_OR_RETURN(data, file.Read(offset, std::min(end, kept_) - offset));
  }
  data.resize(end - offset);
  auto piece = pieces_.upper_bound(offset);
  if (piece != pieces_.begin()) --piece;
  for (; piece != pieces_.end() && piece->first < end; ++piece) {
    const auto& [begin, bytes] = *piece;
    const uint64_t from = std::max(begin, offset);
    const uint64_t to = std::min(begin + bytes.size(), end);
    if (from < to) bytes.copy(data.data() + (from - offset), to - from, from - begin);
  }
  return data;
}

// A kill in the middle leaves some of it, which is what a power cut may leave as well.
absl::Status UnsyncedContents::MoveInto(File& file) {
  if (kept_ < synced_size_) FLOTILLA_RETURN_IF_ERROR(file.Truncate(kept_));
  for (const auto& [offset, bytes] : pieces_) {
    FLOTILLA_RETURN_IF_ERROR(file.Write(offset, bytes));
  }
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t written, file.Size());
  if (written != size_) FLOTILLA_RETURN_IF_ERROR(file.Truncate(size_));
  *this = UnsyncedContents(size_);
  return absl::OkStatus();
}

}  // namespace flotilla::storage
