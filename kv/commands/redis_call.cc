#include "kv/commands/redis_call.h"

namespace flotilla::kv::redis {

const std::string* Call::FirstKey() const {
  if (!watched.empty()) return &watched[0].key;
  return commands.empty() || commands[0].size() < 2 ? nullptr : &commands[0][1];
}

void PutCall(std::string& out, const Call& call) {
  PutFixed8(out, call.is_transaction ? 1 : 0);
  PutFixed8(out, call.resp3 ? 1 : 0);
  PutVarint(out, call.unix_ms);
  PutVarint(out, call.watched.size());
  for (const WatchedKey& watched : call.watched) {
    PutString(out, watched.key);
    PutVarint(out, watched.version);
  }
  PutVarint(out, call.commands.size());
  for (const Words& words : call.commands) {
    PutVarint(out, words.size());
    for (const std::string& word : words) PutString(out, word);
  }
}

Call TakeCall(Decoder& in) {
  Call call{.is_transaction = in.Bool(), .resp3 = in.Bool(), .unix_ms = in.Varint()};
  for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) {
    call.watched.push_back({.key = std::string(in.String()), .version = in.Varint()});
  }
  for (uint64_t commands = in.Varint(); in.ok() && commands > 0; --commands) {
    Words& words = call.commands.emplace_back();
    words.reserve(3);
    for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) words.emplace_back(in.String());
  }
  return call;
}

}  // namespace flotilla::kv::redis
