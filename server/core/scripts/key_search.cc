#include "server/core/scripts/key_search.h"

#include <algorithm>
#include <optional>

#include "kv/redis/glob.h"
#include "kv/redis/reply.h"
#include "node/api/errors.h"
#include "server/core/access/key_set.h"

namespace flotilla::server::scripts {

void KeySearch::Start(size_t max_key_bytes) {
  const std::string prefix =
      pattern_.substr(0, std::min(pattern_.find_first_of("*?[\\\xff"), max_key_bytes));
  Walk({.from = prefix, .to = EndOfPrefix(prefix), .keys_only = true}, WalkPosition(1));
}

void KeySearch::Read(kv::ScanPage page) {
  shards_.Read(caller_, {.operation = std::move(page)}, node::ReadLevel::kLinearizable,
               lifetime_.Guard([this](node::ReadReply reply) { OnReply(std::move(reply)); }));
}

void KeySearch::OnPage(kv::ReadResult page) {
  constexpr size_t kMostVisited = 100'000;
  visited_ += page.rows.size();
  const kv::redis::Glob glob(pattern_);
  for (std::optional<kv::Row>& row : page.rows) {
    if (!glob.Matches(row->key)) continue;
    account_.Take(sizeof(std::string) + row->key.size());
    keys_.push_back(std::move(row->key));
  }
  if (visited_ <= kMostVisited && account_.held() <= kv::redis::kReplyBytesMax) return Continue();
  Continue(node::InvalidRequest(
      absl::InvalidArgumentError("KEYS in a script may visit 100000 keys and return 10 MiB; begin "
                                 "its pattern with a longer prefix")));
}

void KeySearch::OnDone(const node::Error& error) {
  std::exchange(done_, nullptr)(error, std::move(keys_));
}

}  // namespace flotilla::server::scripts
