#include "server/core/codec/value_text.h"

#include <array>
#include <optional>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/decimal.h"
#include "base/net/address_text.h"
#include "base/net/certificate_names.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

absl::Status Wrong(std::string_view text, std::string_view wanted) {
  return absl::InvalidArgumentError(
      absl::StrCat("\"", absl::Utf8SafeCEscape(AbslView(text)), "\" is not ", AbslView(wanted)));
}

constexpr std::array kTimeUnits = {Unit{"h", 3'600'000'000'000}, Unit{"m", 60'000'000'000},
                                   Unit{"s", 1'000'000'000}, Unit{"ms", 1'000'000},
                                   Unit{"us", 1'000}};
constexpr std::array kSizeUnits = {Unit{"GiB", 1 << 30}, Unit{"MiB", 1 << 20}, Unit{"KiB", 1 << 10},
                                   Unit{"B", 1}};

}  // namespace

std::string_view ToString(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "debug";
    case LogLevel::kInfo:
      return "info";
    case LogLevel::kWarning:
      return "warning";
    case LogLevel::kError:
      return "error";
  }
  return "error";
}

absl::Status ParseValue(std::string_view text, uint64_t* value) {
  const std::optional<uint64_t> number = ParseNumber<uint64_t>(text);
  if (!number.has_value()) return Wrong(text, "a whole number, like 3");
  *value = *number;
  return absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, bool* value) {
  if (text != "true" && text != "false") return Wrong(text, "true or false");
  *value = text == "true";
  return absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, std::string* value) {
  *value = std::string(text);
  return text.empty() ? Wrong(text, "allowed: the value must not be empty") : absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, ByteSize* value) {
  std::optional<int64_t> bytes = ParseQuantity(text, kSizeUnits);
  if (!bytes.has_value()) bytes = ParseNumber<int64_t>(text);
  if (!bytes.has_value() || *bytes < 0) return Wrong(text, "a size, like 64MiB");
  value->bytes = static_cast<uint64_t>(*bytes);
  return absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, Duration* value) {
  const std::optional<int64_t> nanos = ParseQuantity(text, kTimeUnits);
  if (!nanos.has_value()) return Wrong(text, "a time, like 250ms or 10s");
  // A finer value could not be printed. 1.001s, for one, comes out a nanosecond short.
  *value = std::chrono::round<std::chrono::microseconds>(Duration(*nanos));
  return absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, Address* value) {
  text = WithoutScheme(text);
  const size_t colon = text.rfind(':');
  const bool has_host = colon != std::string_view::npos && colon != 0;
  const std::optional<uint16_t> port = ParseNumber<uint16_t>(text.substr(colon + 1));
  if (!has_host || !port.has_value()) return Wrong(text, "an address, like 127.0.0.1:6170");
  value->port = *port;
  std::string_view host = text.substr(0, colon);
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  if (bracketed) host = host.substr(1, host.size() - 2);
  const bool looks_ipv6 = host.find(':') != std::string_view::npos;
  if (host.empty() || looks_ipv6 != bracketed ||
      host.find_first_of(" \t,/[]") != std::string_view::npos) {
    return Wrong(text, "an address, like 127.0.0.1:6170 or [::1]:6170");
  }
  value->host = std::string(host);
  return absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, std::vector<Address>* value) {
  value->clear();
  for (const absl::string_view part : absl::StrSplit(AbslView(text), ',')) {
    Address address;
    FLOTILLA_RETURN_IF_ERROR(ParseValue(StdView(absl::StripAsciiWhitespace(part)), &address));
    value->push_back(std::move(address));
  }
  return absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, LogLevel* value) {
  for (const LogLevel level :
       {LogLevel::kDebug, LogLevel::kInfo, LogLevel::kWarning, LogLevel::kError}) {
    if (text != ToString(level)) continue;
    *value = level;
    return absl::OkStatus();
  }
  return Wrong(text, "debug, info, warning or error");
}

std::string FormatValue(uint64_t value) { return absl::StrCat(value); }
std::string FormatValue(bool value) { return value ? "true" : "false"; }
std::string FormatValue(const std::string& value) { return std::string(WithoutPemText(value)); }
std::string FormatValue(ByteSize value) {
  return FormatQuantity(static_cast<int64_t>(value.bytes), kSizeUnits);
}
std::string FormatValue(Duration value) { return FormatQuantity(value.count(), kTimeUnits); }
std::string FormatValue(const Address& value) {
  if (value.empty()) return "";
  const bool ipv6 = value.host.find(':') != std::string::npos;
  return ipv6 ? absl::StrCat("[", value.host, "]:", value.port)
              : absl::StrCat(value.host, ":", value.port);
}
std::string FormatValue(const std::vector<Address>& value) {
  return absl::StrJoin(value, ",", [](std::string* out, const Address& address) {
    out->append(FormatValue(address));
  });
}
std::string FormatValue(LogLevel value) { return std::string(ToString(value)); }

}  // namespace flotilla::server
