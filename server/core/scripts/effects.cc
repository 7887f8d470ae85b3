#include "server/core/scripts/effects.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "base/check.h"
#include "kv/redis/arguments.h"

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
  const bool extends = command.name == "append" || command.name == "setrange";
  const size_t old_bytes = extends ? ValueBytesOf(copies_.Peek(words[1])) : 0;
  const uint64_t changes = copies_.changes();
  kv::redis::Reply reply = command.run({words, copies_, resp3});
  if (copies_.changes() == changes) return reply;
  if (extends && limits_.PassesEarlierValueLimit(old_bytes, ValueBytesOf(copies_.Peek(words[1])))) {
    // A shard that still has the earlier limit would fail this command alone, and commit the rest.
    // Given the whole value, it refuses the commit.
    Record({"setrange", words[1], "0", copies_.Peek(words[1])->value});
  } else if (!command.SpansSlots(words)) {
    // GT and LT compare the time that is left, which is less by the commit.
    if (may_compare_ttl) words.resize(3);
    if (command.name == "set") DropOptionsThatRead(words);
    Record(std::move(words));
  } else if (command.keys == kv::redis::Keys::kPairs) {
    for (size_t i = 1; i < words.size(); i += 2) Record({"set", words[i], words[i + 1]});
  } else if (command.Has(kv::redis::kDivides)) {
    for (size_t i = 1; i < words.size(); ++i) Record({words[0], words[i]});
  } else {
    FLOTILLA_CHECK(command.name.starts_with("rename"));
    RecordRename(words[1], words[2]);
  }
  return reply;
}

void Effects::Record(Words words) {
  for (const std::string& word : words) bytes_ += sizeof(std::string) + word.size();
  commands_.push_back(std::move(words));
}

// The rows cannot move to another slot, so they are written again.
void Effects::RecordRename(const std::string& from, const std::string& to) {
  const kv::redis::Item item = copies_.Find(to).value();
  Record({"del", from});
  if (item.collection.has_value()) {
    std::multimap<uint64_t, kv::redis::Field> in_order;
    copies_.WalkFields(*item.collection, 0, [&in_order](const kv::redis::Field& field) {
      in_order.emplace(field.order, field);
      return true;
    });
    Words hset = {"hset", to};
    for (const auto& [order, field] : in_order) {
      hset.emplace_back(field.name);
      hset.emplace_back(field.value);
    }
    Record({"del", to});
    Record(std::move(hset));
  } else {
    Record({"set", to, item.value});
  }
  if (!item.lifetime.has_value()) return;
  // A fast wall clock must not make the key expire early. A key in its last millisecond has none
  // left, but still exists.
  const auto [left_ms, end_unix_ms, assumed_passed_ms] = *item.lifetime;
  Record({std::string(kv::redis::LifetimeCommand().name), to,
          std::to_string(std::max<int64_t>(left_ms + assumed_passed_ms, 1)),
          std::to_string(end_unix_ms)});
}

}  // namespace flotilla::server::scripts
