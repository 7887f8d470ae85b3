// One value of a format with its golden file, for the tests that codec_test.cc runs on all of them.
#ifndef FLOTILLA_TESTS_KV_GOLDEN_CODECS_H_
#define FLOTILLA_TESTS_KV_GOLDEN_CODECS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/status_macros.h"
#include "tests/support/golden_file.h"

namespace flotilla::kv {

struct Codec {
  std::string name;  // of its golden file: kv_<name>.hex
  std::string golden;
  // Decodes and encodes again.
  std::function<absl::StatusOr<std::string>(std::string_view)> recode;
  // A client's own bytes are its own fault.
  absl::StatusCode damaged = absl::StatusCode::kDataLoss;
  absl::StatusCode newer = absl::StatusCode::kUnimplemented;
  uint8_t newest_version = 1;
  // Formats whose last field is whatever is left cannot tell when that is cut.
  bool open_ended = false;
  std::string dir;  // within tests/golden

  std::string ReadGolden() const { return tests::ReadGoldenFile(dir + "kv_" + name + ".hex"); }
};

template <auto kDecode, auto kEncode>
absl::StatusOr<std::string> Recode(std::string_view bytes) {
  FLOTILLA_ASSIGN_OR_RETURN(const auto value, kDecode(bytes));
  return kEncode(value);
}

std::vector<Codec> TxnCodecs();

}  // namespace flotilla::kv

#endif  // FLOTILLA_TESTS_KV_GOLDEN_CODECS_H_
