// Finds the keys among the words of a command.
#ifndef FLOTILLA_KV_REDIS_KEY_INDEXES_H_
#define FLOTILLA_KV_REDIS_KEY_INDEXES_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

namespace flotilla::kv::redis {

// Where a command has its keys.
enum class Keys : uint8_t {
  kFirst,                // GET key
  kFirstTwo,             // LMOVE key key ...
  kAll,                  // DEL key...
  kAllButLast,           // BLPOP key... timeout
  kPairs,                // MSET key value...
  kSecond,               // XINFO STREAM key
  kCounted,              // LMPOP count key... ...
  kCountedAfterTimeout,  // BLMPOP timeout count key... ...
  kStreams,              // XREAD ... STREAMS key... id...
  kStoreOne,             // ZRANGESTORE destination key ...
  kStoreAll,             // SUNIONSTORE destination key...
  kStoreCounted,         // ZUNIONSTORE destination count key... ...
  kBitOperation,         // BITOP operation destination key...
  kCopy,                 // COPY key destination ...
  kSort,                 // SORT key ... [STORE destination]
};

// The words first, first + step, ... below `end` are keys. There is at least one.
struct KeyIndexes {
  size_t first = 1;
  size_t end = 2;
  size_t step = 1;
  // A further key, or 0. If there is one, the command writes it and only reads the others.
  size_t destination = 0;
  // The words do not say where the keys are. The first argument then stands in for a key, so that
  // the command reaches a shard, where it fails without looking at any key.
  bool is_malformed = false;

  bool Contains(size_t word) const {
    return word == destination || (word >= first && word < end && (word - first) % step == 0);
  }
};

// Precondition: the number of words fits the command's arity.
KeyIndexes FindKeys(Keys layout, std::span<const std::string> words);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_KEY_INDEXES_H_
