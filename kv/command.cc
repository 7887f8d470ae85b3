#include "kv/command.h"

#include "base/coding.h"
#include "base/status_macros.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

constexpr std::string_view kTokenName = "session token";
constexpr std::string_view kPayloadName = "entry payload";
constexpr uint8_t kPayloadWithElapsed = 2;
// From here on, the version of a payload is the cluster version at which it was written.
constexpr uint8_t kPayloadWithMajority = 3;

}  // namespace

std::string EncodeSessionToken(const SessionToken& token) {
  std::string out;
  PutFormat(out, Format::kSessionToken);
  PutVarint(out, token.shard.value());
  PutVarint(out, token.index.value());
  PutVarint(out, token.position);
  return out;
}

absl::StatusOr<SessionToken> DecodeSessionToken(std::string_view bytes) {
  Decoder in(bytes);
  absl::Status status = ReadFormat(in, Format::kSessionToken, kTokenName);
  SessionToken token{.shard = ShardId(in.Varint()), .index = LogIndex(in.Varint())};
  const uint64_t position = in.Varint();
  token.position = static_cast<uint32_t>(position);
  if (position > UINT32_MAX || token.shard.is_none() || token.index.is_none()) in.Fail();
  if (status.ok()) status = in.Finish(kTokenName);
  // It comes from a client: whatever is wrong with it, the client's request is.
  if (!status.ok()) return absl::InvalidArgumentError(status.message());
  return token;
}

std::string EncodeEntryPayload(WallTime log_time, const std::vector<std::string_view>& commands,
                               Elapsed elapsed) {
  size_t size = 64;
  for (const std::string_view command : commands) size += command.size() + 5;
  std::string out;
  out.reserve(size);
  const std::optional<MajorityTime>& majority = elapsed.majority;
  if (elapsed.measured_ms == 0 && elapsed.outage_ms_max == 0 && !majority.has_value()) {
    PutFormat(out, Format::kEntryPayload);
  } else {
    PutFormatHeader(out, static_cast<uint8_t>(Format::kEntryPayload),
                    majority.has_value() ? elapsed.cluster_version : kPayloadWithElapsed);
    PutVarint(out, elapsed.measured_ms);
    PutVarint(out, elapsed.outage_ms_max);
  }
  if (majority.has_value()) {
    PutVarint(out, majority->earliest_ms);
    PutVarint(out, majority->latest_ms);
  }
  PutFixed64(out, static_cast<uint64_t>(log_time.time_since_epoch().count()));
  PutVarint(out, commands.size());
  for (const std::string_view command : commands) PutString(out, command);
  return out;
}

absl::StatusOr<EntryPayload> DecodeEntryPayload(std::string_view bytes) {
  Decoder in(bytes);
  FormatHeader header;
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, static_cast<uint8_t>(Format::kEntryPayload),
                                            kNewestClusterVersion, kPayloadName, &header));
  EntryPayload payload;
  if (header.version >= kPayloadWithElapsed)
    payload.elapsed = {.measured_ms = in.Varint(), .outage_ms_max = in.Varint()};
  if (header.version >= kPayloadWithMajority) {
    payload.elapsed.majority = MajorityTime{.earliest_ms = in.Varint(), .latest_ms = in.Varint()};
    payload.elapsed.cluster_version = header.version;
  }
  payload.log_time = WallTime(Duration(static_cast<int64_t>(in.Fixed64())));
  const uint64_t count = in.Varint();
  // Every command takes a byte at least, so a damaged count cannot make us reserve more.
  if (count > in.rest().size()) in.Fail();
  if (in.ok()) payload.commands.reserve(count);
  for (uint64_t i = 0; in.ok() && i < count; ++i) payload.commands.push_back(in.String());
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kPayloadName));
  return payload;
}

}  // namespace flotilla::kv
