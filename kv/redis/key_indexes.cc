#include "kv/redis/key_indexes.h"

#include <utility>

#include "base/decimal.h"
#include "kv/redis/arguments.h"

namespace flotilla::kv::redis {

namespace {

constexpr KeyIndexes kMalformedKeys{.is_malformed = true};

KeyIndexes KeysAfterCount(std::span<const std::string> words, size_t count_at,
                          size_t destination = 0) {
  const int64_t count = ParseDecimal(words[count_at]).value_or(0);
  const size_t first = count_at + 1;
  if (count < 1 || std::cmp_greater(count, words.size() - first)) return kMalformedKeys;
  return {.first = first, .end = first + count, .destination = destination};
}

// Each option before STREAMS has one argument.
KeyIndexes KeysAfterStreams(std::span<const std::string> words) {
  if (words.size() % 2 != 0) return kMalformedKeys;
  for (size_t first = 2; first < words.size(); first += 2) {
    if (Is(words[first - 1], "streams")) return {first, first + (words.size() - first) / 2};
  }
  return kMalformedKeys;
}

KeyIndexes KeysOfSort(std::span<const std::string> words) {
  KeyIndexes keys;
  for (size_t i = 2; i + 1 < words.size(); ++i) {
    if (Is(words[i], "store")) {
      keys.destination = ++i;
    } else if (Is(words[i], "by") || Is(words[i], "get")) {
      ++i;
    } else if (Is(words[i], "limit")) {
      i += 2;
    }
  }
  return keys;
}

}  // namespace

KeyIndexes FindKeys(Keys layout, std::span<const std::string> words) {
  switch (layout) {
    case Keys::kFirst:
      return {};
    case Keys::kFirstTwo:
      return {.end = 3};
    case Keys::kAll:
      return {.end = words.size()};
    case Keys::kAllButLast:
      return {.end = words.size() - 1};
    case Keys::kPairs:
      return {.end = words.size(), .step = 2};
    case Keys::kSecond:
      return words.size() > 2 ? KeyIndexes{.first = 2, .end = 3} : kMalformedKeys;
    case Keys::kCounted:
      return KeysAfterCount(words, 1);
    case Keys::kCountedAfterTimeout:
      return KeysAfterCount(words, 2);
    case Keys::kStreams:
      return KeysAfterStreams(words);
    case Keys::kStoreOne:
      return {.first = 2, .end = 3, .destination = 1};
    case Keys::kStoreAll:
      return {.first = 2, .end = words.size(), .destination = 1};
    case Keys::kStoreCounted:
      return KeysAfterCount(words, 2, /*destination=*/1);
    case Keys::kBitOperation:
      return {.first = 3, .end = words.size(), .destination = 2};
    case Keys::kCopy:
      return {.destination = 2};
    case Keys::kSort:
      return KeysOfSort(words);
  }
  return kMalformedKeys;
}

}  // namespace flotilla::kv::redis
