#include "kv/redis/rewritten_bytes.h"

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "base/decimal.h"
#include "kv/redis/arguments.h"
#include "kv/redis/commands.h"
#include "sharding/slot.h"

namespace flotilla::kv::redis {

namespace {

const Command* CommandThatSetsExpiry(const Words& words) {
  const Command* const command = words.empty() ? nullptr : FindCommand(words[0]);
  return command != nullptr && command->Has(kSetsExpiry) && command->Takes(words.size()) ? command
                                                                                         : nullptr;
}

bool IsReadCommand(const Words& words) {
  const Command* const command = words.size() < 2 ? nullptr : FindCommand(words[0]);
  return command != nullptr && !command->Has(kWrites);
}

bool IsSetMove(const Words& words) { return words.size() == 4 && words[0] == "smove"; }

// For a move, returns the read of the element that it would write again. SMOVE names its element,
// but a trial read needs a command.
std::optional<Words> ReadOfMovedElement(const Words& words) {
  if (IsSetMove(words)) return Words{"exists", words[1]};
  const Command* const command = words.size() < 3 ? nullptr : FindCommand(words[0]);
  if (command == nullptr || !command->Has(kMoves)) return std::nullopt;
  const bool has_directions = words.size() > 4;
  return Words{"lindex", words[1], has_directions && Is(words[3], "left") ? "0" : "-1"};
}

// Returns nullopt for a reply that is no integer.
std::optional<int64_t> IntegerIn(std::string_view reply) {
  if (!reply.starts_with(':')) return std::nullopt;
  return ParseDecimal(reply.substr(1, reply.find('\r') - 1));
}

// Holds one key without its value, and notes what a command writes to it.
class TrialStore final : public EmptyStore {
 public:
  // `pttl` is as the command of that name answers.
  TrialStore(int64_t pttl, bool is_hash, int64_t now_ms)
      : pttl_(pttl), is_hash_(is_hash), now_ms_(now_ms) {}

  bool is_written() const { return is_written_; }
  bool lives_longer() const { return lives_longer_; }

  std::optional<Item> Find(std::string_view) override {
    if (pttl_ == kAbsent) return std::nullopt;
    Item item;
    if (is_hash_) item.collection.emplace();
    if (pttl_ != kStays) {
      item.lifetime = {.left_ms = pttl_,
                       .end_unix_ms = AddExactly(now_ms_, pttl_).value_or(INT64_MAX)};
    }
    return item;
  }
  void Write(std::string_view, const Item& item) override {
    is_written_ = true;
    lives_longer_ =
        !item.lifetime.has_value() || (pttl_ != kStays && item.lifetime->left_ms > pttl_);
  }
  int64_t unix_ms() const override { return now_ms_; }

 private:
  static constexpr int64_t kStays = -1;
  static constexpr int64_t kAbsent = -2;

  const int64_t pttl_;
  const bool is_hash_;
  const int64_t now_ms_;
  bool is_written_ = false;
  bool lives_longer_ = false;
};

}  // namespace

std::vector<Call> RewritesBySlot(const Call& call) {
  std::vector<Call> calls;
  std::map<sharding::Slot, size_t> positions;
  for (const Words& words : call.commands) {
    if (CommandThatSetsExpiry(words) == nullptr && !IsReadCommand(words) &&
        !ReadOfMovedElement(words))
      continue;
    const auto [position, is_new] =
        positions.emplace(sharding::SlotOf(RoutingKeyOf(words)), calls.size());
    if (is_new) calls.push_back({.is_transaction = call.is_transaction, .resp3 = call.resp3});
    calls[position->second].commands.push_back(words);
  }
  return calls;
}

ReadCall TrialReadFor(const Call& call, uint64_t unix_ms) {
  ReadCall read;
  read.call.unix_ms = unix_ms;
  // Any other call stops once its replies are large.
  read.call.is_transaction = call.is_transaction;
  for (const Words& words : call.commands) {
    if (CommandThatSetsExpiry(words) == nullptr) continue;
    read.call.commands.push_back({"pttl", words[1]});
    read.call.commands.push_back({"strlen", words[1]});
  }
  for (const Words& words : call.commands) {
    if (IsReadCommand(words)) read.call.commands.push_back(words);
    if (const auto moved = ReadOfMovedElement(words)) read.call.commands.push_back(*moved);
  }
  return read;
}

std::optional<uint64_t> BytesRewrittenBy(const Call& call, std::span<const Reply> replies,
                                         uint64_t unix_ms) {
  uint64_t bytes = 0;
  for (const Words& words : call.commands) {
    if (IsSetMove(words)) bytes += words[3].size();
    const Command* const command = CommandThatSetsExpiry(words);
    if (command == nullptr) continue;
    // A read stops early once it has handled too much.
    const std::optional<int64_t> pttl = replies.size() < 2 ? std::nullopt : IntegerIn(replies[0]);
    if (!pttl.has_value()) return std::nullopt;
    const std::optional<int64_t> length = IntegerIn(replies[1]);
    replies = replies.subspan(2);
    TrialStore store(*pttl, /*is_hash=*/!length.has_value(), static_cast<int64_t>(unix_ms));
    command->run({words, store, call.resp3});
    if (store.lives_longer()) return std::nullopt;
    // The reply to GETEX has the value even if the key is unchanged.
    if (store.is_written() || words[0] == "getex")
      bytes += static_cast<uint64_t>(length.value_or(0));
  }
  for (const Reply& of_read : replies) bytes += of_read.size();
  return bytes;
}

}  // namespace flotilla::kv::redis
