#include "cli/backup/tar_stream.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <filesystem>

#include "base/status_macros.h"
#include "cli/io/tar_writer.h"

namespace flotilla::cli {

namespace {

// Memory is taken only for bytes that have arrived, whatever size a header claims.
absl::StatusOr<std::string> ReadExactly(std::istream& in, uint64_t size) {
  constexpr uint64_t kStep = 1 << 20;
  std::string bytes;
  while (bytes.size() < size) {
    const size_t before = bytes.size();
    bytes.resize(before + std::min(kStep, size - before));
    if (!in.read(&bytes[before], static_cast<std::streamsize>(bytes.size() - before))) {
      return absl::DataLossError("the archive is cut off, or is no tar archive");
    }
  }
  return bytes;
}

uint64_t OctalIn(std::string_view field) {
  field.remove_prefix(std::min(field.find_first_not_of(' '), field.size()));
  uint64_t number = 0;
  (void)std::from_chars(field.data(), field.data() + field.size(), number, 8);
  return number;
}

// Returns the last two parts of the path, or "" unless they name a file of a backup.
std::string NameInBackup(std::string_view field) {
  const std::filesystem::path path(field.substr(0, field.find('\0')));
  const std::string folder = path.parent_path().filename();
  const std::string name = path.filename();
  const bool is_ours = folder == backup::kPointsFolder || folder == backup::kTablesFolder ||
                       folder == backup::kLogFolder;
  return is_ours && !name.empty() && !name.starts_with('.') ? JoinPath(folder, name) : "";
}

}  // namespace

absl::Status TarStore::Put(const std::string& name, std::string_view bytes) {
  return Write(TarEntry(name, bytes, std::chrono::system_clock::now()));
}

absl::Status TarStore::Finish() { return Write(TarEnd()); }

absl::Status TarStore::Write(std::string_view bytes) {
  if ((out_ << bytes).flush().good()) return absl::OkStatus();
  return absl::InternalError("standard output cannot be written");
}

absl::Status Unpack(std::istream& in, backup::Store& store) {
  while (true) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string block, ReadExactly(in, kTarBlockBytes));
    const std::string_view header = block;
    if (header.find_first_not_of('\0') == std::string_view::npos) break;
    if (OctalIn(header.substr(148, 8)) != TarChecksum(header)) {
      return absl::DataLossError("this is no tar archive, or it is compressed or damaged");
    }
    const uint64_t size = OctalIn(header.substr(124, 12));
    const uint64_t padding = -size % kTarBlockBytes;
    const std::string name = NameInBackup(header.substr(0, 100));
    if (header[156] != '0' || name.empty()) {
      // If the archive ends here, reading the next header fails.
      in.ignore(static_cast<std::streamsize>(size + padding));
      continue;
    }
    FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, ReadExactly(in, size));
    FLOTILLA_RETURN_IF_ERROR(ReadExactly(in, padding).status());
    FLOTILLA_RETURN_IF_ERROR(store.Put(name, bytes));
  }
  // The writer of a pipe would otherwise fail on its last blocks.
  in.ignore(1 << 20);
  return absl::OkStatus();
}

}  // namespace flotilla::cli
