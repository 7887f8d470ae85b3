// The MATCH option of HSCAN, SSCAN and ZSCAN. A long pattern takes many times longer to match a
// member than the store takes to read it, so that work counts against the call's limit too.
#ifndef FLOTILLA_KV_REDIS_SCAN_FILTER_H_
#define FLOTILLA_KV_REDIS_SCAN_FILTER_H_

#include <string_view>

#include "kv/redis/glob.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

class ScanFilter {
 public:
  ScanFilter(std::string_view pattern, Store& store) : glob_(pattern), store_(store) {}

  bool Matches(std::string_view member) const {
    if (store_.CountsMatching()) store_.Spend(member.size() * glob_.steps_per_byte());
    return glob_.Matches(member);
  }

 private:
  const Glob glob_;
  Store& store_;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_SCAN_FILTER_H_
