#include "server/core/rpc/field_count.h"

#include <cstdint>

#include "google/protobuf/io/coded_stream.h"

namespace flotilla::server {
namespace {

class FieldCounter {
 public:
  FieldCounter(google::protobuf::io::ZeroCopyInputStream& bytes, size_t most)
      : in_(&bytes), most_(most) {}

  size_t count() const { return count_; }

  // Returns false if the message is malformed or has too many fields.
  bool CountMessage(const google::protobuf::Descriptor& type) {
    while (const uint32_t tag = in_.ReadTag()) {
      if (++count_ > most_ || !CountValue(type, tag)) return false;
    }
    return in_.ConsumedEntireMessage();
  }

 private:
  enum WireType { kVarint = 0, kFixed64 = 1, kDelimited = 2, kFixed32 = 5 };

  bool CountValue(const google::protobuf::Descriptor& type, uint32_t tag) {
    uint64_t ignored = 0;
    switch (tag & 7) {
      case kVarint:
        return in_.ReadVarint64(&ignored);
      case kFixed64:
        return in_.Skip(8);
      case kFixed32:
        return in_.Skip(4);
      case kDelimited:
        return CountDelimited(type.FindFieldByNumber(static_cast<int>(tag >> 3)));
      default:
        return false;  // proto3 has no groups
    }
  }

  bool CountDelimited(const google::protobuf::FieldDescriptor* field) {
    int size = 0;
    if (!in_.ReadVarintSizeAsInt(&size)) return false;
    if (field == nullptr || field->message_type() == nullptr) {
      if (field != nullptr && field->is_packable()) count_ += static_cast<size_t>(size);
      return count_ <= most_ && in_.Skip(size);
    }
    const auto [outer, depth_left] = in_.IncrementRecursionDepthAndPushLimit(size);
    return depth_left >= 0 && CountMessage(*field->message_type()) &&
           in_.DecrementRecursionDepthAndPopLimit(outer);
  }

  google::protobuf::io::CodedInputStream in_;
  const size_t most_;
  size_t count_ = 0;
};

}  // namespace

std::optional<size_t> CountFields(const google::protobuf::Descriptor& type,
                                  google::protobuf::io::ZeroCopyInputStream& bytes, size_t most) {
  FieldCounter counter(bytes, most);
  if (!counter.CountMessage(type) && counter.count() <= most) return std::nullopt;
  return counter.count();
}

}  // namespace flotilla::server
