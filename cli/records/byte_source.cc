#include "cli/records/byte_source.h"

namespace flotilla::cli {

namespace {

constexpr size_t kChunkBytes = 64 << 10;
constexpr size_t kHeadBytesMax = 32 << 20;
// This counts from the first line end on.
constexpr std::chrono::seconds kHeadWaitMax{2};
constexpr uint64_t kBytesPerStatus = 16 << 20;

}  // namespace

ByteSource::ByteSource(Environment& environment, std::istream& in)
    : in_(in), start_(in.tellg()), chunk_(kChunkBytes, '\0'), status_(environment) {
  if (start_ != -1 && in_.seekg(0, std::ios::end)) {
    size_ = static_cast<uint64_t>(in_.tellg() - start_);
  } else {
    in_.clear(in_.rdstate() & std::ios::badbit);
    ReadHead(environment);
  }
}

void ByteSource::ReadHead(Environment& environment) {
  std::optional<std::chrono::steady_clock::time_point> deadline;
  while (in_.good() && head_.size() < kHeadBytesMax) {
    if (deadline.has_value() && in_.rdbuf()->in_avail() == 0) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(*deadline - environment.now());
      if (left.count() <= 0 || (&in_ == &environment.in && !environment.await_input(left))) return;
    }
    const std::string_view bytes = ReadStream();
    head_ += bytes;
    if (!deadline.has_value() && bytes.find_first_of("\r\n") != std::string_view::npos) {
      deadline = environment.now() + kHeadWaitMax;
    }
  }
}

void ByteSource::Rewind(Pass pass) {
  status_.Clear();
  pass_ = pass;
  offset_ = 0;
  if (!is_file() || failed()) return;
  in_.clear();
  in_.seekg(start_);
}

std::string_view ByteSource::Read() {
  std::string_view bytes;
  if (offset_ < head_.size()) {
    bytes = std::string_view(head_).substr(offset_, kChunkBytes);
  } else if (pass_covers_all()) {
    bytes = ReadStream();
  }
  offset_ += bytes.size();
  if (pass_ == Pass::kPreview && offset_ % kBytesPerStatus < bytes.size()) {
    status_.Show("checking the input: " + std::to_string(offset_ / 1'000'000) + " MB");
  }
  return bytes;
}

std::string_view ByteSource::ReadStream() {
  if (is_file()) {
    in_.read(chunk_.data(), kChunkBytes);
    return {chunk_.data(), static_cast<size_t>(in_.gcount())};
  }
  // A slow pipe's records are stored as they come, so this waits for one byte only.
  if (!in_.get(chunk_[0])) return {};
  return {chunk_.data(), 1 + static_cast<size_t>(in_.readsome(&chunk_[1], kChunkBytes - 1))};
}

}  // namespace flotilla::cli
