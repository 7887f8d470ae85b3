// The model of the commands on streams.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/simulation/store/model/command_model.h"

namespace flotilla::simulation::store {

namespace {

using EntryId = std::pair<uint64_t, uint64_t>;

EntryId EntryIdOf(std::string_view text) {
  if (text == "+") return {UINT64_MAX, UINT64_MAX};
  if (text.starts_with('(')) text.remove_prefix(1);
  const size_t dash = text.find('-');
  if (dash == std::string_view::npos) return {};
  return {StrictInteger(text.substr(0, dash)).value_or(0),
          StrictInteger(text.substr(dash + 1)).value_or(0)};
}

EntryId EntryIdAfter(EntryId last, uint64_t ms) {
  return {ms, ms == last.first ? last.second + 1 : 0};
}

EntryId EntryIdByClock(const Asked& asked, EntryId last) {
  const NumberRange wall = asked.run.WallClock(asked.key());
  const auto at = [&](uint64_t ms) {
    return EntryIdAfter(last, std::max(last.first, std::clamp<uint64_t>(ms, wall.min, wall.max)));
  };
  if (!asked.seen.empty()) return at(EntryIdOf(RespText(asked.seen)).first);
  for (const Words& words : asked.run.LoggedChoices(asked.key())) {
    for (const std::string& word : words) {
      const EntryId id = EntryIdOf(word);
      if (id != at(0) && id == at(id.first) && asked.run.Choose(true, true)) return id;
    }
  }
  return at(0);
}

// Returns the place of the first word after the options.
size_t AfterTrimOptions(const Asked& asked) {
  const size_t at = std::max(asked.PlaceOf("maxlen"), asked.PlaceOf("minid"));
  if (at == 0) return asked.Has("nomkstream") ? 3 : 2;
  return at + (asked.Is(at + 1, "=") || asked.Is(at + 1, "~") ? 3 : 2);
}

std::string OnTrimStream(const Asked& asked) {
  const size_t at = AfterTrimOptions(asked) - 1;
  const Elements& entries = asked.Fields();
  int64_t removed =
      asked.Has("maxlen") ? std::max<int64_t>(std::ssize(entries) - asked.Number(at), 0) : 0;
  if (asked.Has("minid")) {
    removed = std::ranges::count_if(entries, [&](const auto& entry) {
      return EntryIdOf(entry.first) < EntryIdOf(asked.words[at]);
    });
  }
  if (asked.Has("~") && removed < std::ssize(entries)) removed -= removed % 100;
  if (removed > 0) asked.Store(asked.key(), kv::ValueType::kStream, Limited(entries, removed, -1));
  return Int(removed);
}

std::string OnAddEntry(const Asked& asked) {
  if (asked.Find() == nullptr && asked.Has("nomkstream")) return asked.Nil();
  const size_t at = AfterTrimOptions(asked);
  const EntryId last = asked.Find() == nullptr ? EntryId() : asked.Find()->fields.last_id;
  EntryId id = asked.words[at] == "*" ? EntryIdByClock(asked, last) : EntryIdOf(asked.words[at]);
  if (asked.words[at].ends_with("-*")) id = EntryIdAfter(last, id.first);
  if (id <= last) return kRespError;
  std::vector<std::string> items;
  for (size_t i = at + 1; i < asked.words.size(); ++i) items.push_back(RespBulk(asked.words[i]));
  const std::string text = absl::StrCat(id.first, "-", id.second);
  Elements entries = asked.Fields();
  entries.emplace_back(text, RespArray(items));
  asked.Store(asked.key(), kv::ValueType::kStream, std::move(entries));
  asked.Find()->fields.last_id = id;
  OnTrimStream(asked);
  return RespBulk(text);
}

std::string OnSetLastId(const Asked& asked) {
  const EntryId id = EntryIdOf(asked.words[2]);
  if (asked.Find() == nullptr ||
      (!asked.Fields().empty() && id < EntryIdOf(asked.Fields().back().first)))
    return kRespError;
  if (id != asked.Find()->fields.last_id) asked.run.Change(asked.key()).fields.last_id = id;
  return kRespOk;
}

// Only the length and the last id are compared.
std::string OnStreamInfo(const Asked& asked) {
  const ModelKey* const key = asked.run.Find(asked.words[2]);
  if (key == nullptr) return kRespError;
  if (key->fields.type != kv::ValueType::kStream) return kRespWrongType;
  std::vector<std::string> items = RespItems(asked.seen);
  items.resize(20);
  items[1] = Int(std::ssize(*key->fields.list));
  items[7] = RespBulk(absl::StrCat(key->fields.last_id.first, "-", key->fields.last_id.second));
  return (asked.is_resp3() ? RespLine('%', 10) : RespLine('*', 20)) + absl::StrJoin(items, "");
}

std::string EntriesBetween(const Asked& asked, const std::string& key, const std::string& from,
                           const std::string& to) {
  std::vector<std::string> found;
  for (const auto& [text, fields] : asked.Fields(key)) {
    if (EntryIdOf(from) <= EntryIdOf(text) && EntryIdOf(text) <= EntryIdOf(to) &&
        from != "(" + text && to != "(" + text)
      found.push_back(RespArray({RespBulk(text), fields}));
  }
  if (asked.name() == "xrevrange") std::ranges::reverse(found);
  found.resize(std::min(std::ssize(found), asked.NumberAfter("count", INT64_MAX)));
  return RespArray(found);
}

std::string OnEntryRange(const Asked& asked) {
  const bool ascends = asked.name() == "xrange";
  return EntriesBetween(asked, asked.key(), asked.words[ascends ? 2 : 3],
                        asked.words[ascends ? 3 : 2]);
}

std::string OnReadStreams(const Asked& asked) {
  const Words keys = KeysOfCommand(asked.words);
  std::vector<std::string> found;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (asked.FindsOtherThan(kv::ValueType::kStream, keys[i])) return kRespWrongType;
    const std::string& after = asked.words[asked.words.size() - keys.size() + i];
    const std::string entries = EntriesBetween(asked, keys[i], "(" + after, "+");
    if (after != "$" && entries != RespArray({}))
      found.push_back(absl::StrCat(asked.is_resp3() ? "" : "*2\r\n", RespBulk(keys[i]), entries));
  }
  return found.empty() ? asked.NilArray() : RespArray(found, asked.is_resp3() ? '%' : '*');
}

}  // namespace

std::vector<ModelCommand> StreamModels() {
  using enum Effect;
  using enum kv::ValueType;
  return {
      {{"xadd"}, OnAddEntry, kWrites, kStream},
      {{"xtrim"}, OnTrimStream, kRemoves, kStream},
      {{"xrange", "xrevrange"}, OnEntryRange, kReads, kStream},
      {{"xsetid"}, OnSetLastId, kWrites, kStream},
      {{"xinfo"}, OnStreamInfo, kReads, {}, KeyWords::kAllButFirst},
      {{"xread"}, OnReadStreams, kReads, {}, KeyWords::kStreams},
  };
}

}  // namespace flotilla::simulation::store
