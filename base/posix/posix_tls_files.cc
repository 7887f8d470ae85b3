#include "base/posix/posix_tls_files.h"

#include <cstddef>
#include <string>
#include <utility>

#include "base/net/certificate_names.h"
#include "base/posix/posix_small_file.h"
#include "base/status_macros.h"

namespace flotilla {

namespace {

absl::StatusOr<std::string> ReadTlsFile(const std::string& name) {
  // A bundle of all public CAs has about 200 KiB.
  constexpr size_t kMaxBytes = 4 << 20;
  if (name.empty() || IsPemText(name)) return name;
  return ReadSmallFile(name, kMaxBytes);
}

absl::StatusOr<TlsFiles> ReadEachOnce(const TlsFiles& names) {
  TlsFiles contents;
  FLOTILLA_ASSIGN_OR_RETURN(contents.ca_certs, ReadTlsFile(names.ca_certs));
  FLOTILLA_ASSIGN_OR_RETURN(contents.certificate, ReadTlsFile(names.certificate));
  FLOTILLA_ASSIGN_OR_RETURN(contents.key, ReadTlsFile(names.key));
  return contents;
}

}  // namespace

// Kubernetes replaces all files at once by swapping a symbolic link. A swap between two of the
// reads would pair the old certificate with the new key, so this reads until two results agree.
absl::StatusOr<TlsFiles> ReadTlsFiles(const TlsFiles& names) {
  constexpr int kMaxRepeats = 3;
  absl::StatusOr<TlsFiles> contents = ReadEachOnce(names);
  for (int i = 0; i < kMaxRepeats; ++i) {
    const absl::StatusOr<TlsFiles> before = std::exchange(contents, ReadEachOnce(names));
    if (before == contents) break;
  }
  return contents;
}

}  // namespace flotilla
