// Turns a collection into the commands that create it, in order to copy it to another key.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_REBUILD_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_REBUILD_H_

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "kv/commands/redis_call.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

// Returns whether to go on. It may run the command in the same store.
using EmitCommand = absl::FunctionRef<bool(Words words)>;

// `item` is a collection of any type. The commands expect `key` to be absent, and set no TTL.
void Rebuild(Store& store, const Item& item, const std::string& key, EmitCommand emit);

// Its parts, which are defined with the commands of their types.
void RebuildSet(Store& store, const Item& item, const std::string& key, EmitCommand emit);
void RebuildSortedSet(Store& store, const Item& item, const std::string& key, EmitCommand emit);
void RebuildStream(Store& store, const Item& item, const std::string& key, EmitCommand emit);

// Emits `command key ...` for about 64 KiB of elements at a time. `append` adds an element's words.
void RebuildInBatches(Store& store, const Item& item, const Words& command_and_key,
                      EmitCommand emit,
                      absl::FunctionRef<void(std::string_view element, Words& words)> append);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_REBUILD_H_
