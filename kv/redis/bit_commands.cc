// Strings as arrays of bits. Bit 0 is the most significant bit of the first byte.
#include <algorithm>
#include <bit>
#include <functional>
#include <optional>
#include <vector>

#include "absl/numeric/int128.h"
#include "base/decimal.h"
#include "kv/redis/arguments.h"
#include "kv/redis/commands.h"

namespace flotilla::kv::redis {

namespace {

constexpr const char* kInvalidBitOffset = "-ERR bit offset is not an integer or out of range\r\n";
constexpr const char* kInvalidBitFieldType =
    "-ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 "
    "is.\r\n";

std::optional<uint64_t> ParseBitOffset(std::string_view word, uint64_t unit_bits = 1) {
  const uint64_t units = ParseDecimal(word).value_or(-1);
  if (units > UINT32_MAX / unit_bits) return std::nullopt;
  return units * unit_bits;
}

// The bits past the end are 0.
uint64_t ReadBits(std::string_view bytes, uint64_t offset, uint64_t width) {
  uint64_t bits = 0;
  for (uint64_t at = offset; at < offset + width; ++at) {
    const uint8_t byte = at / 8 < bytes.size() ? bytes[at / 8] : 0;
    bits = bits << 1 | (byte >> (7 - at % 8) & 1);
  }
  return bits;
}

void WriteBits(std::string& bytes, uint64_t offset, uint64_t width, uint64_t bits) {
  for (uint64_t at = offset + width; at-- > offset; bits >>= 1) {
    const int mask = 0x80 >> at % 8;
    char& byte = bytes[at / 8];
    byte = static_cast<char>((bits & 1) != 0 ? byte | mask : byte & ~mask);
  }
}

// One GET, SET or INCRBY of a BITFIELD.
struct BitFieldStep {
  enum class Action : uint8_t { kGet, kSet, kIncrement };
  enum class Overflow : uint8_t { kWrap, kSaturate, kFail };

  Action action = Action::kGet;
  Overflow overflow = Overflow::kWrap;
  bool is_signed = false;
  uint64_t width = 1;
  uint64_t offset = 0;
  int64_t argument = 0;

  // `words` are the type, the offset and, except for GET, the argument. Returns the error, if any.
  std::optional<Reply> Parse(std::span<const std::string> words) {
    const std::string_view type = words[0];
    is_signed = type.starts_with('i');
    if (!is_signed && !type.starts_with('u')) return kInvalidBitFieldType;
    width = ParseDecimal(type.substr(1)).value_or(0);
    if (width == 0 || width > (is_signed ? 64 : 63)) return kInvalidBitFieldType;
    const std::optional<uint64_t> at = words[1].starts_with('#')
                                           ? ParseBitOffset(words[1].substr(1), width)
                                           : ParseBitOffset(words[1]);
    if (!at.has_value()) return kInvalidBitOffset;
    offset = *at;
    const std::optional<int64_t> number = action == Action::kGet ? 0 : ParseDecimal(words[2]);
    if (!number.has_value()) return kNotAnInteger;
    argument = *number;
    return std::nullopt;
  }

  int64_t Read(std::string_view bytes) const {
    const uint64_t bits = ReadBits(bytes, offset, width);
    const uint64_t extension = is_signed ? 64 - width : 0;
    return static_cast<int64_t>(bits << extension) >> extension;
  }

  Reply Apply(std::string& bytes, bool resp3) const {
    const int64_t old = Read(bytes);
    if (action == Action::kGet) return Integer(old);
    absl::int128 wanted = argument;
    if (action == Action::kIncrement) wanted += old;
    if (action == Action::kSet && !is_signed) wanted = static_cast<uint64_t>(argument);
    const absl::int128 end = uint64_t{1} << (is_signed ? width - 1 : width);
    const absl::int128 nearest = std::clamp<absl::int128>(wanted, is_signed ? -end : 0, end - 1);
    if (nearest != wanted && overflow == Overflow::kFail) return Null(resp3);
    WriteBits(bytes, offset, width,
              absl::Int128Low64(overflow == Overflow::kWrap ? wanted : nearest));
    return Integer(action == Action::kSet ? old : Read(bytes));
  }
};

// Returns the steps' replies after `head`, or an error.
Reply ApplyBitFieldSteps(const Request& request, std::span<const BitFieldStep> steps, Reply head) {
  size_t needed = 0;
  for (const BitFieldStep& step : steps) {
    if (step.action != BitFieldStep::Action::kGet)
      needed = std::max<size_t>(needed, (step.offset + step.width + 7) / 8);
  }
  if (needed > 0 && request.name() == "bitfield_ro")
    return Error("ERR BITFIELD_RO only supports the GET subcommand");
  Item item = request.store.Find(request.key()).value_or(Item());
  if (item.collection.has_value()) return kWrongType;
  if (needed > request.store.max_value_bytes()) return kTooLong;
  bool has_changed = needed > item.value.size();
  if (has_changed) item.value.resize(needed);
  for (const BitFieldStep& step : steps) {
    const int64_t old = step.Read(item.value);
    head += step.Apply(item.value, request.resp3);
    has_changed |= step.Read(item.value) != old;
  }
  if (has_changed) request.store.Write(request.key(), item);
  return head;
}

Reply GetOrSetBit(const Request& request) {
  const std::optional<uint64_t> offset = ParseBitOffset(request.words[2]);
  if (!offset.has_value()) return kInvalidBitOffset;
  BitFieldStep step{.offset = *offset};
  if (request.name() == "setbit") {
    step.action = BitFieldStep::Action::kSet;
    step.argument = ParseDecimal(request.words[3]).value_or(-1);
    if (step.argument != 0 && step.argument != 1)
      return Error("ERR bit is not an integer or out of range");
  }
  return ApplyBitFieldSteps(request, {&step, 1}, "");
}

// Returns the enumerator at the word's position among the names.
template <typename Enum>
std::optional<Enum> EnumeratorNamed(std::string_view word,
                                    std::initializer_list<std::string_view> names) {
  const auto* const found = std::ranges::find_if(names, std::bind_front(Is, word));
  if (found == names.end()) return std::nullopt;
  return static_cast<Enum>(found - names.begin());
}

Reply BitField(const Request& request) {
  std::vector<BitFieldStep> steps;
  BitFieldStep step;
  for (auto rest = std::span(request.words).subspan(2); !rest.empty();) {
    if (Is(rest[0], "overflow") && rest.size() >= 2) {
      const auto overflow =
          EnumeratorNamed<BitFieldStep::Overflow>(rest[1], {"wrap", "sat", "fail"});
      if (!overflow.has_value()) return Error("ERR Invalid OVERFLOW type specified");
      step.overflow = *overflow;
      rest = rest.subspan(2);
      continue;
    }
    const auto action = EnumeratorNamed<BitFieldStep::Action>(rest[0], {"get", "set", "incrby"});
    const size_t words = action == BitFieldStep::Action::kGet ? 3 : 4;
    if (!action.has_value() || rest.size() < words) return kSyntaxError;
    step.action = *action;
    if (std::optional<Reply> error = step.Parse(rest.subspan(1))) return *error;
    steps.push_back(step);
    rest = rest.subspan(words);
  }
  return ApplyBitFieldSteps(request, steps, ArrayHead(steps.size()));
}

// The optional arguments of BITCOUNT and BITPOS: the first and the last position, and their unit.
struct BitRange {
  std::optional<int64_t> first = 0;
  std::optional<int64_t> last = -1;
  int64_t unit_bits = 8;  // 0: the unit is unknown

  explicit BitRange(std::span<const std::string> words) {
    if (!words.empty()) first = ParseDecimal(words[0]);
    if (words.size() > 1) last = ParseDecimal(words[1]);
    if (words.size() > 2 && !Is(words[2], "byte")) unit_bits = Is(words[2], "bit") ? 1 : 0;
  }

  // Calls visit(index, mask) for each byte, with its bits in the range, until that returns false.
  void Walk(size_t bytes, const auto& visit) const {
    const int64_t units = static_cast<int64_t>(bytes) * 8 / unit_bits;
    const auto resolve = [units](int64_t at) {
      return std::clamp<int64_t>(at < 0 ? at + units : at, 0, units);
    };
    const int64_t end = std::min(resolve(*last) + 1, units) * unit_bits;
    for (int64_t at = resolve(*first) * unit_bits; at < end; at += 8 - at % 8) {
      const int64_t bits_before_end = std::min<int64_t>(end - at / 8 * 8, 8);
      if (!visit(at / 8, (0xff >> at % 8) & (0xff00 >> bits_before_end))) return;
    }
  }
};

Reply BitCount(const Request& request) {
  const std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value()) return Count(0);
  if (item->collection.has_value()) return kWrongType;
  if (request.words.size() == 3 || request.words.size() > 5) return kSyntaxError;
  const BitRange range(std::span(request.words).subspan(2));
  if (!range.first.has_value() || !range.last.has_value()) return kNotAnInteger;
  if (range.last < range.first && range.first < 0) return Count(0);
  if (range.unit_bits == 0) return kSyntaxError;
  uint64_t count = 0;
  range.Walk(item->value.size(), [&](int64_t index, int mask) {
    count += std::popcount(static_cast<uint8_t>(item->value[index] & mask));
    return true;
  });
  return Count(count);
}

Reply BitPosition(const Request& request) {
  const std::optional<int64_t> bit = ParseDecimal(request.words[2]);
  if (!bit.has_value()) return kNotAnInteger;
  if (bit != 0 && bit != 1) return Error("ERR The bit argument must be 1 or 0.");
  const std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value()) return Integer(-*bit);
  if (item->collection.has_value()) return kWrongType;
  if (request.words.size() > 6) return kSyntaxError;
  const BitRange range(std::span(request.words).subspan(3));
  if (!range.first.has_value()) return kNotAnInteger;
  if (range.unit_bits == 0) return kSyntaxError;
  if (!range.last.has_value()) return kNotAnInteger;
  // Without a last position, the string counts as followed by zeros.
  const bool matches_past_end = bit == 0 && request.words.size() < 5;
  int64_t position = -1;
  range.Walk(item->value.size(), [&](int64_t index, int mask) {
    const uint8_t matches = (bit == 1 ? item->value[index] : ~item->value[index]) & mask;
    if (matches != 0 || matches_past_end) position = index * 8 + std::countl_zero(matches);
    return matches == 0;
  });
  return Integer(position);
}

Reply BitOperation(const Request& request) {
  enum class Operator : uint8_t { kAnd, kOr, kXor, kNot };
  const Words& words = request.words;
  const auto how = EnumeratorNamed<Operator>(words[1], {"and", "or", "xor", "not"});
  if (!how.has_value()) return kSyntaxError;
  if (how == Operator::kNot && words.size() != 4)
    return Error("ERR BITOP NOT must be called with a single source key.");
  Item result;
  std::string& bytes = result.value;
  size_t shortest = SIZE_MAX;  // source of an AND
  for (size_t i = 3; i < words.size(); ++i) {
    const Item source = request.store.Find(words[i]).value_or(Item());
    if (source.collection.has_value()) return kWrongType;
    const bool starts_with_ones = i == 3 && (how == Operator::kAnd || how == Operator::kNot);
    bytes.resize(std::max(bytes.size(), source.value.size()), starts_with_ones ? '\xff' : '\0');
    const auto combine = [&](auto function) {
      std::ranges::transform(source.value, bytes, bytes.begin(), function);
    };
    if (how == Operator::kAnd) {
      combine(std::bit_and<char>());
      shortest = std::min(shortest, source.value.size());
    } else {
      how == Operator::kOr ? combine(std::bit_or<char>()) : combine(std::bit_xor<char>());
    }
  }
  if (shortest < bytes.size()) std::ranges::fill(std::span(bytes).subspan(shortest), '\0');
  if (!bytes.empty()) {
    request.store.Write(words[2], result);
  } else if (request.store.Find(words[2]).has_value()) {
    request.store.Erase(words[2], 0);
  }
  return Count(bytes.size());
}

constexpr Command kBitCommands[] = {
    {"getbit", 3, GetOrSetBit},
    {"setbit", 4, GetOrSetBit, kGrows},
    {"bitcount", -2, BitCount, kWalks},
    {"bitpos", -3, BitPosition, kWalks},
    {"bitop", -4, BitOperation, kGrows, Keys::kBitOperation},
    {"bitfield", -2, BitField, kGrows},
    {"bitfield_ro", -2, BitField},
};

}  // namespace

std::span<const Command> BitCommands() { return kBitCommands; }

}  // namespace flotilla::kv::redis
