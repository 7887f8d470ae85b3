#include "cli/backup/tar_stream.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <filesystem>

#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/io/tar_writer.h"

namespace flotilla::cli {

namespace {

absl::Status BrokenArchive(const char* why) {
  return backup::WithHint(absl::DataLossError(why),
                          "copy the archive again, or use another copy of the backup");
}

struct Wrapping {
  std::string_view magic;
  const char* name;
  const char* unwrap;  // a command that writes the contents of a file to standard output
};
constexpr Wrapping kWrappings[] = {
    {"\x1f\x8b", "compressed with gzip", "gzip -dc"},
    {"\x28\xb5\x2f\xfd", "compressed with zstd", "zstd -dc"},
    {"\xfd\x37zXZ", "compressed with xz", "xz -dc"},
    {"BZh", "compressed with bzip2", "bzip2 -dc"},
    {"\x04\x22\x4d\x18", "compressed with lz4", "lz4 -dc"},
    {"age-encryption.org/", "encrypted with age", "age -d -i KEYFILE"},
    {"-----BEGIN PGP MESSAGE", "encrypted with PGP", "gpg -d"},
};

// Says what the input is, given that `start` is not the header of a tar archive.
absl::Status ExplainOtherInput(std::string_view start, const std::string& source) {
  const std::string name = source == "-" ? "standard input" : source;
  const auto refuse = [&](const std::string& what, const std::string& hint) {
    return backup::WithHint(absl::FailedPreconditionError(name + " is " + what), hint);
  };
  for (const Wrapping& wrapping : kWrappings) {
    if (!start.starts_with(wrapping.magic)) continue;
    const std::string unwrap =
        source == "-" ? std::string("... | ") + wrapping.unwrap : wrapping.unwrap + (" " + source);
    return refuse(wrapping.name, unwrap + " | flotilla backup COMMAND -");
  }
  if (start.starts_with("PK\x03\x04") || start.starts_with("7z\xbc\xaf")) {
    return refuse("a zip or 7z archive", "unpack it, and name the backup's directory");
  }
  if (start.starts_with("{\"key\":") || start.starts_with("# flotilla export")) {
    return refuse("an export, not a backup", "flotilla import reads exports");
  }
  if (start.empty()) return refuse("empty", "check the command that was to write the backup");
  return refuse("not a tar archive",
                "name a directory or a tar archive that flotilla backup create has written");
}

// Memory is taken only for bytes that have arrived, whatever size a header claims.
absl::StatusOr<std::string> ReadExactly(std::istream& in, uint64_t size) {
  constexpr uint64_t kStep = 1 << 20;
  std::string bytes;
  while (bytes.size() < size) {
    const size_t before = bytes.size();
    bytes.resize(before + std::min(kStep, size - before));
    if (!in.read(&bytes[before], static_cast<std::streamsize>(bytes.size() - before))) {
      return BrokenArchive("the archive is cut off");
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
  const std::string dir = path.parent_path().filename();
  const std::string name = path.filename();
  const bool is_ours =
      dir == backup::kPointsDir || dir == backup::kTablesDir || dir == backup::kLogDir;
  return is_ours && !name.empty() && !name.starts_with('.') ? JoinPath(dir, name) : "";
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

absl::Status Unpack(std::istream& in, const std::string& source, backup::Store& store) {
  for (bool is_first = true;; is_first = false) {
    std::string block(kTarBlockBytes, '\0');
    block.resize(in.read(block.data(), kTarBlockBytes).gcount());
    const std::string_view header = block;
    const bool is_whole = header.size() == kTarBlockBytes;
    if (is_whole && header.find_first_not_of('\0') == std::string_view::npos) break;
    if (!is_whole || OctalIn(header.substr(148, 8)) != TarChecksum(header)) {
      constexpr size_t kMagicOffset = 257;
      const bool is_tar = !is_first || header.find("ustar", kMagicOffset) == kMagicOffset;
      if (!is_tar) return ExplainOtherInput(header, source);
      return BrokenArchive(is_whole ? "the archive is damaged" : "the archive is cut off");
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
