#include "backup/key_writer.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "backup/hint.h"
#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/redis/reply.h"
#include "sharding/slot.h"

namespace flotilla::backup {

namespace {

using kv::redis::Words;
using Replies = std::vector<std::string>;

constexpr std::string_view kZeroReply = ":0\r\n";
// Each part renews it.
FLOTILLA_LIMIT(std::chrono::milliseconds, kTemporaryKeyTtl, 10min, 2min);
constexpr size_t kTemporarySuffixBytes = 17;
// Limits the number of tiny fields in a part.
constexpr size_t kBytesPerField = 32;

// The shard refuses a TTL whose end overflows by the leader's clock.
std::string TtlWord(std::chrono::milliseconds ttl) {
  return std::to_string(std::min(ttl, std::chrono::milliseconds::max() / 2).count());
}

absl::Status TemporaryKeyLost() {
  return WithHint(absl::AbortedError("the temporary key of a large hash expired or was deleted"),
                  "run the command again");
}

absl::Status CheckReplies(const Replies& replies) {
  for (const std::string& reply : replies) {
    if (reply.starts_with("-ERR no such key")) return TemporaryKeyLost();
    if (kv::redis::IsError(reply)) return absl::InternalError(reply.substr(1, reply.size() - 3));
  }
  return absl::OkStatus();
}

// RENAME needs both keys in one slot. Adding a hash tag could leave the range on which the user has
// permissions, so this searches for a suffix instead. It takes 16,384 tries on average.
std::string TemporaryKeyIn(sharding::Slot slot, std::string name, Random& random) {
  const size_t stem = name.size();
  for (uint64_t number = random.Next();; ++number) {
    name.resize(stem);
    absl::StrAppend(&name, ".tmp-", absl::Hex(number & 0xffff'ffff'ffff, absl::kZeroPad12));
    if (sharding::SlotOf(name) == slot) return name;
  }
}

Pending<KeyOutcome> OutcomeOf(Pending<Replies> call, bool overwrite) {
  return [call = std::move(call), overwrite]() mutable -> absl::StatusOr<KeyOutcome> {
    FLOTILLA_ASSIGN_OR_RETURN(const Replies replies, call());
    FLOTILLA_RETURN_IF_ERROR(CheckReplies(replies));
    if (!replies.empty() && replies.front() == kZeroReply) return KeyOutcome::kCreated;
    return overwrite ? KeyOutcome::kOverwritten : KeyOutcome::kSkipped;
  };
}

}  // namespace

Pending<KeyOutcome> KeyWriter::Probe(const std::string& key) {
  return OutcomeOf(port_.Read({"exists", key}), options_.overwrite);
}

Pending<KeyOutcome> KeyWriter::Store(const std::string& key, std::vector<Words> commands) {
  kv::redis::Call call{.commands = std::move(commands), .is_transaction = true};
  if (!options_.overwrite) call.watched.push_back({.key = key, .version = 0});
  return OutcomeOf(port_.Write(std::move(call)), options_.overwrite);
}

Pending<KeyOutcome> KeyWriter::PutString(const std::string& key, std::string value,
                                         std::chrono::milliseconds ttl) {
  std::vector<Words> commands = {{"exists", key}, {"set", key}};
  commands.back().push_back(std::move(value));
  if (ttl.count() != 0) commands.back().insert(commands.back().end(), {"px", TtlWord(ttl)});
  return Store(key, std::move(commands));
}

void KeyWriter::BeginHash(std::string key) { hash_ = {.key = std::move(key)}; }

absl::Status KeyWriter::AddField(std::string name, std::string value, uint64_t order) {
  const size_t bytes = kBytesPerField + name.size() + value.size();
  if (!hash_.fields.empty() && hash_.bytes + bytes > options_.part_bytes) {
    FLOTILLA_RETURN_IF_ERROR(SendPart());
  }
  hash_.bytes += bytes;
  hash_.fields.push_back({order, std::move(name), std::move(value)});
  return absl::OkStatus();
}

Words KeyWriter::TakeFields(const std::string& key) {
  FLOTILLA_CHECK(!hash_.fields.empty());
  std::ranges::stable_sort(hash_.fields, {}, &Field::order);
  Words hset = {"hset", key};
  for (Field& field : hash_.fields) {
    hset.push_back(std::move(field.name));
    hset.push_back(std::move(field.value));
  }
  hash_.fields.clear();
  hash_.bytes = 0;
  return hset;
}

absl::Status KeyWriter::SendPart() {
  absl::Status sent = WritePart();
  // The earlier parts would use up the quota or the disk until they expire.
  if (absl::IsResourceExhausted(sent)) DiscardHash();
  return sent;
}

absl::Status KeyWriter::WritePart() {
  const std::string& key = hash_.key;
  const std::string& temporary = hash_.temporary_key;
  Words hset = TakeFields(temporary);
  if (temporary.empty()) {
    absl::Status sent = SendFirstPart(hset, key);
    if (!absl::IsInvalidArgument(sent) || key.size() <= kTemporarySuffixBytes) return sent;
    // The suffix may have taken the key over the cluster's limit.
    return SendFirstPart(hset, key.substr(0, key.size() - kTemporarySuffixBytes));
  }
  kv::redis::Call call{.is_transaction = true};
  call.commands.push_back({"exists", temporary});
  call.commands.push_back(std::move(hset));
  call.commands.push_back({"pexpire", temporary, TtlWord(kTemporaryKeyTtl)});
  FLOTILLA_ASSIGN_OR_RETURN(const Replies replies, port_.Write(std::move(call))());
  FLOTILLA_RETURN_IF_ERROR(CheckReplies(replies));
  // HSET has then begun a new hash, which lacks the earlier parts.
  if (replies.empty() || replies.front() == kZeroReply) return TemporaryKeyLost();
  return absl::OkStatus();
}

absl::Status KeyWriter::SendFirstPart(const Words& hset, std::string stem) {
  std::string temporary = TemporaryKeyIn(sharding::SlotOf(hash_.key), std::move(stem), random_);
  kv::redis::Call call{.commands = {hset, {"pexpire", temporary, TtlWord(kTemporaryKeyTtl)}},
                       .watched = {{.key = temporary, .version = 0}},
                       .is_transaction = true};
  call.commands.front()[1] = temporary;
  FLOTILLA_ASSIGN_OR_RETURN(const Replies replies, port_.Write(std::move(call))());
  if (replies.empty()) {
    return WithHint(absl::AbortedError("the temporary key for a large hash already exists"),
                    "run the command again, which chooses another temporary key");
  }
  hash_.temporary_key = std::move(temporary);
  return CheckReplies(replies);
}

Pending<KeyOutcome> KeyWriter::FinishHash(std::chrono::milliseconds ttl) {
  const std::string& key = hash_.key;
  if (hash_.temporary_key.empty()) {
    std::vector<Words> commands = {{"del", key}};
    commands.push_back(TakeFields(key));
    if (ttl.count() != 0) commands.push_back({"pexpire", key, TtlWord(ttl)});
    return Store(key, std::move(commands));
  }
  // The last part goes in a call of its own, because an error would not stop the rename behind it.
  if (absl::Status sent = SendPart(); !sent.ok()) {
    return [sent]() -> absl::StatusOr<KeyOutcome> { return sent; };
  }
  const std::string temporary = std::exchange(hash_.temporary_key, {});
  kv::redis::Call call{.is_transaction = true};
  call.commands.push_back({"exists", key});
  call.commands.push_back(ttl.count() == 0 ? Words{"persist", temporary}
                                           : Words{"pexpire", temporary, TtlWord(ttl)});
  call.commands.push_back({options_.overwrite ? "rename" : "renamenx", temporary, key});
  call.commands.push_back({"del", temporary});
  return OutcomeOf(port_.Write(std::move(call)), options_.overwrite);
}

void KeyWriter::DiscardHash() {
  const OpenHash hash = std::exchange(hash_, {});
  if (hash.temporary_key.empty()) return;
  kv::redis::Call call{.is_transaction = true};
  call.commands.push_back({"del", hash.temporary_key});
  // If this fails, the key expires.
  port_.Write(std::move(call))().IgnoreError();
}

}  // namespace flotilla::backup
