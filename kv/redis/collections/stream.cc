#include "kv/redis/collections/stream.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/decimal.h"
#include "kv/redis/collections/command_steps.h"

namespace flotilla::kv::redis {

namespace {

// Redis allows leading spaces and a plus sign.
std::optional<uint64_t> ParseIdPart(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\n\v\f\r"), text.size()));
  return ParseNumber<uint64_t>(text.substr(text.starts_with('+') ? 1 : 0));
}

StreamId TakeStreamId(Decoder& in) { return {in.Ordered64(), in.Ordered64()}; }

}  // namespace

std::optional<StreamId> ParseStreamId(std::string_view text, uint64_t default_sequence) {
  const size_t dash = text.find('-');
  const std::optional<uint64_t> ms = ParseIdPart(text.substr(0, dash));
  const std::optional<uint64_t> sequence =
      dash == std::string_view::npos ? default_sequence : ParseIdPart(text.substr(dash + 1));
  if (!ms.has_value() || !sequence.has_value()) return std::nullopt;
  return StreamId{*ms, *sequence};
}

std::string StreamElement(StreamId id, std::span<const std::string> fields_and_values) {
  std::string element;
  PutOrdered64(element, id.ms);
  PutOrdered64(element, id.sequence);
  for (const std::string& word : fields_and_values) PutString(element, word);
  return element;
}

StreamId IdOfElement(std::string_view element) {
  Decoder in(element);
  return TakeStreamId(in);
}

void AppendEntryWords(std::string_view element, Words& words) {
  Decoder in(element);
  words.push_back(TakeStreamId(in).ToString());
  while (!in.done()) words.emplace_back(in.String());
}

Reply EntryReply(std::string_view element) {
  Decoder in(element);
  const StreamId id = TakeStreamId(in);
  Reply items;
  size_t count = 0;
  for (; !in.done(); ++count) items += Bulk(in.String());
  return ArrayHead(2) + Bulk(id.ToString()) + ArrayHead(count) + items;
}

// An absent stream has no metadata, which reads as zeros.
StreamState Stream::state() const {
  Decoder in(metadata());
  return {
      {in.Varint(), in.Varint()}, {in.Varint(), in.Varint()}, static_cast<int64_t>(in.Varint())};
}

void Stream::SetState(const StreamState& state) {
  std::string bytes;
  for (const StreamId id : {state.last, state.greatest_deleted}) {
    PutVarint(bytes, id.ms);
    PutVarint(bytes, id.sequence);
  }
  PutVarint(bytes, state.entries_added);
  SetMetadata(std::move(bytes));
}

Reply Stream::List(Ranks ranks, Direction direction, uint64_t count) const {
  if (count > 0) ranks = LimitRanks(ranks, direction, 0, count);
  Reply reply = ArrayHead(ranks.count);
  WalkRanks(*this, ranks, direction, [&](std::string_view element) {
    return reply.append(EntryReply(element)).size() <= kReplyBytesMax;
  });
  if (reply.size() > kReplyBytesMax) return kReplyTooLarge;
  return reply;
}

}  // namespace flotilla::kv::redis
