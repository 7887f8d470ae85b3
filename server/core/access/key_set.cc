#include "server/core/access/key_set.h"

#include <algorithm>
#include <utility>

namespace flotilla::server {

namespace {

bool EndsBy(std::string_view end, std::string_view limit) {
  return limit.empty() || (!end.empty() && end <= limit);
}

}  // namespace

std::string EndOfPrefix(std::string prefix) {
  prefix.erase(prefix.find_last_not_of('\xff') + 1);
  if (!prefix.empty()) prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

KeySet::KeySet(std::vector<std::string> prefixes) {
  std::ranges::sort(prefixes);
  for (std::string& prefix : prefixes) {
    std::string end = EndOfPrefix(prefix);
    if (!ranges_.empty() && EndsBy(end, ranges_.back().to)) continue;
    if (!ranges_.empty() && prefix == ranges_.back().to) {
      ranges_.back().to = std::move(end);
    } else {
      ranges_.push_back({std::move(prefix), std::move(end)});
    }
  }
}

bool KeySet::Covers(const node::KeyRange& range) const {
  const auto behind = std::partition_point(
      ranges_.begin(), ranges_.end(), [&](const Range& own) { return own.from <= range.from; });
  return behind != ranges_.begin() && EndsBy(range.to, std::prev(behind)->to);
}

}  // namespace flotilla::server
