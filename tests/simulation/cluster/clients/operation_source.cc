#include "tests/simulation/cluster/clients/operation_source.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

namespace flotilla::simulation {

namespace {

bool Contains(const std::vector<std::string>& keys, const std::string& key) {
  return std::find(keys.begin(), keys.end(), key) != keys.end();
}

}  // namespace

Question OperationSource::Next() {
  if (next_page_.has_value() && random_.Chance(5, 6)) {
    return {.operation = *std::exchange(next_page_, std::nullopt)};
  }
  next_page_.reset();
  const uint64_t draw = random_.Below(100);
  if (draw < 20) return OfRegister(random_.Pick(options_.registers));
  if (draw < 28) {
    const std::string& key = random_.Pick(options_.counters);
    return random_.Chance(1, 4) ? Read(key) : Write(key);
  }
  if (draw < 36) {
    const std::string& key = random_.Pick(options_.lists);
    return random_.Chance(1, 3) ? Read(key) : Write(key);
  }
  if (draw < 42) return {client::Get{random_.Pick(options_.AllKeys())}, ReadLevel::kStale};
  if (draw < 48) return Scan();
  if (draw < 51) return DeleteRange();
  if (draw < 55) return ReadMany();
  if (draw < 56) return Bad();
  return OfGroup(random_.Pick(options_.groups));
}

Question OperationSource::NextOfAllShards() {
  if (std::exchange(verifies_delete_, false)) {
    return {.operation = client::BatchGet{options_.registers}};
  }
  const uint64_t draw = random_.Below(6);
  if (draw == 0) return ReadMany();
  if (draw == 1) return Scan();
  if (draw == 2) return {.operation = client::Scan{}};
  verifies_delete_ = true;
  const auto [first, last] = std::ranges::minmax(options_.registers);
  return {.operation = client::DeleteRange{.range = {first, last + "~"}}};
}

ReadLevel OperationSource::DrawLevel() {
  return random_.Chance(1, 4) ? ReadLevel::kStale : ReadLevel::kLinearizable;
}

Question OperationSource::Read(const std::string& key) { return {.operation = client::Get{key}}; }

// As suits the key.
Question OperationSource::Write(const std::string& key) {
  if (Contains(options_.counters, key)) {
    return {.operation = client::Increment{key, static_cast<int64_t>(random_.Between(1, 3))}};
  }
  if (Contains(options_.lists, key)) return {.operation = client::Append{key, NewValue()}};
  return {.operation = client::Put{key, NewLongValue()}};
}

Question OperationSource::OfRegister(const std::string& key) {
  switch (random_.Below(6)) {
    case 0:
      return Read(key);
    case 1:
      return {.operation = client::Delete{key}};
    case 2:
    case 3:
      return Write(key);
    default:
      return {.operation = client::CompareAndSwap{DrawCondition(key), NewLongValue()}};
  }
}

Question OperationSource::OfGroup(const KeyGroup& group) {
  const uint64_t draw = random_.Below(20);
  if (draw < 5) return Batch();
  if (draw < 10) return Transact();
  if (draw < 13) {
    client::BatchGet get{group.Keys()};
    if (random_.Chance(1, 4)) get.keys.push_back(random_.Pick(get.keys));
    random_.Shuffle(get.keys);
    return {std::move(get), DrawLevel()};
  }
  if (draw < 14) {
    const std::string key = random_.Pick(group.Keys());
    std::string value = IsObscure(group) ? NewValue() : DrawValue();
    return {.operation = client::CompareAndSwap{DrawCondition(key), std::move(value)}};
  }
  // What a batch can do to a key can be done alone as well.
  Mutation one = DrawMutation(group);
  switch (one.kind) {
    case Mutation::Kind::kPut:
      return {.operation = client::Put{std::move(one.key), std::move(one.value)}};
    case Mutation::Kind::kDelete:
      return {.operation = client::Delete{std::move(one.key)}};
    case Mutation::Kind::kIncrement:
      return {.operation = client::Increment{std::move(one.key), one.delta}};
    case Mutation::Kind::kAppend:
      return {.operation = client::Append{std::move(one.key), std::move(one.value)}};
    case Mutation::Kind::kGet:
    case Mutation::Kind::kExpire:
    case Mutation::Kind::kSetValue:
      break;
  }
  return Read(one.key);
}

Question OperationSource::Batch() {
  return {.operation = client::Batch{DrawMutations(random_.Pick(options_.groups), 1)}};
}

Question OperationSource::Transact() {
  const KeyGroup& group = random_.Pick(options_.groups);
  Transaction transaction;
  for (uint64_t left = random_.Below(4); left > 0; --left) {
    transaction.If(DrawCondition(random_.Pick(group.Keys())));
  }
  const bool may_be_empty = !transaction.conditions.empty();
  transaction.then = DrawMutations(group, may_be_empty ? 0 : 1);
  if (random_.Chance(1, 2)) transaction.otherwise = DrawMutations(group, 0);
  return {.operation = client::Txn{std::move(transaction)}};
}

// Of any shards: not one state, those of each slot as they were at some moment.
Question OperationSource::ReadMany() {
  std::vector<std::string> keys = options_.AllKeys();
  random_.Shuffle(keys);
  keys.resize(random_.Between(2, keys.size()));
  return {client::BatchGet{std::move(keys)}, DrawLevel()};
}

Question OperationSource::Scan() {
  client::Scan scan;
  scan.range = DrawRange();
  scan.reverse = random_.Chance(1, 2);
  scan.keys_only = random_.Chance(1, 4);
  scan.count_only = random_.Chance(1, 4);
  if (random_.Chance(3, 4)) scan.page_size = static_cast<uint32_t>(random_.Between(1, 8));
  if (random_.Chance(1, 4)) scan.limit = random_.Between(1, 10);
  return {std::move(scan), DrawLevel()};
}

// Not of what only grows outside of groups: its reads say most when nothing of it goes.
Question OperationSource::DeleteRange() {
  client::DeleteRange range;
  const KeyGroup& group = random_.Pick(options_.groups);
  if (random_.Chance(1, 2) && !IsObscure(group)) {
    range.range = DrawRangeOf(group);
  } else {
    std::vector<std::string> keys = options_.registers;
    std::sort(keys.begin(), keys.end());
    const size_t first = random_.Below(keys.size());
    const size_t end = random_.Between(first + 1, keys.size());
    range.range = {keys[first], end < keys.size() ? keys[end] : keys.back() + "~"};
  }
  if (random_.Chance(2, 3)) range.page_size = static_cast<uint32_t>(random_.Between(1, 4));
  return {.operation = std::move(range)};
}

KeyRange OperationSource::DrawRange() {
  if (random_.Chance(1, 4)) return DrawRangeOf(random_.Pick(options_.groups));
  const std::vector<std::string> keys = options_.AllKeys();
  const auto bound = [&] {
    if (random_.Chance(1, 3)) return std::string();
    std::string key = random_.Pick(keys);
    if (random_.Chance(1, 4)) key += '\0';
    if (random_.Chance(1, 6)) key.resize(key.size() / 2);
    return key;
  };
  KeyRange range{bound(), bound()};
  if (!range.to.empty() && range.to < range.from) std::swap(range.from, range.to);
  return range;
}

KeyRange OperationSource::DrawRangeOf(const KeyGroup& group) {
  if (random_.Chance(1, 2)) return KeyRange::Prefix(group.Key(""));
  KeyRange range{group.Key(std::string(1, static_cast<char>(random_.Between('a', 'q')))),
                 group.Key(std::string(1, static_cast<char>(random_.Between('a', 'q'))))};
  if (range.to < range.from) std::swap(range.from, range.to);
  return range;
}

std::vector<Mutation> OperationSource::DrawMutations(const KeyGroup& group, uint64_t least) {
  const size_t most = std::min<size_t>(options_.operations_max / 3, 5);
  std::vector<Mutation> mutations;
  for (uint64_t left = random_.Between(least, std::max<uint64_t>(least, most)); left > 0; --left) {
    mutations.push_back(DrawMutation(group));
  }
  return mutations;
}

Mutation OperationSource::DrawMutation(const KeyGroup& group) {
  const bool fitting = !random_.Chance(1, 10);
  const uint64_t draw = random_.Below(10);
  const std::string key = random_.Pick(group.Keys());
  if (IsObscure(group)) {
    return draw < 5 ? Mutation::Append(group.List(), NewValue()) : Mutation::Put(key, NewValue());
  }
  if (draw < 1) return Mutation::Delete(key);
  if (draw < 4) return Mutation::Increment(fitting ? group.Number() : key, DrawDelta());
  if (draw < 7) return Mutation::Append(fitting ? group.List() : key, DrawValue());
  return Mutation::Put(key, DrawValue());
}

bool OperationSource::IsObscure(const KeyGroup& group) const {
  constexpr size_t kObscureMax = 8;
  return history_.obscure_writes(group.tag) >= kObscureMax;
}

// Mostly what holds unless somebody else comes in between.
Condition OperationSource::DrawCondition(const std::string& key) {
  const std::optional<Seen>& seen = seen_[key];
  if (random_.Chance(1, 4)) {
    switch (random_.Below(5)) {
      case 0:
        return Condition::Absent(key);
      case 1:
        return Condition::Exists(key);
      case 2:
        return Condition::VersionIs(key, 0);
      case 3:
        return Condition::VersionIs(key, seen.has_value() ? seen->version + 1 : 1);
      default:
        return Condition::ValueIs(key, random_.Chance(1, 2) ? "" : DrawValue());
    }
  }
  if (!seen.has_value()) {
    return random_.Chance(1, 2) ? Condition::Absent(key) : Condition::VersionIs(key, 0);
  }
  if (random_.Chance(1, 5)) return Condition::Exists(key);
  if (seen->version != 0 && random_.Chance(1, 2)) return Condition::VersionIs(key, seen->version);
  return Condition::ValueIs(key, seen->value);
}

int64_t OperationSource::DrawDelta() {
  if (!random_.Chance(1, 8)) return static_cast<int64_t>(random_.Between(1, 3));
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  const std::vector<int64_t> deltas = {0, -1, -5, kMax, -kMax, -kMax - 1, kMax / 2 + 1};
  return random_.Pick(deltas);
}

std::string OperationSource::NewValue() {
  return "<" + std::to_string(name_) + "." + std::to_string(++values_) + ">";
}

std::string OperationSource::NewLongValue() {
  std::string value = NewValue();
  const uint64_t longest = std::min(options_.long_value_bytes, options_.value_bytes_max);
  if (longest > value.size() && random_.Chance(1, 4)) {
    value.append(random_.Below(longest - value.size()), '-');
  }
  return value;
}

// Also what is a number, what nearly is, and nothing at all.
std::string OperationSource::DrawValue() {
  if (!random_.Chance(1, 5)) return NewLongValue();
  const std::vector<std::string> odd = {"",
                                        "0",
                                        "-0",
                                        "7",
                                        "007",
                                        "+7",
                                        " 7",
                                        "-12",
                                        "9223372036854775807",
                                        "1e3",
                                        "-9",
                                        "-9223372036854775808",
                                        "9223372036854775808",
                                        std::string("7\0", 2)};
  return random_.Pick(odd);
}

// What the API says is refused whole, and changes nothing.
Question OperationSource::Bad() {
  const std::string& key = random_.Pick(options_.registers);
  const KeyGroup& group = random_.Pick(options_.groups);
  client::Operation operation;
  switch (random_.Below(7)) {
    case 0:
      operation = client::Put{"", NewValue()};
      break;
    case 1:
      operation = client::Put{std::string(options_.key_bytes_max + 1, 'k'), NewValue()};
      break;
    case 2: {
      // A megabyte would only hold up the network.
      if (options_.value_bytes_max > 10'000) return Read(key);
      std::string value = NewValue();
      value.resize(options_.value_bytes_max + 1, '-');
      operation = client::Put{key, std::move(value)};
      break;
    }
    case 3:
      operation = client::Batch{
          {Mutation::Put(key, NewValue()),
           Mutation::Put(group.Key(std::string(options_.key_bytes_max, 'a')), NewValue())}};
      break;
    case 4:
      // A batch of up to 16 times the limit runs as a transaction (kv::MaxTxnOperations).
      operation = client::Batch{std::vector<Mutation>(16 * options_.operations_max + 1,
                                                      Mutation::Append(group.List(), NewValue()))};
      break;
    case 5:
      operation = client::Txn{Transaction()
                                  .If(Condition::Exists(key))
                                  .Then(Mutation::Put(group.Key("b"), NewValue()))
                                  .Else(Mutation::Put(group.Key("b"), NewValue()))};
      break;
    default:
      operation = client::Scan{.range = {"a", "b"}, .page_token = "no token"};
  }
  return {.operation = std::move(operation), .bad = true};
}

void OperationSource::Learn(const HistoryCall& call) {
  if (call.fate != OpFate::kOk || call.refusal != Refusal::kNone) return;
  for (const Operation& op : call.ran()) {
    const bool writes = (op.kind == OpKind::kWrite || op.kind == OpKind::kCas) && op.held;
    if (op.stale || op.keys_only) continue;
    if (writes) {
      seen_[op.key] = Seen{op.argument, op.version};
    } else if (op.kind == OpKind::kDelete) {
      seen_[op.key].reset();
    } else if (op.kind == OpKind::kRead || op.saw) {
      seen_[op.key].reset();
      if (op.value.has_value()) seen_[op.key] = Seen{*op.value, op.version};
    }
  }
}

}  // namespace flotilla::simulation
