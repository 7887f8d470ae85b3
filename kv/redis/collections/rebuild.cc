#include "kv/redis/collections/rebuild.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "kv/redis/collections/collection.h"

namespace flotilla::kv::redis {

namespace {

// One command adds the fields in their old order, which HGETALL shows.
void RebuildHash(Store& store, const Item& item, const std::string& key, EmitCommand emit) {
  std::vector<std::tuple<uint64_t, std::string, std::string>> fields;
  store.WalkFields(*item.collection, 0, [&fields](const Field& field) {
    fields.emplace_back(field.order, field.name, field.value);
    return true;
  });
  std::ranges::sort(fields);
  Words words{"hset", key};
  for (auto& [order, name, value] : fields) {
    words.push_back(std::move(name));
    words.push_back(std::move(value));
  }
  if (!fields.empty()) emit(std::move(words));
}

}  // namespace

void Rebuild(Store& store, const Item& item, const std::string& key, EmitCommand emit) {
  if (item.type() == ValueType::kHash) return RebuildHash(store, item, key, emit);
  if (item.type() == ValueType::kSet) return RebuildSet(store, item, key, emit);
  if (item.type() == ValueType::kSortedSet) return RebuildSortedSet(store, item, key, emit);
  if (item.type() == ValueType::kStream) return RebuildStream(store, item, key, emit);
  RebuildInBatches(store, item, {"rpush", key}, emit,
                   [](std::string_view element, Words& words) { words.emplace_back(element); });
}

void RebuildInBatches(Store& store, const Item& item, const Words& command_and_key,
                      EmitCommand emit,
                      absl::FunctionRef<void(std::string_view element, Words& words)> append) {
  FLOTILLA_LIMIT(size_t, kRebuiltBytes, 64 << 10, 1024);
  Words words = command_and_key;
  size_t bytes = 0;
  Collection(store, {}, item.type(), item)
      .Walk(0, Direction::kForward, [&](std::string_view element) {
        append(element, words);
        bytes += 1 + element.size();
        if (bytes < kRebuiltBytes) return true;
        bytes = 0;
        return emit(std::exchange(words, command_and_key));
      });
  if (bytes > 0) emit(std::move(words));
}

}  // namespace flotilla::kv::redis
