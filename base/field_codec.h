// Encodes and decodes any struct that lists its fields in a static function:
//
//   static void Fields(auto& self, auto& codec) { codec(self.key, self.version); }
//
// One list serves both directions, so they cannot disagree. The list is a stored or sent format
// (docs/formats.md). A field's type decides its encoding:
//
//   bool, uint8_t, enum       one byte        string          length, bytes
//   uint16_t                  two bytes       vector, map     count, elements
//   ClusterId, Incarnation    eight bytes     optional        bool, then any value
//   other ids and unsigned    varint          variant         tag, fields
//   int64_t, Duration, time   signed varint   struct          its own Fields
//
// Each alternative of a variant lists its tags in `kTags`. If there are several, `tag()` picks the
// one to write.
#ifndef FLOTILLA_BASE_FIELD_CODEC_H_
#define FLOTILLA_BASE_FIELD_CODEC_H_

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/coding.h"
#include "base/ids.h"
#include "base/status_macros.h"

namespace flotilla {

// A tag is a byte, or a struct that has one as its `number`.
constexpr uint8_t TagByte(uint8_t tag) { return tag; }
constexpr uint8_t TagByte(const auto& tag) { return tag.number; }

template <typename T>
auto TagOf(const T& self) {
  if constexpr (std::size(T::kTags) == 1) {
    return T::kTags[0];
  } else {
    return self.tag();
  }
}

template <typename T>
constexpr bool IsTagOf(uint8_t byte) {
  for (const auto tag : T::kTags) {
    if (TagByte(tag) == byte) return true;
  }
  return false;
}

class FieldWriter {
 public:
  // `tag` is the version of the record, or the tag that precedes the fields.
  explicit FieldWriter(std::string& out, uint8_t tag = 0) : out_(out), tag_(tag) {}

  void operator()(const auto&... fields) { (Write(fields), ...); }
  void Fixed32(uint32_t field) { PutFixed32(out_, field); }
  void Fixed64(uint64_t field) { PutFixed64(out_, field); }
  // A time that is never negative, as a varint.
  void Unsigned(Duration field) { Write(static_cast<uint64_t>(field.count())); }
  void Unsigned(WallTime field) { Unsigned(field.time_since_epoch()); }
  // A varint, of which the reader ignores the upper half.
  void Truncated(uint32_t field) { Write(field); }
  // One byte with a bit for each, from the lowest on. An optional's bit says that it is present.
  void Flags(const auto&... fields) {
    unsigned flags = 0;
    unsigned bit = 1;
    ((flags |= fields ? bit : 0, bit <<= 1), ...);
    PutFixed8(out_, static_cast<uint8_t>(flags));
  }
  // A flag that takes no bytes, because the tag or version implies it.
  void Implied(const auto& /*field*/, bool /*is_set*/) {}
  // A vector whose elements `describe` hands to the codec.
  void List(const auto& elements, auto describe) {
    PutVarint(out_, elements.size());
    for (const auto& element : elements) describe(element);
  }
  // A vector or set. The reader refuses a larger count before it reads an element.
  void AtMost(uint64_t /*most*/, const auto& elements) { WriteAll(elements); }
  // A variant whose tags are the positions of its alternatives, from 1.
  void ByPosition(const auto& variant) {
    Write(static_cast<uint8_t>(variant.index() + 1));
    std::visit([this](const auto& one) { this->Write(one); }, variant);
  }
  // A string that holds a record of another format. `decode` returns a StatusOr.
  void Nested(const auto& field, auto encode, auto /*decode*/) { PutString(out_, encode(field)); }
  // A field with functions of its own: `put(out, field)` and `take(decoder)`.
  void Custom(const auto& field, auto put, auto /*take*/) { put(out_, field); }

  // Input for which this is false is malformed.
  void Require(bool /*holds*/) {}
  // Whether the fields stand under this tag.
  bool Has(auto tag) const { return tag_ == TagByte(tag); }
  // Whether the record has at least this version. Not for the fields of a tagged alternative.
  bool Since(uint8_t version) const { return tag_ >= version; }

 private:
  void Write(bool field) { PutFixed8(out_, field ? 1 : 0); }
  void Write(uint8_t field) { PutFixed8(out_, field); }
  void Write(uint16_t field) { PutFixed16(out_, field); }
  void Write(uint32_t field) { PutVarint(out_, field); }
  void Write(uint64_t field) { PutVarint(out_, field); }
  void Write(int64_t field) { PutSignedVarint(out_, field); }
  void Write(ClusterId field) { PutFixed64(out_, field.value()); }
  void Write(Incarnation field) { PutFixed64(out_, field.value()); }
  void Write(Duration field) { PutSignedVarint(out_, field.count()); }
  void Write(WallTime field) { Write(field.time_since_epoch()); }
  void Write(MonoTime field) { Write(field.time_since_epoch()); }
  void Write(const std::string& field) { PutString(out_, field); }
  template <typename T>
  void Write(const std::optional<T>& field) {
    Flags(field);
    if (field.has_value()) Write(*field);
  }
  template <typename T>
  void Write(const std::vector<T>& elements) {
    WriteAll(elements);
  }
  template <typename Key, typename T>
  void Write(const std::map<Key, T>& elements) {
    List(elements, [this](const auto& pair) { (*this)(pair.first, pair.second); });
  }
  template <typename... Ts>
  void Write(const std::variant<Ts...>& field) {
    const uint8_t outer = tag_;
    const auto write_tagged = [this](const auto& one) {
      tag_ = TagByte(TagOf(one));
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
    } else if constexpr (kIsStrongNumber<T>) {
      PutVarint(out_, field.value());
    } else {
      T::Fields(field, *this);
    }
  }
  void WriteAll(const auto& elements) {
    PutVarint(out_, elements.size());
    for (const auto& element : elements) Write(element);
  }

  std::string& out_;
  uint8_t tag_;
};

// The counterpart of FieldWriter. Malformed input fails the decoder.
class FieldReader {
 public:
  explicit FieldReader(Decoder& in, uint8_t tag = 0) : in_(in), tag_(tag) {}

  void operator()(auto&... fields) { (Read(fields), ...); }
  void Fixed32(uint32_t& field) { field = in_.Fixed32(); }
  void Fixed64(uint64_t& field) { field = in_.Fixed64(); }
  void Unsigned(auto& field) {
    const Duration time(static_cast<int64_t>(in_.Varint()));
    Require(time >= Duration(0));
    field = std::remove_reference_t<decltype(field)>(time);
  }
  void Truncated(uint32_t& field) { field = static_cast<uint32_t>(in_.Varint()); }
  void Flags(auto&... fields) {
    unsigned flags = in_.Fixed8();
    ((Implied(fields, (flags & 1) != 0), flags >>= 1), ...);
    Require(flags == 0);
  }
  void Implied(bool& field, bool is_set) { field = is_set; }
  template <typename T>
  void Implied(std::optional<T>& field, bool is_set) {
    if (is_set) field.emplace(T());
  }
  void List(auto& elements, auto describe) {
    for (uint64_t left = in_.Varint(); in_.ok() && left > 0; --left) {
      describe(elements.emplace_back());
    }
  }
  template <typename T>
  void AtMost(uint64_t most, std::vector<T>& elements) {
    // A damaged count must not decide how much memory is taken.
    constexpr uint64_t kReservedMax = 16;
    uint64_t left = in_.Varint();
    Require(left <= most && left <= in_.rest().size());
    elements.reserve(std::min(left, kReservedMax));
    for (; in_.ok() && left > 0; --left) Read(elements.emplace_back());
  }
  template <typename T>
  void AtMost(uint64_t most, std::set<T>& elements) {
    std::vector<T> listed;
    AtMost(most, listed);
    elements.insert(listed.begin(), listed.end());
  }
  // Returns whether the tag is known.
  template <typename... Ts>
  bool ByPosition(std::variant<Ts...>& variant) {
    int left = in_.Fixed8();
    const bool is_known = (ReadIf<Ts>(--left == 0, variant) || ...);
    Require(is_known);
    return is_known;
  }
  void Nested(auto& field, auto /*encode*/, auto decode) {
    auto decoded = decode(in_.String());
    nested_status_.Update(decoded.status());
    Require(decoded.ok());
    if (decoded.ok()) field = *std::move(decoded);
  }
  void Custom(auto& field, auto /*put*/, auto take) { field = take(in_); }

  void Require(bool holds) {
    if (!holds) in_.Fail();
  }
  bool Has(auto tag) const { return tag_ == TagByte(tag); }
  bool Since(uint8_t version) const { return tag_ >= version; }

  // The first error of a nested record, which may be newer than this build instead of damaged.
  const absl::Status& nested_status() const { return nested_status_; }

 private:
  void Read(bool& field) { field = in_.Bool(); }
  void Read(uint8_t& field) { field = in_.Fixed8(); }
  void Read(uint16_t& field) { field = in_.Fixed16(); }
  void Read(uint32_t& field) { field = TakeUint32(in_); }
  void Read(uint64_t& field) { field = in_.Varint(); }
  void Read(int64_t& field) { field = in_.SignedVarint(); }
  void Read(ClusterId& field) { field = ClusterId(in_.Fixed64()); }
  void Read(Incarnation& field) { field = Incarnation(in_.Fixed64()); }
  void Read(Duration& field) { field = Duration(in_.SignedVarint()); }
  void Read(WallTime& field) { field = WallTime(Duration(in_.SignedVarint())); }
  void Read(MonoTime& field) { field = MonoTime(Duration(in_.SignedVarint())); }
  void Read(std::string& field) { field = in_.String(); }
  template <typename T>
  void Read(std::optional<T>& field) {
    if (in_.Bool()) Read(field.emplace(T()));
  }
  template <typename T>
  void Read(std::vector<T>& elements) {
    AtMost(UINT64_MAX, elements);
  }
  template <typename Key, typename T>
  void Read(std::map<Key, T>& elements) {
    for (uint64_t left = in_.Varint(); in_.ok() && left > 0; --left) {
      Key key{};
      Read(key);
      Read(elements[key] = T());
    }
  }
  template <typename... Ts>
  void Read(std::variant<Ts...>& field) {
    const uint8_t outer = std::exchange(tag_, in_.Fixed8());
    Require((ReadIf<Ts>(IsTagOf<Ts>(tag_), field) || ...));
    tag_ = outer;
  }
  template <typename T>
  void Read(T& field) {
    if constexpr (std::is_enum_v<T>) {
      field = static_cast<T>(in_.Fixed8());
    } else if constexpr (kIsStrongNumber<T>) {
      field = T(in_.Varint());
    } else {
      T::Fields(field, *this);
    }
  }
  template <typename T>
  bool ReadIf(bool is_next, auto& variant) {
    if (is_next) Read(variant.template emplace<T>());
    return is_next;
  }

  Decoder& in_;
  uint8_t tag_;
  absl::Status nested_status_;
};

// A format that consists of a FormatHeader and fields. `describe(codec)` lists them.
struct RecordFormat {
  uint8_t kind;
  uint8_t newest_version;
  std::string_view name;  // for errors

  std::string Write(uint8_t version, auto describe) const {
    std::string out;
    PutFormatHeader(out, kind, version);
    FieldWriter codec(out, version);
    describe(codec);
    return out;
  }
  // kDataLoss when malformed, kUnimplemented when newer.
  absl::Status Read(std::string_view bytes, auto describe) const {
    Decoder in(bytes);
    FormatHeader header;
    FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kind, newest_version, name, &header));
    FieldReader codec(in, header.version);
    describe(codec);
    FLOTILLA_RETURN_IF_ERROR(codec.nested_status());
    return in.Finish(name);
  }

  // The same for a record that is one value.
  std::string Encode(const auto& value, uint8_t version = 1) const {
    return Write(version, [&value](FieldWriter& codec) { codec(value); });
  }
  template <typename T>
  absl::StatusOr<T> Decode(std::string_view bytes) const {
    T value;
    FLOTILLA_RETURN_IF_ERROR(Read(bytes, [&value](FieldReader& codec) { codec(value); }));
    return value;
  }
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_FIELD_CODEC_H_
