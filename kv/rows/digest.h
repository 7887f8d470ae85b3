// Digests of pages of rows, by which the replicas of a shard are compared (decision 30). Replicas
// that have applied the same entries give the same digest, however they batched them.
#ifndef FLOTILLA_KV_ROWS_DIGEST_H_
#define FLOTILLA_KV_ROWS_DIGEST_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kv/command.h"
#include "storage/engine.h"

namespace flotilla::kv {

struct PageDigest {
  std::string hash;  // SHA-256; empty if the replica found its rows damaged
  std::string next;  // the row key at which the next page begins; empty behind the last page

  bool is_readable() const { return !hash.empty(); }
  friend bool operator==(const PageDigest&, const PageDigest&) = default;
};

// A page holds rows of one kind, and at least one if any is left. Blocks, and fails as the engine
// does. Builds must agree on the result: docs/formats.md, "Digest of a page".
absl::StatusOr<PageDigest> DigestOf(const storage::StateReader& state, const DigestPage& page);

// Names the place of a row key for an operator, such as `key "a\x00"` or `sessions`.
std::string DescribeRowKey(std::string_view row_key);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_DIGEST_H_
