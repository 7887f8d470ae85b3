// The keys that begin with any of some prefixes.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_KEY_SET_H_
#define FLOTILLA_SERVER_CORE_ACCESS_KEY_SET_H_

#include <string>
#include <string_view>
#include <vector>

#include "node/api/authorizer.h"

namespace flotilla::server {

// Returns the first key behind all with this prefix, or "" if there is none.
std::string EndOfPrefix(std::string prefix);

class KeySet {
 public:
  struct Range {
    std::string from;
    std::string to;  // empty: no end
  };

  KeySet() = default;
  explicit KeySet(std::vector<std::string> prefixes);

  bool Covers(const node::KeyRange& range) const;
  // In order, with a gap between any two.
  const std::vector<Range>& ranges() const { return ranges_; }

 private:
  std::vector<Range> ranges_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_KEY_SET_H_
