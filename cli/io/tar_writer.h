// Writes a tar archive (POSIX ustar) piece by piece: each file's TarEntry, and then TarEnd.
#ifndef FLOTILLA_CLI_IO_TAR_WRITER_H_
#define FLOTILLA_CLI_IO_TAR_WRITER_H_

#include <chrono>
#include <string>
#include <string_view>

namespace flotilla::cli {

inline constexpr size_t kTarBlockBytes = 512;

// A file that only its owner may read. The name has at most 100 bytes, the contents under 8 GiB.
std::string TarEntry(std::string_view name, std::string_view contents,
                     std::chrono::system_clock::time_point modified);
std::string TarEnd();

// The value of the checksum field that fits this header block.
unsigned TarChecksum(std::string_view header);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_TAR_WRITER_H_
