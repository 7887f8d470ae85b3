#include "server/core/scripts/effects.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "kv/redis/arguments.h"
#include "kv/redis/collections/rebuild.h"

namespace flotilla::server::scripts {

using kv::redis::Words;

namespace {

// The commit checks the key's version, so no replica has to read the key again for NX, XX or GET.
void DropOptionsThatRead(Words& set) {
  const auto reads = [](const std::string& option) {
    return kv::redis::Is(option, "nx") || kv::redis::Is(option, "xx") ||
           kv::redis::Is(option, "get");
  };
  set.erase(std::remove_if(set.begin() + 3, set.end(), reads), set.end());
}

size_t ValueBytesOf(const std::optional<kv::redis::Item>& item) {
  return item.has_value() ? item->value.size() : 0;
}

}  // namespace

kv::redis::Reply Effects::Run(const kv::redis::Command& command, Words words, bool resp3) {
  const bool may_compare_ttl =
      (command.name == "expire" || command.name == "pexpire") && words.size() > 3;
  has_read_ttl_ |= may_compare_ttl || command.name.ends_with("ttl");
  const bool extends = command.name == "append" || command.name == "setrange" ||
                       command.name == "setbit" || command.name == "bitfield";
  const size_t old_bytes = extends ? ValueBytesOf(copies_.Peek(words[1])) : 0;
  const uint64_t changes = copies_.changes();
  Words effect;
  kv::redis::Reply reply = command.run({words, copies_, resp3, &effect});
  if (copies_.changes() == changes || !copies_.status().ok()) return reply;
  if (extends && limits_.PassesEarlierValueLimit(old_bytes, ValueBytesOf(copies_.Peek(words[1])))) {
    // A shard that still has the earlier limit would fail this command alone, and commit the rest.
    // Given the whole value, it refuses the commit.
    Record({"setrange", words[1], "0", copies_.Peek(words[1])->value});
  } else if (!effect.empty()) {
    Record(std::move(effect));
  } else if (!command.SpansSlots(words)) {
    // GT and LT compare the time that is left, which is less by the commit.
    if (may_compare_ttl) words.resize(3);
    if (command.name == "set") DropOptionsThatRead(words);
    Record(std::move(words));
  } else {
    RecordAcrossSlots(command, std::move(words), reply);
  }
  return reply;
}

void Effects::RecordAcrossSlots(const kv::redis::Command& command, Words words,
                                const kv::redis::Reply& reply) {
  using kv::redis::Is;
  const kv::redis::KeyIndexes keys = command.KeysIn(words);
  const std::string_view name = command.name;
  if (command.keys == kv::redis::Keys::kPairs) {
    for (size_t i = 1; i < words.size(); i += 2) Record({"set", words[i], words[i + 1]});
  } else if (command.Has(kv::redis::kDivides)) {
    for (size_t i = 1; i < words.size(); ++i) Record({words[0], words[i]});
  } else if (name == "smove") {
    Record({"srem", words[1], words[3]});
    Record({"sadd", words[2], words[3]});
  } else if (command.Has(kv::redis::kMoves)) {
    const bool has_directions = words.size() > 4;
    const size_t start = reply.find('\n') + 1;
    Record({has_directions && Is(words[3], "left") ? "lpop" : "rpop", words[1]});
    Record({has_directions && Is(words[4], "right") ? "rpush" : "lpush", words[2],
            reply.substr(start, reply.size() - start - 2)});
  } else if (name.find("pop") != std::string_view::npos) {
    // Of its keys, only the one remains that had an element.
    words[keys.first] = copies_.last_changed_key();
    words.erase(words.begin() + keys.first + 1, words.begin() + keys.end);
    if (name.ends_with("mpop")) words[keys.first - 1] = "1";
    Record(std::move(words));
  } else {
    // This is right for any command, but as large as the keys that it writes.
    command.ListKeys(words, [this](const kv::KeyUse& use) {
      if (use.access != kv::Access::kRead) RecordContents(use.key);
    });
  }
}

void Effects::Record(Words words) {
  for (const std::string& word : words) bytes_ += sizeof(std::string) + word.size();
  request_bytes_ += kv::redis::RequestBytesOf(words);
  commands_.push_back(std::move(words));
}

// The rows cannot move to another slot, so they are written again.
void Effects::RecordContents(const std::string& key) {
  if (!copies_.Peek(key).has_value()) return Record({"del", key});
  const kv::redis::Item item = copies_.Find(key).value();
  has_rewritten_ = true;
  if (item.collection.has_value()) {
    Record({"del", key});
    kv::redis::Rebuild(copies_, item, key, [this](Words words) {
      Record(std::move(words));
      return !is_too_large();
    });
  } else {
    Record({"set", key, item.value});
  }
  if (!item.lifetime.has_value()) return;
  // A fast wall clock must not make the key expire early. A key in its last millisecond has none
  // left, but still exists.
  const auto [left_ms, end_unix_ms, assumed_passed_ms] = *item.lifetime;
  Record({std::string(kv::redis::LifetimeCommand().name), key,
          std::to_string(std::max<int64_t>(left_ms + assumed_passed_ms, 1)),
          std::to_string(end_unix_ms)});
}

}  // namespace flotilla::server::scripts
