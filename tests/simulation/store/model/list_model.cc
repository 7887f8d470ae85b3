// The model of the commands on lists, and of SORT.
#include <algorithm>
#include <cstdlib>

#include "tests/simulation/store/model/command_model.h"

namespace flotilla::simulation::store {

namespace {

void StoreList(const Asked& asked, const std::string& key, Elements list) {
  asked.Store(key, kv::ValueType::kList, std::move(list));
}

// Returns the elements in the order of their removal.
Elements PopFromList(const Asked& asked, const std::string& key, bool is_left, int64_t count) {
  Elements list = asked.Fields(key);
  Elements popped;
  for (; count > 0 && !list.empty(); --count) {
    const auto end = is_left ? list.begin() : list.end() - 1;
    popped.push_back(*end);
    list.erase(end);
  }
  if (!popped.empty()) StoreList(asked, key, std::move(list));
  return popped;
}

std::string OnPush(const Asked& asked) {
  if (asked.name().ends_with('x') && asked.Find() == nullptr) return Int(0);
  Elements pushed;
  for (size_t i = 2; i < asked.words.size(); ++i) pushed.emplace_back(asked.words[i], "");
  Elements list = asked.Fields();
  if (asked.name().starts_with('l')) {
    list.insert(list.begin(), pushed.rbegin(), pushed.rend());
  } else {
    list.insert(list.end(), pushed.begin(), pushed.end());
  }
  StoreList(asked, asked.key(), std::move(list));
  return Int(std::ssize(asked.Fields()));
}

std::string OnPop(const Asked& asked) {
  const bool has_count = asked.words.size() == 3;
  if (asked.Find() == nullptr) return has_count ? asked.NilArray() : asked.Nil();
  const Elements popped =
      PopFromList(asked, asked.key(), asked.name() == "lpop", has_count ? asked.Number(2) : 1);
  return has_count ? RespNames(popped) : RespBulk(popped[0].first);
}

std::string OnPopFromAnyList(const Asked& asked) {
  for (const std::string& key : KeysOfCommand(asked.words)) {
    if (asked.FindsOtherThan(kv::ValueType::kList, key)) return kRespWrongType;
    const Elements popped = PopFromList(asked, key, asked.name() == "blpop" || asked.Has("left"),
                                        asked.NumberAfter("count", 1));
    if (popped.empty()) continue;
    return RespArray(
        {RespBulk(key), asked.NameHas("mpop") ? RespNames(popped) : RespBulk(popped[0].first)});
  }
  return asked.NilArray();
}

std::string OnListMove(const Asked& asked) {
  const std::string& target = asked.words[2];
  if (asked.Find() == nullptr) return asked.Nil();
  if (asked.FindsOtherThan(kv::ValueType::kList, target)) return kRespWrongType;
  const bool takes_left = asked.Is(3, "left");
  const auto moved = takes_left ? asked.Fields().front() : asked.Fields().back();
  // Pushing first gives the same list, and keeps a key whose only element rotates.
  Elements list = asked.Fields(target);
  list.insert(asked.Is(4, "right") ? list.end() : list.begin(), moved);
  StoreList(asked, target, std::move(list));
  PopFromList(asked, asked.key(), takes_left, 1);
  return RespBulk(moved.first);
}

std::string OnListIndex(const Asked& asked) {
  const int64_t size = std::ssize(asked.Fields());
  const int64_t index = asked.Number(2) + (asked.Number(2) < 0 ? size : 0);
  if (index < 0 || index >= size) return asked.name() == "lset" ? kRespError : asked.Nil();
  if (asked.name() == "lindex") return RespBulk(asked.Fields()[index].first);
  Elements list = asked.Fields();
  list[index].first = asked.words[3];
  StoreList(asked, asked.key(), std::move(list));
  return kRespOk;
}

std::string OnListRange(const Asked& asked) {
  Elements range = Between(asked.Fields(), asked.Number(2), asked.Number(3));
  if (asked.name() == "lrange") return RespNames(range);
  if (range.size() < asked.Fields().size()) StoreList(asked, asked.key(), std::move(range));
  return kRespOk;
}

std::string OnListInsert(const Asked& asked) {
  Elements list = asked.Fields();
  const auto pivot = std::ranges::find(list, asked.words[3], &Elements::value_type::first);
  if (pivot == list.end()) return Int(list.empty() ? 0 : -1);
  list.emplace(pivot + (asked.Is(2, "after") ? 1 : 0), asked.words[4], "");
  StoreList(asked, asked.key(), std::move(list));
  return Int(std::ssize(asked.Fields()));
}

std::string OnListRemove(const Asked& asked) {
  const int64_t count = asked.Number(2);
  Elements list = asked.Fields();
  if (count < 0) std::ranges::reverse(list);
  int64_t matches = 0;
  const auto removed = static_cast<int64_t>(std::erase_if(list, [&](const auto& element) {
    return element.first == asked.words[3] && (count == 0 || ++matches <= std::abs(count));
  }));
  if (count < 0) std::ranges::reverse(list);
  if (removed > 0) StoreList(asked, asked.key(), std::move(list));
  return Int(removed);
}

std::string OnListPosition(const Asked& asked) {
  const Elements& list = asked.Fields();
  const int64_t rank = asked.NumberAfter("rank", 1);
  const int64_t count = asked.NumberAfter("count", 1);
  const int64_t compared = asked.NumberAfter("maxlen", 0);
  std::vector<std::string> found;
  int64_t matches = 0;
  for (int64_t i = 0; i < std::ssize(list) && (compared == 0 || i < compared); ++i) {
    const int64_t index = rank < 0 ? std::ssize(list) - 1 - i : i;
    if (list[index].first != asked.words[2] || ++matches < std::abs(rank)) continue;
    if (count == 0 || std::ssize(found) < count) found.push_back(Int(index));
  }
  if (asked.Has("count")) return RespArray(found);
  return found.empty() ? asked.Nil() : found[0];
}

std::string OnSort(const Asked& asked) {
  using enum kv::ValueType;
  const kv::ValueType type = asked.Find() == nullptr ? kList : asked.Find()->fields.type;
  if (type != kList && type != kSet && type != kSortedSet) return kRespWrongType;
  const bool is_numeric = !asked.Has("alpha");
  std::vector<std::pair<double, std::string>> weighted;
  for (const auto& [name, value] : asked.Fields()) {
    char* end = nullptr;
    weighted.emplace_back(is_numeric ? std::strtod(name.c_str(), &end) : 0, name);
    if (is_numeric && *end != '\0') return kRespError;
  }
  std::ranges::sort(weighted);
  Elements list;
  for (const auto& [weight, name] : weighted) list.emplace_back(name, "");
  if (asked.Has("desc")) std::ranges::reverse(list);
  if (const size_t at = asked.PlaceOf("limit"))
    list = Limited(list, asked.Number(at + 1), asked.Number(at + 2));
  return asked.Has("store") ? asked.Replace(asked.words.back(), kList, list) : RespNames(list);
}

}  // namespace

std::vector<ModelCommand> ListModels() {
  using enum Effect;
  using enum KeyWords;
  using enum kv::ValueType;
  return {
      {{"lpush", "rpush", "lpushx", "rpushx"}, OnPush, kWrites, kList},
      {{"lpop", "rpop"}, OnPop, kRemoves, kList},
      {{"blpop", "brpop"}, OnPopFromAnyList, kRemoves, {}, kAllButLast},
      {{"lmpop"}, OnPopFromAnyList, kRemoves, {}, kCounted},
      {{"blmpop"}, OnPopFromAnyList, kRemoves, {}, kCountedAfterTimeout},
      {{"lmove", "blmove", "rpoplpush", "brpoplpush"}, OnListMove, kWrites, kList, kFirstTwo},
      {{"lindex"}, OnListIndex, kReads, kList},
      {{"lset"}, OnListIndex, kWrites, kList},
      {{"lrange"}, OnListRange, kReads, kList},
      {{"ltrim"}, OnListRange, kRemoves, kList},
      {{"linsert"}, OnListInsert, kWrites, kList},
      {{"lrem"}, OnListRemove, kRemoves, kList},
      {{"lpos"}, OnListPosition, kReads, kList},
      {{"sort"}, OnSort, kStores, {}, kFirstAndStore},
      {{"sort_ro"}, OnSort},
  };
}

}  // namespace flotilla::simulation::store
