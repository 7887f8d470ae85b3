#include "cli/io/tar_writer.h"

#include <cstdint>

#include "base/check.h"

namespace flotilla::cli {

namespace {

constexpr size_t kNameBytes = 100;
constexpr size_t kChecksumAt = 148;
constexpr size_t kChecksumBytes = 8;

// A field holds octal digits and a closing zero byte.
void StoreOctal(std::string& header, size_t at, size_t bytes, uint64_t number) {
  for (size_t digit = bytes - 1; digit-- > 0; number /= 8) {
    header[at + digit] = static_cast<char>('0' + number % 8);
  }
  FLOTILLA_CHECK(number == 0);
}

}  // namespace

unsigned TarChecksum(std::string_view header) {
  unsigned sum = 0;
  for (size_t i = 0; i < header.size(); ++i) {
    const bool is_own_field = i >= kChecksumAt && i < kChecksumAt + kChecksumBytes;
    sum += is_own_field ? ' ' : static_cast<unsigned char>(header[i]);
  }
  return sum;
}

std::string TarEntry(std::string_view name, std::string_view contents,
                     std::chrono::system_clock::time_point modified) {
  FLOTILLA_CHECK(name.size() <= kNameBytes);
  std::string entry(kTarBlockBytes, '\0');
  name.copy(entry.data(), name.size());
  StoreOctal(entry, 100, 8, 0600);  // mode
  StoreOctal(entry, 108, 8, 0);     // owner
  StoreOctal(entry, 116, 8, 0);     // group
  StoreOctal(entry, 124, 12, contents.size());
  StoreOctal(entry, 136, 12, modified.time_since_epoch() / std::chrono::seconds(1));
  entry[156] = '0';  // a regular file
  std::string_view("ustar").copy(&entry[257], 5);
  std::string_view("00").copy(&entry[263], 2);
  StoreOctal(entry, kChecksumAt, kChecksumBytes, TarChecksum(entry));
  entry.append(contents);
  entry.resize((entry.size() + kTarBlockBytes - 1) / kTarBlockBytes * kTarBlockBytes);
  return entry;
}

std::string TarEnd() { return std::string(2 * kTarBlockBytes, '\0'); }

}  // namespace flotilla::cli
