#include "server/network/otlp/otlp_codec.h"

#include <initializer_list>
#include <utility>
#include <variant>

#include "base/coding.h"
#include "google/protobuf/unknown_field_set.h"

namespace flotilla::server {

namespace {

using google::protobuf::UnknownField;
using google::protobuf::UnknownFieldSet;

// Each method appends a field, given its number.
class OtlpMessage {
 public:
  OtlpMessage& Number(uint64_t field, uint64_t value) {
    PutVarint(bytes_, field << 3);
    PutVarint(bytes_, value);
    return *this;
  }
  OtlpMessage& Time(uint64_t field, WallTime time) {
    PutVarint(bytes_, field << 3 | 1);
    PutFixed64(bytes_, static_cast<uint64_t>(time.time_since_epoch().count()));
    return *this;
  }
  OtlpMessage& Bytes(uint64_t field, std::string_view value) {
    PutVarint(bytes_, field << 3 | 2);
    PutString(bytes_, value);
    return *this;
  }
  OtlpMessage& Id(uint64_t field, std::initializer_list<uint64_t> parts) {
    std::string id;
    for (const uint64_t part : parts) PutOrdered64(id, part);
    return Bytes(field, id);
  }
  OtlpMessage& Attributes(uint64_t field, const std::vector<SpanAttribute>& attributes) {
    for (const auto& [name, value] : attributes) {
      const auto* const text = std::get_if<std::string_view>(&value);
      if (text != nullptr && text->empty()) continue;
      OtlpMessage any;
      if (text != nullptr) {
        any.Bytes(/*string_value*/ 1, *text);
      } else {
        any.Number(/*int_value*/ 3, std::get<uint64_t>(value));
      }
      Bytes(field, OtlpMessage().Bytes(/*key*/ 1, name).Bytes(/*value*/ 2, any.Take()).Take());
    }
    return *this;
  }

  std::string Take() { return std::move(bytes_); }

 private:
  std::string bytes_;
};

const UnknownField* FindOtlpField(const UnknownFieldSet& message, int number,
                                  UnknownField::Type type) {
  for (int i = 0; i < message.field_count(); ++i) {
    const UnknownField& field = message.field(i);
    if (field.number() == number && field.type() == type) return &field;
  }
  return nullptr;
}

}  // namespace

std::string EncodeOtlpResource(const std::vector<SpanAttribute>& attributes) {
  return OtlpMessage().Attributes(/*attributes*/ 1, attributes).Take();
}

void AppendOtlpSpan(const Span& span, std::string& spans) {
  constexpr uint64_t kKindInternal = 1;
  constexpr uint64_t kKindServer = 2;
  constexpr uint64_t kStatusError = 2;
  OtlpMessage message;
  message.Id(/*trace_id*/ 1, {span.context.trace[0], span.context.trace[1]})
      .Id(/*span_id*/ 2, {span.context.span})
      .Bytes(/*name*/ 5, span.name)
      .Number(/*kind*/ 6, span.is_server ? kKindServer : kKindInternal)
      .Time(/*start_time_unix_nano*/ 7, span.start)
      .Time(/*end_time_unix_nano*/ 8, span.end)
      .Attributes(/*attributes*/ 9, span.attributes);
  if (span.parent != 0) message.Id(/*parent_span_id*/ 4, {span.parent});
  if (!span.error.empty()) {
    OtlpMessage status;
    status.Bytes(/*message*/ 2, span.error).Number(/*code*/ 3, kStatusError);
    message.Bytes(/*status*/ 15, status.Take());
  }
  spans += OtlpMessage().Bytes(/*spans*/ 2, message.Take()).Take();
}

std::string EncodeOtlpRequest(std::string_view resource, std::string_view spans) {
  const std::string scope = OtlpMessage().Bytes(/*name*/ 1, "flotillad").Take();
  std::string scope_spans = OtlpMessage().Bytes(/*scope*/ 1, scope).Take();
  scope_spans += spans;
  OtlpMessage resource_spans;
  resource_spans.Bytes(/*resource*/ 1, resource).Bytes(/*scope_spans*/ 2, scope_spans);
  return OtlpMessage().Bytes(/*resource_spans*/ 1, resource_spans.Take()).Take();
}

uint64_t RejectedOtlpSpans(const std::string& response) {
  UnknownFieldSet outer;
  if (!outer.ParseFromString(response)) return 0;
  const UnknownField* const partial_success =
      FindOtlpField(outer, 1, UnknownField::TYPE_LENGTH_DELIMITED);
  UnknownFieldSet inner;
  if (partial_success == nullptr || !inner.ParseFromString(partial_success->length_delimited()))
    return 0;
  const UnknownField* const rejected_spans = FindOtlpField(inner, 1, UnknownField::TYPE_VARINT);
  return rejected_spans == nullptr ? 0 : rejected_spans->varint();
}

}  // namespace flotilla::server
