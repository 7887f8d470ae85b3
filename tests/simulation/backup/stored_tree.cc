#include "tests/simulation/backup/stored_tree.h"

#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/coding.h"
#include "kv/rows/rows.h"
#include "tests/kv/tree_check.h"

namespace flotilla::simulation {

namespace {

std::vector<std::string> TextsOfElement(kv::ValueType type, const std::string& element) {
  if (type == kv::ValueType::kList) return {element};
  if (type == kv::ValueType::kSet) return {element.substr(sizeof(uint32_t))};
  Decoder in(element);
  const uint64_t first = in.Ordered64();
  if (type == kv::ValueType::kSortedSet) {
    constexpr uint64_t kSign = uint64_t{1} << 63;
    const auto score = std::bit_cast<double>(first >= kSign ? first - kSign : ~first);
    return {std::string(in.rest()), absl::StrFormat("%.17g", score)};
  }
  std::vector<std::string> texts{absl::StrCat(first, "-", in.Ordered64())};
  while (!in.done()) texts.emplace_back(in.String());
  return texts;
}

}  // namespace

StoredTree::StoredTree(std::string_view head, const std::map<std::string, std::string>& fields) {
  std::string_view root;
  const kv::redis::CollectionHead decoded = kv::DecodeCollectionHead(head, &root).value();
  const kv::redis::CheckTree tree(decoded, root, fields);
  error = tree.error;
  if (!error.empty()) return;
  levels = 1 + kv::redis::DecodeTreeRoot(root).page[0];
  has_unused_fields = tree.used.size() < fields.size();
  for (const std::string& element : tree.elements)
    elements.push_back(TextsOfElement(decoded.type, element));
  if (decoded.type == kv::ValueType::kSet) std::ranges::sort(elements);
  Decoder metadata(tree.metadata);
  if (decoded.type == kv::ValueType::kStream) last_id = {metadata.Varint(), metadata.Varint()};
}

}  // namespace flotilla::simulation
