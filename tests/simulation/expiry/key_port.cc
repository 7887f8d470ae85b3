#include "tests/simulation/expiry/key_port.h"

#include <utility>

#include "absl/strings/str_split.h"
#include "base/decimal.h"
#include "kv/redis/reply.h"

namespace flotilla::simulation {

namespace {

using enum KeyCommand::Kind;
using Fate = KeyAnswer::Fate;
using Words = std::vector<std::string>;

uint64_t TtlMillis(const KeyCommand& command) { return command.ttl / std::chrono::milliseconds(1); }

// The judge rejects a negative number in any state.
int64_t NumberIn(std::string_view text) { return ParseDecimal(text).value_or(-1); }

KeyAnswer AnswerIn(std::string_view line) {
  if (line.starts_with("-UNKNOWN")) return {.fate = Fate::kUnknown};
  if (line.starts_with("-CLUSTERDOWN") || line.starts_with("-TRYAGAIN"))
    return {.fate = Fate::kRefused};
  if (line == "+OK") return {.number = 1};
  if (line == "$-1") return {.number = 0};
  return {.number = NumberIn(line.substr(line.starts_with(':') ? 1 : 0))};
}

KeyAnswer AnswerIn(const node::WriteReply& reply) {
  if (!reply.error.ok()) {
    return {.fate = reply.error.outcome == node::Outcome::kNotApplied ? Fate::kRefused
                                                                      : Fate::kUnknown};
  }
  if (reply.result.code != kv::ResultCode::kOk) return {.number = 0};
  return {.number = NumberIn(reply.result.value.value_or("1"))};
}

KeyAnswer AnswerIn(const node::ReadReply& reply) {
  if (!reply.error.ok() || reply.result.wrong_shard) return {.fate = Fate::kRefused};
  if (reply.result.rows.empty()) return {.number = static_cast<int64_t>(reply.result.count)};
  return {.number = NumberIn(reply.result.rows.front()->value)};
}

kv::Operation NativeWrite(const std::string& key, const KeyCommand& command) {
  const std::string value = std::to_string(command.number);
  if (command.kind == kSet) return kv::Put{key, value, TtlMillis(command)};
  if (command.kind == kSetIfAbsent)
    return kv::CompareAndSwap{{.key = key}, value, TtlMillis(command)};
  if (command.kind == kAdd) return kv::Increment{key, command.number};
  return kv::Delete{key};
}

}  // namespace

Words RedisWords(const ExpiringKey& key, const KeyCommand& command) {
  const std::string field = "f" + std::to_string(command.field);
  const std::string number = std::to_string(command.number);
  const std::string ttl = std::to_string(TtlMillis(command));
  Words words;
  switch (command.kind) {
    case kGet:
      return key.is_hash ? Words{"HGET", key.name, field} : Words{"GET", key.name};
    case kAdd:
      return key.is_hash ? Words{"HINCRBY", key.name, field, number}
                         : Words{"INCRBY", key.name, number};
    case kExists:
      return {"EXISTS", key.name};
    case kExpire:
      return {"PEXPIRE", key.name, ttl};
    case kPersist:
      return {"PERSIST", key.name};
    case kDelete:
      return {"DEL", key.name};
    case kDeleteField:
      return {"HDEL", key.name, field};
    case kFill:
      words = {"HSET", key.name};
      for (int i = 0; i < KeyCommand::kFilledFields; ++i)
        words.insert(words.end(), {std::to_string(i), "1"});
      break;
    case kSet:
    case kSetIfAbsent:
      words = {"SET", key.name, number};
      if (command.kind == kSetIfAbsent) words.emplace_back("NX");
      if (command.ttl > Duration::zero()) words.insert(words.end(), {"PX", ttl});
      break;
  }
  return words;
}

bool HasNativeForm(const ExpiringKey& key, const KeyCommand& command) {
  if (key.is_hash) return command.kind == kExists || command.kind == kDelete;
  return command.kind != kExpire && command.kind != kPersist;
}

KeyPort::KeyPort(SimMachine& machine, node::Node& node, Duration timeout)
    : node_(node),
      gateway_(node, machine.executor(), machine.clock(), logger_, metrics_, {}),
      service_(node, std::make_shared<server::ShardCaller>(node, gateway_),
               {.address = "node:6173", .timeout = timeout}) {}

void KeyPort::SendRedis(size_t caller, const ExpiringKey& key,
                        const std::vector<KeyCommand>& commands, Done done) {
  Connection& connection = connections_[caller];
  if (connection.protocol == nullptr) {
    connection.protocol =
        std::make_unique<server::redis::RedisConnection>(service_, "caller", [this, &connection] {
          gateway_.executor().Post([&connection] { TakeReplies(connection); });
        });
    connection.shared.reset(connection.protocol.get(), [](const void*) {});
  }
  connection.awaited = commands.size();
  connection.done = std::move(done);
  std::string bytes;
  for (const KeyCommand& command : commands) {
    const Words words = RedisWords(key, command);
    bytes += kv::redis::ArrayHead(words.size());
    for (const std::string& word : words) bytes += kv::redis::Bulk(word);
  }
  gateway_.executor().Post([&connection, bytes] { connection.protocol->Receive(bytes); });
}

void KeyPort::TakeReplies(Connection& connection) {
  const std::string output(connection.protocol->output());
  const Words lines = absl::StrSplit(output, "\r\n", absl::SkipEmpty());
  std::vector<KeyAnswer> answers;
  for (const std::string& line : lines) {
    const bool is_length = line.starts_with('$') && line != "$-1";
    if (!is_length) answers.push_back(AnswerIn(line));
  }
  if (answers.size() != connection.awaited) return;
  connection.protocol->OnSent(output.size());
  std::exchange(connection.done, nullptr)(answers);
}

void KeyPort::SendNative(const ExpiringKey& key, const KeyCommand& command, Done done) {
  gateway_.executor().Post([this, key, command, done = std::move(done)] {
    if (command.writes()) return Write(key.name, command, done);
    Scan(key.name, command.kind == kExists, done);
  });
}

void KeyPort::Write(const std::string& key, const KeyCommand& command, Done done) {
  node_.Write({.context = {.deadline = Deadline()},
               .command = MakeBytes(kv::EncodeCommand({.operation = NativeWrite(key, command)}))},
              [done = std::move(done)](const node::WriteReply& reply) { done({AnswerIn(reply)}); });
}

void KeyPort::Scan(const std::string& key, bool count_only, Done done) {
  const sharding::Slot slot = sharding::SlotOf(key);
  const kv::ScanPage page{
      .from = key, .to = key + '\0', .count_only = count_only, .slots = sharding::Arc{slot, slot}};
  node_.Read({.context = {.deadline = Deadline()}, .read = {.operation = page}},
             [done = std::move(done)](const node::ReadReply& reply) { done({AnswerIn(reply)}); });
}

}  // namespace flotilla::simulation
