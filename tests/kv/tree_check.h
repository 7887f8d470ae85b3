// Verifies the stored form of a list, set, sorted set or stream, and lists its elements.
#ifndef FLOTILLA_TESTS_KV_TREE_CHECK_H_
#define FLOTILLA_TESTS_KV_TREE_CHECK_H_

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/redis/tree_pages.h"

namespace flotilla::kv::redis {

// `value` is Item::value. `fields` has the values by name.
struct CheckTree {
  using Fields = std::map<std::string, std::string>;

  std::string error;  // empty if the tree is sound
  std::vector<std::string> elements;
  std::string metadata;
  std::set<std::string> used;  // the fields that the tree needs

  CheckTree(const CollectionHead& head, std::string_view value, const Fields& fields) {
    const TreeRoot root = DecodeTreeRoot(value);
    metadata = root.metadata;
    AddPage(root.page, fields);
    Require(elements.size() == head.fields, "the head has the wrong count");
    Require(head.type == ValueType::kList ||
                std::ranges::adjacent_find(elements, std::greater_equal()) == elements.end(),
            "the elements are out of order");
    if (!HasMemberRows(head)) return;
    for (const std::string& element : elements) {
      Require(DecodeMemberRow(Use(MemberFieldOf(element), fields)).score ==
                  element.substr(0, kStoredScoreBytes),
              "a member's row has another score");
    }
  }

 private:
  void Require(bool holds, const char* what) {
    if (!holds && error.empty()) error = what;
  }

  std::string_view Use(const std::string& name, const Fields& fields) {
    Require(fields.contains(name), "a field is missing");
    Require(used.insert(name).second, "a field is used twice");
    return error.empty() ? fields.at(name) : std::string_view();
  }

  void AddPage(std::string_view page, const Fields& fields) {
    Decoder in(page);
    const int level = in.Fixed8();
    while (!in.done() && error.empty()) {
      const PageEntry entry = TakePageEntry(in);
      const size_t first = elements.size();
      const std::string_view below =
          entry.page == 0 ? entry.text : Use(PageField(entry.page), fields);
      if (level == 0) {
        elements.emplace_back(below);
      } else {
        Require(below.starts_with(static_cast<char>(level - 1)), "a page has the wrong level");
        AddPage(below, fields);
      }
      uint64_t bytes = 0;
      for (size_t i = first; i < elements.size(); ++i) bytes += elements[i].size();
      Require(entry.count == elements.size() - first && entry.bytes == bytes,
              "an entry has the wrong counts");
      Require(first < elements.size() && elements[first].starts_with(entry.text),
              "an entry has the wrong prefix");
    }
    Require(in.ok(), "a page is malformed");
  }
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_TESTS_KV_TREE_CHECK_H_
