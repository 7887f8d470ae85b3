// Collections against a vector, and on damaged pages.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "gtest/gtest.h"
#include "kv/redis/collections/collection.h"
#include "tests/kv/tree_check.h"

namespace flotilla::kv::redis {
namespace {

// Holds one key.
class TreeTest : public testing::TestWithParam<ValueType>, public Store {
 protected:
  std::optional<Item> Find(std::string_view) override { return item_; }
  void Write(std::string_view, const Item& item) override { item_ = item; }
  void Erase(std::string_view, uint64_t) override {
    item_.reset();
    ReapAll();
    EXPECT_TRUE(fields_.empty());
  }
  CollectionHead NewCollection() override { return {.id = 1}; }
  std::optional<std::string> FindField(const CollectionHead&, std::string_view name) override {
    ++rows_touched_;
    const auto field = fields_.find(std::string(name));
    return field == fields_.end() ? std::nullopt : std::optional(field->second);
  }
  void WriteField(CollectionHead&, std::string_view, std::string_view) override {}
  void EraseField(CollectionHead&, std::string_view) override {}
  void WalkFields(const CollectionHead&, uint64_t,
                  absl::FunctionRef<bool(const Field&)> visit) override {
    for (const auto& [name, value] : fields_) visit({.name = name, .value = value});
  }
  void PutTreeField(const CollectionHead&, std::string_view name,
                    std::optional<std::string_view> value) override {
    ++rows_touched_;
    fields_.erase(std::string(name));
    if (value.has_value()) fields_.emplace(name, *value);
  }
  void DropPages(const CollectionHead&, const DroppedPages& pages) override {
    dropped_.push_back(pages);
  }
  void NoteDamage() override { ++damages_; }
  uint64_t NextRandom() override { return 0; }
  int64_t unix_ms() const override { return 0; }
  size_t max_value_bytes() const override { return 0; }
  uint64_t bytes_handled() const override { return 0; }

  Collection Open() { return {*this, "key", GetParam()}; }

  void ReapAll() {
    for (DroppedPages& dropped : std::exchange(dropped_, {})) {
      for (size_t i = 0; i < dropped.pages.size(); ++i) {
        const auto page = fields_.extract(PageField(dropped.pages[i]));
        ASSERT_FALSE(page.empty());
        ExpandPage(dropped.pages[i], page.mapped(), dropped.pages, [&](std::string_view element) {
          const auto row = fields_.find(MemberFieldOf(element));
          if (row != fields_.end() && DecodeMemberRow(row->second).stamp < dropped.stamp)
            fields_.erase(row);
        });
      }
    }
  }

  // Many elements differ only beyond their stored prefix, and some are large.
  std::string DrawElement() {
    const uint64_t number = random_.Below(20'000);
    return std::string(8, static_cast<char>(number % 3 * 100)) + std::string(number % 7 * 50, 'x') +
           std::to_string(number);
  }

  void AddOne(Collection& tree) {
    const std::string element = DrawElement();
    auto at = model_.begin() + static_cast<int64_t>(random_.Below(model_.size() + 1));
    if (GetParam() != ValueType::kList) {
      at = std::ranges::lower_bound(model_, element);
      const bool is_present = at != model_.end() && *at == element;
      ASSERT_EQ(tree.LowerBound(element), at - model_.begin());
      ASSERT_EQ(GetParam() == ValueType::kSortedSet ? tree.FindMember(element.substr(8)) == element
                                                    : tree.RankOf(element).has_value(),
                is_present);
      if (is_present) return;
    }
    tree.Insert(at - model_.begin(), element);
    model_.insert(at, element);
  }

  void EraseSome(Collection& tree, uint64_t most) {
    const uint64_t count = std::min<uint64_t>(random_.Between(1, most), model_.size());
    const uint64_t rest = model_.size() - count;
    const auto first = random_.Pick<uint64_t>({0, rest, random_.Between(0, rest)});
    tree.Erase(first, count);
    const auto begin = model_.begin() + static_cast<int64_t>(first);
    model_.erase(begin, begin + static_cast<int64_t>(count));
  }

  void CheckWalk(const Collection& tree) {
    uint64_t rank = random_.Below(model_.size() + 1);
    uint64_t left = random_.Chance(1, 50) ? UINT64_MAX : 20;
    const bool is_forward = random_.Chance(1, 2);
    tree.Walk(rank, is_forward ? Direction::kForward : Direction::kBackward, [&](auto element) {
      EXPECT_EQ(element, model_.at(is_forward ? rank++ : rank--));
      return --left > 0;
    });
    EXPECT_TRUE(left == 0 || rank >= model_.size());
  }

  void CheckRows() {
    ReapAll();
    ASSERT_EQ(item_.has_value(), !model_.empty());
    if (model_.empty()) return;
    const CheckTree checked(*item_->collection, item_->value, fields_);
    ASSERT_EQ(checked.error, "");
    ASSERT_EQ(checked.elements, model_);
    ASSERT_EQ(checked.used.size(), fields_.size());
  }

  void Fill(int count) {
    Collection tree = Open();
    for (int i = 0; i < count; ++i) AddOne(tree);
    tree.Save();
  }

  Random random_{1};
  std::vector<std::string> model_;
  std::optional<Item> item_;
  CheckTree::Fields fields_;
  std::vector<DroppedPages> dropped_;
  int rows_touched_ = 0;
  int damages_ = 0;
};

TEST_P(TreeTest, BehavesLikeAVectorAndLeavesNoRowBehind) {
  for (int step = 0; step < 3000 && !HasFailure(); ++step) {
    const bool grows = step % 1000 < 600;
    Collection tree = Open();
    for (uint64_t left = random_.Below(grows ? 20 : 2); left > 0; --left) {
      AddOne(tree);
      if (random_.Chance(1, 500)) EraseSome(tree, 1000);
    }
    EraseSome(tree, grows ? 2 : 30);
    CheckWalk(tree);
    tree.Save();
    if (step % 97 == 0) CheckRows();
  }
  EXPECT_EQ(damages_, 0);
}

TEST_P(TreeTest, ALongRangeIsErasedWithFewRows) {
  Fill(3000);
  rows_touched_ = 0;
  Collection tree = Open();
  tree.Erase(500, tree.size() - 1000);
  tree.Save();
  EXPECT_LT(rows_touched_, 40);
  model_.erase(model_.begin() + 500, model_.end() - 500);
  CheckRows();
}

TEST_P(TreeTest, LongElementsHaveShortNamesAndAreScannedWhole) {
  Fill(1000);
  for (const auto& [name, value] : fields_) ASSERT_LE(name.size(), 1 + 256 + 32);
  std::vector<std::string> scanned;
  Open().ScanMembers(0, 1000, [&](std::string_view element) { scanned.emplace_back(element); });
  EXPECT_TRUE(std::ranges::is_permutation(scanned, model_));
}

TEST_P(TreeTest, DamageIsReportedAndEndsEveryOperation) {
  Fill(500);
  for (int round = 0; round < 300; ++round) {
    const auto field =
        std::next(fields_.begin(), static_cast<int64_t>(random_.Below(fields_.size())));
    std::string& bytes = round % 3 == 0 ? item_->value : field->second;
    const std::string sound = bytes;
    bytes[random_.Below(bytes.size())] = static_cast<char>(random_.Next());
    if (round % 2 == 0) bytes.clear();
    damages_ = 0;
    Collection tree = Open();
    tree.Walk(0, Direction::kForward, [](std::string_view) { return true; });
    EXPECT_TRUE(damages_ > 0 || !bytes.empty() || field->first.starts_with(kMemberFieldPrefix));
    tree.Insert(tree.LowerBound(DrawElement()), DrawElement());
    while (!tree.empty()) tree.Erase(0, random_.Between(1, tree.size()));
    bytes = sound;
  }
}

INSTANTIATE_TEST_SUITE_P(Types, TreeTest,
                         testing::Values(ValueType::kList, ValueType::kSet, ValueType::kSortedSet),
                         [](const auto& type) { return std::string(RedisName(type.param)); });

}  // namespace
}  // namespace flotilla::kv::redis
