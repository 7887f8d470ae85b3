// The elements of collections, in the one form in which exports, copies and restores carry them.
#ifndef FLOTILLA_BACKUP_ELEMENT_H_
#define FLOTILLA_BACKUP_ELEMENT_H_

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace flotilla::backup {

//   hash        field, value
//   list, set   the element itself
//   sorted set  member, score
//   stream      id, field, value, field, value ...
//
// A stream remembers its last id when that entry is deleted. It then ends with an element that has
// only this id, so even an empty stream has an element.
using Element = std::vector<std::string>;
using Elements = std::vector<Element>;
using ElementVisitor = std::function<absl::Status(Element element)>;

// A larger collection is written, to a file or to a cluster, in parts of about this size.
inline constexpr size_t kCollectionPartBytes = 256 << 10;
// A stream's entry may exceed a cluster's limit on values by this much.
inline constexpr size_t kSafeEntryBytes = 1000;

// Counts an overhead for each string, which limits the number of tiny ones in a part.
inline size_t ElementBytes(const Element& element) {
  constexpr size_t kOverhead = 16;
  size_t bytes = 0;
  for (const std::string& word : element) bytes += kOverhead + word.size();
  return bytes;
}

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_ELEMENT_H_
