// Encodes and decodes whatever lists its fields in a `Fields` function (definition.h). One list
// serves both directions, so they cannot disagree. A field's type decides its encoding:
//
//   uint32_t, uint64_t, ShardId   varint            bool, uint8_t, enum   one byte
//   int64_t                       signed varint     Slot                  two bytes
//   std::string                   length, bytes     Arc                   two slots
//   std::vector                   count, elements   std::variant          tag, fields
//   struct                        its own Fields
#ifndef FLOTILLA_KV_COMMANDS_FIELD_CODEC_H_
#define FLOTILLA_KV_COMMANDS_FIELD_CODEC_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/coding.h"
#include "base/ids.h"
#include "kv/commands/definition.h"
#include "sharding/slot.h"

namespace flotilla::kv {

void PutArc(std::string& out, const sharding::Arc& arc);
// An arc that is empty or leaves the ring fails the decoder.
sharding::Arc TakeArc(Decoder& in);

class FieldWriter {
 public:
  explicit FieldWriter(std::string& out) : out_(out) {}

  void operator()(const auto&... fields) { (Write(fields), ...); }
  void Fixed64(uint64_t field) { PutFixed64(out_, field); }
  void Fixed64(ClusterId field) { PutFixed64(out_, field.value()); }
  // One byte with a bit for each, from the lowest on. An optional's bit says that it is present.
  void Flags(const auto&... fields) {
    unsigned flags = 0;
    unsigned bit = 1;
    ((flags |= fields ? bit : 0, bit <<= 1), ...);
    PutFixed8(out_, static_cast<uint8_t>(flags));
  }
  // Input for which this is false is malformed.
  void Require(bool /*holds*/) {}
  // Whether the fields stand under this tag.
  bool Has(Tag tag) const { return tag_ == tag.number; }

 private:
  void Write(bool field) { PutFixed8(out_, field ? 1 : 0); }
  void Write(uint8_t field) { PutFixed8(out_, field); }
  void Write(uint32_t field) { PutVarint(out_, field); }
  void Write(uint64_t field) { PutVarint(out_, field); }
  void Write(int64_t field) { PutSignedVarint(out_, field); }
  void Write(ShardId field) { PutVarint(out_, field.value()); }
  void Write(sharding::Slot field) { PutFixed16(out_, field.value); }
  void Write(const sharding::Arc& field) { PutArc(out_, field); }
  void Write(const std::string& field) { PutString(out_, field); }
  template <typename T>
  void Write(const std::vector<T>& elements) {
    PutVarint(out_, elements.size());
    for (const T& element : elements) Write(element);
  }
  template <typename... Ts>
  void Write(const std::variant<Ts...>& field) {
    const uint8_t outer = tag_;
    const auto write_tagged = [this](const auto& one) {
      tag_ = TagOf(one).number;
      Write(tag_);
      Write(one);
    };
    std::visit(write_tagged, field);
    tag_ = outer;
  }
  template <typename T>
  void Write(const T& field) {
    if constexpr (std::is_enum_v<T>) {
      static_assert(sizeof(T) == 1);
      PutFixed8(out_, static_cast<uint8_t>(field));
    } else {
      T::Fields(field, *this);
    }
  }

  std::string& out_;
  uint8_t tag_ = 0;
};

// The counterpart of FieldWriter. Malformed input fails the decoder.
class FieldReader {
 public:
  explicit FieldReader(Decoder& in) : in_(in) {}

  void operator()(auto&... fields) { (Read(fields), ...); }
  void Fixed64(uint64_t& field) { field = in_.Fixed64(); }
  void Fixed64(ClusterId& field) { field = ClusterId(in_.Fixed64()); }
  void Flags(auto&... fields) {
    unsigned flags = in_.Fixed8();
    ((SetFlag(fields, (flags & 1) != 0), flags >>= 1), ...);
    Require(flags == 0);
  }
  void Require(bool holds) {
    if (!holds) in_.Fail();
  }
  bool Has(Tag tag) const { return tag_ == tag.number; }

 private:
  static void SetFlag(bool& field, bool is_set) { field = is_set; }
  template <typename T>
  static void SetFlag(std::optional<T>& field, bool is_set) {
    if (is_set) field.emplace();
  }

  void Read(bool& field) { field = in_.Bool(); }
  void Read(uint8_t& field) { field = in_.Fixed8(); }
  void Read(uint32_t& field) { field = TakeUint32(in_); }
  void Read(uint64_t& field) { field = in_.Varint(); }
  void Read(int64_t& field) { field = in_.SignedVarint(); }
  void Read(ShardId& field) { field = ShardId(in_.Varint()); }
  void Read(sharding::Slot& field) { field.value = in_.Fixed16(); }
  void Read(sharding::Arc& field) { field = TakeArc(in_); }
  void Read(std::string& field) { field = in_.String(); }
  template <typename T>
  void Read(std::vector<T>& elements) {
    // A damaged count must not decide how much memory is taken.
    constexpr uint64_t kReservedMax = 16;
    uint64_t left = in_.Varint();
    Require(left <= in_.rest().size());
    elements.reserve(std::min(left, kReservedMax));
    for (; in_.ok() && left > 0; --left) Read(elements.emplace_back());
  }
  template <typename... Ts>
  void Read(std::variant<Ts...>& field) {
    const uint8_t outer = std::exchange(tag_, in_.Fixed8());
    Require((ReadIfTagged<Ts>(field) || ...));
    tag_ = outer;
  }
  template <typename T>
  void Read(T& field) {
    if constexpr (std::is_enum_v<T>) {
      field = static_cast<T>(in_.Fixed8());
    } else {
      T::Fields(field, *this);
    }
  }

  template <typename T>
  bool ReadIfTagged(auto& variant) {
    for (const Tag tag : T::kTags) {
      if (!Has(tag)) continue;
      Read(variant.template emplace<T>());
      return true;
    }
    return false;
  }

  Decoder& in_;
  uint8_t tag_ = 0;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_FIELD_CODEC_H_
