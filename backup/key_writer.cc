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
constexpr std::string_view kTemporaryMark = ".tmp-";
constexpr size_t kTemporarySuffixBytes = 17;
// Each entry of a stream takes a command, and a call has at most 256.
FLOTILLA_LIMIT(size_t, kEntriesPerPart, 250, 1);

// The shard refuses a TTL whose end overflows by the leader's clock.
std::string TtlWord(std::chrono::milliseconds ttl) {
  return std::to_string(std::min(ttl, std::chrono::milliseconds::max() / 2).count());
}

absl::Status TemporaryKeyLost() {
  return WithHint(
      absl::AbortedError("the temporary key of a large collection expired or was deleted"),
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
    name += kTemporaryMark;
    absl::StrAppend(&name, absl::Hex(number & 0xffff'ffff'ffff, absl::kZeroPad12));
    if (sharding::SlotOf(name) == slot) return name;
  }
}

const char* AddingCommand(kv::ValueType type) {
  if (type == kv::ValueType::kHash) return "hset";
  if (type == kv::ValueType::kList) return "rpush";
  return type == kv::ValueType::kSet ? "sadd" : "zadd";
}

// An entry's size is checked only when XADD runs, by which time the old key would be deleted.
bool MayFailHalfway(kv::ValueType type, const Elements& elements) {
  const auto is_large = [](const Element& entry) { return ElementBytes(entry) > kSafeEntryBytes; };
  return type == kv::ValueType::kStream && std::ranges::any_of(elements, is_large);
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

bool IsTemporaryKey(std::string_view key) {
  return key.size() >= kTemporarySuffixBytes &&
         key.substr(key.size() - kTemporarySuffixBytes).starts_with(kTemporaryMark);
}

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

void KeyWriter::BeginCollection(std::string key, kv::ValueType type) {
  open_ = {.key = std::move(key), .type = type};
}

absl::Status KeyWriter::AddElement(Element element) {
  const bool is_entry = open_.type == kv::ValueType::kStream;
  const size_t bytes = ElementBytes(element) + (is_entry ? open_.key.size() : 0);
  const bool is_full = open_.bytes + bytes > options_.part_bytes ||
                       (is_entry && open_.elements.size() == kEntriesPerPart);
  if (is_full && !open_.elements.empty()) FLOTILLA_RETURN_IF_ERROR(SendPart());
  open_.bytes += bytes;
  open_.elements.push_back(std::move(element));
  return absl::OkStatus();
}

void KeyWriter::AppendPart(const std::string& key, std::vector<Words>& commands) const {
  FLOTILLA_CHECK(!open_.elements.empty());
  const bool is_stream = open_.type == kv::ValueType::kStream;
  if (!is_stream) {
    commands.push_back({AddingCommand(open_.type), key});
  } else if (open_.temporary_key.empty() && open_.elements.front().size() == 1) {
    // Only XADD creates a stream, so an empty one is made by trimming.
    commands.push_back({"xadd", key, "maxlen", "0", "0-1", "", ""});
  }
  for (const Element& element : open_.elements) {
    if (is_stream) commands.push_back({element.size() == 1 ? "xsetid" : "xadd", key});
    Words& words = commands.back();
    if (open_.type == kv::ValueType::kSortedSet) {
      words.insert(words.end(), element.rbegin(), element.rend());
    } else {
      words.insert(words.end(), element.begin(), element.end());
    }
  }
}

absl::Status KeyWriter::SendPart() {
  absl::Status sent = WritePart();
  open_.elements.clear();
  open_.bytes = 0;
  // The earlier parts would use up the quota or the disk until they expire.
  if (absl::IsResourceExhausted(sent) || absl::IsInternal(sent)) DiscardCollection();
  return sent;
}

absl::Status KeyWriter::WritePart() {
  const std::string& key = open_.key;
  const std::string& temporary = open_.temporary_key;
  if (temporary.empty()) {
    absl::Status sent = SendFirstPart(key);
    if (!absl::IsInvalidArgument(sent) || key.size() <= kTemporarySuffixBytes) return sent;
    // The suffix may have taken the key over the cluster's limit.
    return SendFirstPart(key.substr(0, key.size() - kTemporarySuffixBytes));
  }
  kv::redis::Call call{.is_transaction = true};
  call.commands.push_back({"exists", temporary});
  AppendPart(temporary, call.commands);
  call.commands.push_back({"pexpire", temporary, TtlWord(kTemporaryKeyTtl)});
  FLOTILLA_ASSIGN_OR_RETURN(const Replies replies, port_.Write(std::move(call))());
  FLOTILLA_RETURN_IF_ERROR(CheckReplies(replies));
  // The part has then begun a new collection, which lacks the earlier ones.
  if (replies.empty() || replies.front() == kZeroReply) return TemporaryKeyLost();
  return absl::OkStatus();
}

absl::Status KeyWriter::SendFirstPart(std::string stem) {
  std::string temporary = TemporaryKeyIn(sharding::SlotOf(open_.key), std::move(stem), random_);
  kv::redis::Call call{.watched = {{.key = temporary, .version = 0}}, .is_transaction = true};
  AppendPart(temporary, call.commands);
  call.commands.push_back({"pexpire", temporary, TtlWord(kTemporaryKeyTtl)});
  FLOTILLA_ASSIGN_OR_RETURN(const Replies replies, port_.Write(std::move(call))());
  if (replies.empty()) {
    return WithHint(absl::AbortedError("the temporary key for a large collection already exists"),
                    "run the command again, which chooses another temporary key");
  }
  open_.temporary_key = std::move(temporary);
  return CheckReplies(replies);
}

Pending<KeyOutcome> KeyWriter::FinishCollection(std::chrono::milliseconds ttl) {
  const std::string& key = open_.key;
  if (open_.temporary_key.empty() && !MayFailHalfway(open_.type, open_.elements)) {
    std::vector<Words> commands = {{"del", key}};
    AppendPart(key, commands);
    if (ttl.count() != 0) commands.push_back({"pexpire", key, TtlWord(ttl)});
    return Store(key, std::move(commands));
  }
  // The last part goes in a call of its own, because an error would not stop the rename behind it.
  if (absl::Status sent = SendPart(); !sent.ok()) {
    return [sent]() -> absl::StatusOr<KeyOutcome> { return sent; };
  }
  const std::string temporary = std::exchange(open_.temporary_key, {});
  kv::redis::Call call{.is_transaction = true};
  call.commands.push_back({"exists", key});
  call.commands.push_back(ttl.count() == 0 ? Words{"persist", temporary}
                                           : Words{"pexpire", temporary, TtlWord(ttl)});
  call.commands.push_back({options_.overwrite ? "rename" : "renamenx", temporary, key});
  call.commands.push_back({"del", temporary});
  return OutcomeOf(port_.Write(std::move(call)), options_.overwrite);
}

void KeyWriter::DiscardCollection() {
  const OpenCollection open = std::exchange(open_, {});
  if (open.temporary_key.empty()) return;
  kv::redis::Call call{.is_transaction = true};
  call.commands.push_back({"del", open.temporary_key});
  // If this fails, the key expires.
  port_.Write(std::move(call))().IgnoreError();
}

}  // namespace flotilla::backup
