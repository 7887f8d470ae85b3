// The model of the commands on the bits of strings. It works on texts of zeros and ones.
#include <algorithm>
#include <bitset>

#include "tests/simulation/store/model/command_model.h"

namespace flotilla::simulation::store {

namespace {

std::string BitsOf(const std::string& value) {
  std::string bits;
  for (const char byte : value) bits += std::bitset<8>(static_cast<uint8_t>(byte)).to_string();
  return bits;
}

std::string BytesOfBits(std::string bits) {
  bits.resize((bits.size() + 7) / 8 * 8, '0');
  std::string value;
  for (size_t i = 0; i < bits.size(); i += 8)
    value += static_cast<char>(std::bitset<8>(bits, i, 8).to_ulong());
  return value;
}

std::string Extended(std::string bits, size_t size) {
  bits.resize(std::max(bits.size(), size), '0');
  return bits;
}

std::string OnBit(const Asked& asked) {
  const auto offset = static_cast<size_t>(asked.Number(2));
  std::string bits = Extended(BitsOf(asked.ValueOr("")), offset + 1);
  const bool was_set = bits[offset] == '1';
  if (asked.name() == "getbit") return Flag(was_set);
  if (offset >= 8 * kModelValueBytesMax) return kRespError;
  bits[offset] = asked.words[3][0];
  if (BytesOfBits(bits) != asked.ValueOr(""))
    asked.run.Change(asked.key()).value = BytesOfBits(bits);
  return Flag(was_set);
}

std::string OnBitRange(const Asked& asked) {
  const bool counts = asked.name() == "bitcount";
  if (asked.Find() == nullptr) return Int(counts ? 0 : -asked.Number(2));
  const std::string bits = BitsOf(asked.Find()->value);
  const int64_t unit = asked.Has("bit") ? 1 : 8;
  const int64_t size = std::ssize(bits) / unit;
  const size_t at = counts ? 2 : 3;
  const bool has_end = asked.words.size() > at + 1;
  int64_t first = asked.words.size() > at ? asked.Number(at) : 0;
  int64_t last = has_end ? asked.Number(at + 1) : -1;
  if (counts && first < 0 && first > last) return Int(0);
  first = first < 0 ? std::max<int64_t>(first + size, 0) : first;
  last = std::min(last < 0 ? std::max<int64_t>(last + size, 0) : last, size - 1);
  if (first > last) return Int(counts ? 0 : -1);
  const std::string range =
      bits.substr(first * unit, (last - first + 1) * unit) + (has_end ? "" : "0");
  if (counts) return Int(std::ranges::count(range, '1'));
  const size_t found = range.find(asked.words[2]);
  return Int(found == std::string::npos ? -1 : first * unit + static_cast<int64_t>(found));
}

std::string OnBitOperation(const Asked& asked) {
  std::vector<size_t> ones;
  for (size_t i = 3; i < asked.words.size(); ++i) {
    const ModelKey* const key = asked.run.Find(asked.words[i]);
    if (key == nullptr) continue;
    if (key->is_collection()) return kRespWrongType;
    const std::string bits = BitsOf(key->value);
    ones.resize(std::max(ones.size(), bits.size()));
    for (size_t bit = 0; bit < bits.size(); ++bit) ones[bit] += bits[bit] - '0';
  }
  std::string bits;
  for (const size_t count : ones) {
    const bool is_set = (asked.Is(1, "and") && count == asked.words.size() - 3) ||
                        (asked.Is(1, "or") && count > 0) ||
                        (asked.Is(1, "xor") && count % 2 == 1) ||
                        (asked.Is(1, "not") && count == 0);
    bits += is_set ? '1' : '0';
  }
  if (asked.run.Find(asked.words[2]) != nullptr) asked.run.Erase(asked.words[2]);
  if (!bits.empty()) asked.run.Create(asked.words[2]).value = BytesOfBits(bits);
  return Int(std::ssize(bits) / 8);
}

// The callers' numbers have at most 32 bits, and OVERFLOW comes first.
std::string OnBitField(const Asked& asked) {
  std::string bits = BitsOf(asked.ValueOr(""));
  std::vector<std::string> replies;
  bool has_changed = false;
  for (size_t at = asked.Has("overflow") ? 4 : 2; at < asked.words.size();
       at += asked.Is(at, "get") ? 3 : 4) {
    const size_t width = std::stoul(asked.words[at + 1].substr(1));
    const std::string& place = asked.words[at + 2];
    const size_t offset = place[0] == '#' ? width * std::stoul(place.substr(1)) : std::stoul(place);
    const int64_t span = int64_t{1} << width;
    const int64_t least = asked.words[at + 1][0] == 'i' ? -span / 2 : 0;
    const auto wrapped = [&](int64_t number) { return ((number - least) & (span - 1)) + least; };
    const int64_t old =
        wrapped(std::stoll(Extended(bits, offset + width).substr(offset, width), nullptr, 2));
    std::string& reply = replies.emplace_back(Int(old));
    if (asked.Is(at, "get")) continue;
    bits = Extended(bits, offset + width);
    const int64_t exact = asked.Number(at + 3) + (asked.Is(at, "set") ? 0 : old);
    const int64_t next =
        asked.Has("sat") ? std::clamp(exact, least, least + span - 1) : wrapped(exact);
    if (next != exact && asked.Has("fail")) {
      reply = asked.Nil();
      continue;
    }
    if (asked.Is(at, "incrby")) reply = Int(next);
    has_changed |= next != old;
    bits.replace(offset, width, std::bitset<64>(next).to_string().substr(64 - width));
  }
  if (has_changed || BytesOfBits(bits) != asked.ValueOr(""))
    asked.run.Change(asked.key()).value = BytesOfBits(bits);
  return RespArray(replies);
}

}  // namespace

std::vector<ModelCommand> BitModels() {
  using enum Effect;
  using enum kv::ValueType;
  return {
      {{"getbit"}, OnBit, kReads, kString},
      {{"setbit"}, OnBit, kWrites, kString},
      {{"bitcount", "bitpos"}, OnBitRange, kReads, kString},
      {{"bitop"}, OnBitOperation, kStores, {}, KeyWords::kAllButFirst},
      {{"bitfield"}, OnBitField, kWrites, kString},
      {{"bitfield_ro"}, OnBitField, kReads, kString},
  };
}

}  // namespace flotilla::simulation::store
