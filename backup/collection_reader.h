// Reads a collection in pages, with commands that Redis, a cluster and a backup all answer.
//
// If the collection changes meanwhile, the pages still have every element that exists throughout.
// Lists are the exception, because a push or a pop moves all positions. The caller must read all
// pages of a list from one state.
#ifndef FLOTILLA_BACKUP_COLLECTION_READER_H_
#define FLOTILLA_BACKUP_COLLECTION_READER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "backup/element.h"
#include "backup/resp_reader.h"
#include "kv/commands/redis_call.h"
#include "kv/commands/value_type.h"

namespace flotilla::backup {

// The size that a page aims at.
inline constexpr size_t kReadPageBytes = 2 << 20;
// How many elements to request next, after `count` of them took `bytes`.
size_t NextPageSize(size_t count, size_t bytes, size_t most);

// Has the code kAborted.
absl::Status CollectionReplaced();
// Even the smallest page exceeds the limit on a reply.
absl::Status ElementTooLarge();

struct CollectionPage {
  Elements elements;
  bool is_last = false;
  int64_t ttl_ms = -1;               // as from PTTL
  bool has_consumer_groups = false;  // set in a stream's first page
};

class CollectionReader {
 public:
  using Commands = std::vector<kv::redis::Words>;
  using Runner = std::function<absl::StatusOr<std::vector<Reply>>(const Commands& commands)>;

  // The first page has about `count` elements.
  CollectionReader(std::string key, kv::ValueType type, size_t count)
      : key_(std::move(key)), type_(type), count_(count) {}

  // Returns the commands that read the next page.
  Commands NextCommands() const;
  // Takes their replies. A page that was too large comes back empty, and the next one is smaller.
  // kNotFound: the key is absent. kAborted: it has another type.
  absl::StatusOr<CollectionPage> TakeReplies(std::span<Reply> replies);
  // Reads the remaining pages, until the first error. kAborted: the key is absent or has another
  // type.
  absl::Status ReadRest(const Runner& run, const ElementVisitor& visit);

 private:
  bool needs_stream_info() const { return type_ == kv::ValueType::kStream && last_id_.empty(); }
  absl::Status ShrinkPage();
  absl::Status TakeScan(Reply& reply, CollectionPage& page);
  absl::Status TakeEntries(std::span<Reply> replies, CollectionPage& page);

  std::string key_;
  kv::ValueType type_;
  size_t count_;
  uint64_t elements_read_ = 0;
  std::string cursor_;   // a scan's cursor, or the id of the latest entry read
  std::string last_id_;  // of a stream at its first page, so that a growing one comes to an end
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_COLLECTION_READER_H_
