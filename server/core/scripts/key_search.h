// Finds the keys for a script's KEYS, shard by shard. The commit does not check the result.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_KEY_SEARCH_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_KEY_SEARCH_H_

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/lifetime.h"
#include "server/core/gateway/key_walk.h"
#include "server/core/gateway/shard_caller.h"

namespace flotilla::server::scripts {

// Lives on the node's executor. Destroying it cancels the search, and `done` may do that.
class KeySearch final : private KeyWalk {
 public:
  using Done = absl::AnyInvocable<void(node::Error error, std::vector<std::string> keys)>;

  KeySearch(ShardCaller& shards, Caller caller, std::string pattern, Done done)
      : shards_(shards),
        caller_(std::move(caller)),
        pattern_(std::move(pattern)),
        done_(std::move(done)) {}

  void Start(size_t max_key_bytes);

 private:
  void Read(kv::ScanPage page) override;
  void OnPage(kv::ReadResult page) override;
  void OnDone(const node::Error& error) override;

  ShardCaller& shards_;
  const Caller caller_;
  const std::string pattern_;
  Done done_;
  std::vector<std::string> keys_;
  size_t visited_ = 0;
  AnswerAccount account_{shards_.gateway().budget()};
  Lifetime lifetime_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_KEY_SEARCH_H_
