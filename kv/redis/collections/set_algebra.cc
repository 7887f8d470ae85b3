#include "kv/redis/collections/set_algebra.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <utility>

#include "base/decimal.h"
#include "base/limit.h"
#include "kv/redis/collections/command_steps.h"
#include "kv/redis/collections/members.h"
#include "kv/redis/collections/pop_arguments.h"

namespace flotilla::kv::redis {

namespace {

// A member of a plain set has the score 1.
struct Operand {
  Operand(Store& store, std::string_view key, ValueType set_type, std::optional<Item> item)
      : type(set_type), set(store, key, set_type, std::move(item)) {}

  std::optional<double> FindWeighted(std::string_view member) const {
    if (type == ValueType::kSet)
      return set.RankOf(SetElement(member)).has_value() ? std::optional(weight) : std::nullopt;
    const std::optional<std::string> element = set.FindMember(member);
    return element.has_value() ? std::optional(Weighted(*element)) : std::nullopt;
  }
  void Prefetch(const auto& scored_members) const {
    if (type == ValueType::kSet) return;
    std::vector<std::string_view> members;
    members.reserve(scored_members.size());
    for (const auto& [member, score] : scored_members) members.push_back(member);
    set.PrefetchMembers(members);
  }
  double Weighted(std::string_view element) const {
    // On some processors the compiler could fuse this with a later sum, and round differently.
    const volatile double product = type == ValueType::kSet ? weight : weight * ScoreOf(element);
    return product;
  }

  ValueType type;
  Collection set;
  double weight = 1;
};

double ZeroIfNan(double score) { return std::isnan(score) ? 0 : score; }

class Combination {
 public:
  explicit Combination(const Request& request) : request_(request) {}

  Reply Run() {
    if (std::optional<Reply> error = Parse()) return *error;
    // The order decides how sums are rounded, and is that of Redis.
    if (!IsOperation("diff"))
      std::ranges::stable_sort(order_, {}, [](const Operand* one) { return one->set.size(); });
    if (IsOperation("union")) Unite();
    if (IsOperation("inter")) Intersect();
    if (IsOperation("diff")) Subtract();
    if (work_.is_exceeded()) return WorkLimit::kError;
    if (counts_) return Count(common_members_);
    if (stores_) return StoreResult();
    return is_sorted_ ? ListByScore() : ListMembers();
  }

 private:
  enum class Aggregate : uint8_t { kSum, kMin, kMax };
  using Candidates = std::vector<std::pair<std::string, double>>;
  using Arguments = std::span<const std::string>;

  bool IsOperation(std::string_view name) const {
    return std::string_view(request_.name()).substr(1).starts_with(name);
  }

  std::optional<Reply> Parse() {
    const Arguments words = Arguments(request_.words).subspan(stores_ ? 2 : 1);
    if (!is_sorted_ && !counts_) return Open(words);
    const std::optional<int64_t> count = ParseDecimal(words[0]);
    if (count.value_or(0) < 1) {
      if (!is_sorted_) return kNoKeyCount;
      if (!count.has_value()) return kNotAnInteger;
      return Error("ERR at least 1 input key is needed for '" + request_.name() + "' command");
    }
    if (std::cmp_greater_equal(*count, words.size()))
      return is_sorted_ ? kSyntaxError
                        : Error("ERR Number of keys can't be greater than number of args");
    std::optional<Reply> key_error = Open(words.subspan(1, *count));
    if (key_error.has_value() && is_sorted_) return key_error;
    if (std::optional<Reply> error = ParseOptions(words.subspan(1 + *count))) return error;
    return key_error;
  }

  std::optional<Reply> Open(Arguments keys) {
    for (const std::string& key : keys) {
      std::optional<Item> item = request_.store.Find(key);
      if (!work_.Admit(kOperandOverhead)) return WorkLimit::kError;
      const bool has_scores = is_sorted_ && item.has_value() && item->type() != ValueType::kSet;
      const ValueType type = has_scores ? ValueType::kSortedSet : ValueType::kSet;
      order_.push_back(&operands_.emplace_back(request_.store, key, type, std::move(item)));
      if (operands_.back().set.has_wrong_type()) return kWrongType;
    }
    return std::nullopt;
  }

  std::optional<Reply> ParseOptions(Arguments words) {
    const bool merges_scores = !counts_ && !IsOperation("diff");
    for (size_t i = 0; i < words.size(); ++i) {
      if (merges_scores && Is(words[i], "weights") && i + operands_.size() < words.size()) {
        for (Operand& operand : operands_) {
          const std::optional<double> weight = ParseScore(words[++i]);
          if (!weight.has_value()) return Error("ERR weight value is not a float");
          operand.weight = *weight;
        }
      } else if (merges_scores && Is(words[i], "aggregate") && i + 1 < words.size()) {
        const std::string& name = words[++i];
        aggregate_ = Is(name, "min") ? Aggregate::kMin : Aggregate::kSum;
        if (Is(name, "max")) aggregate_ = Aggregate::kMax;
        if (aggregate_ == Aggregate::kSum && !Is(name, "sum")) return kSyntaxError;
      } else if (counts_ && Is(words[i], "limit") && i + 1 < words.size()) {
        limit_ = ParseDecimal(words[++i]).value_or(-1);
        if (limit_ < 0) return Error("ERR LIMIT can't be negative");
      } else if (!counts_ && !stores_ && Is(words[i], "withscores")) {
        with_scores_ = true;
      } else {
        return kSyntaxError;
      }
    }
    return std::nullopt;
  }

  double Merge(double so_far, double score) const {
    if (aggregate_ == Aggregate::kSum) return ZeroIfNan(so_far + score);
    return aggregate_ == Aggregate::kMin ? std::min(so_far, score) : std::max(so_far, score);
  }

  void Walk(const Operand& operand, absl::FunctionRef<bool(std::string_view, double)> visit) {
    if (work_.is_exceeded()) return;
    operand.set.Walk(0, Direction::kForward, [&](std::string_view element) {
      const std::string_view member = MemberOf(operand.type, element);
      return work_.Admit(member.size()) && visit(member, ZeroIfNan(operand.Weighted(element)));
    });
  }

  std::optional<double> Find(const Operand& operand, std::string_view member) {
    return work_.Admit(member.size()) ? operand.FindWeighted(member) : std::nullopt;
  }

  void AddAll(const Operand& operand) {
    Walk(operand, [&](std::string_view member, double score) {
      const auto [entry, is_new] = result_.emplace(member, score);
      if (!is_new) entry->second = Merge(entry->second, score);
      return true;
    });
  }

  void Unite() {
    for (const Operand* operand : order_) AddAll(*operand);
  }

  // Works in batches, because a lookup in another shard costs a round trip. They begin small and
  // are bounded in bytes, so that little work is done beyond a LIMIT.
  void Intersect() {
    FLOTILLA_LIMIT(size_t, kLargestBatchBytes, 128 << 10, 64);
    Candidates batch;
    size_t bytes = 0;
    size_t batch_end = 0;
    Walk(*order_[0], [&](std::string_view member, double score) {
      batch.emplace_back(member, score);
      bytes += kCandidateOverhead + member.size();
      if (bytes < batch_end) return true;
      batch_end = bytes + std::min(bytes, kLargestBatchBytes);
      AddCommon(std::exchange(batch, {}));
      return limit_ == 0 || common_members_ < limit_;
    });
    AddCommon(std::move(batch));
    if (limit_ > 0) common_members_ = std::min(common_members_, limit_);
  }

  void AddCommon(Candidates candidates) {
    for (const Operand* other : std::span(order_).subspan(1)) {
      if (candidates.empty()) return;
      other->Prefetch(candidates);
      for (auto& [member, score] : std::exchange(candidates, {})) {
        if (const std::optional<double> found = Find(*other, member))
          candidates.emplace_back(std::move(member), Merge(score, *found));
      }
    }
    common_members_ += std::ssize(candidates);
    if (counts_) return;
    for (auto& [member, score] : candidates) result_.emplace(std::move(member), score);
  }

  // Each step costs as much as the smaller of its two sides.
  void Subtract() {
    AddAll(*order_[0]);
    for (const Operand* other : std::span(order_).subspan(1)) {
      if (work_.is_exceeded()) return;
      if (other->set.size() > result_.size()) {
        other->Prefetch(result_);
        std::erase_if(result_,
                      [&](const auto& one) { return Find(*other, one.first).has_value(); });
      } else {
        Walk(*other, [&](std::string_view member, double /*score*/) {
          result_.erase(std::string(member));
          return true;
        });
      }
    }
  }

  Reply StoreResult() {
    std::vector<std::string> elements;
    for (const auto& [member, score] : std::exchange(result_, {}))
      elements.push_back(is_sorted_ ? ScoredElement(score, member) : SetElement(member));
    std::ranges::sort(elements);
    return StoreElements(request_.store, request_.key(),
                         is_sorted_ ? ValueType::kSortedSet : ValueType::kSet, elements);
  }

  Reply ListMembers() const {
    SetListing listing;
    for (const auto& [member, score] : result_) {
      if (!listing.Add(member)) break;
    }
    return listing.AppendTo(SetHead(listing.size(), request_.resp3));
  }

  Reply ListByScore() const {
    std::vector<std::pair<double, std::string_view>> sorted;
    for (const auto& [member, score] : result_) sorted.emplace_back(score, member);
    std::ranges::sort(sorted);
    PairListing listing(with_scores_, request_.resp3);
    for (const auto& [score, member] : sorted) {
      if (!listing.Add(member, score)) break;
    }
    return listing.Finish();
  }

  static constexpr size_t kOperandOverhead = 1024;
  static constexpr size_t kCandidateOverhead = 40;

  const Request& request_;
  const bool is_sorted_ = request_.name().starts_with('z');
  const bool stores_ = request_.name().ends_with("store");
  const bool counts_ = request_.name().ends_with("card");
  Aggregate aggregate_ = Aggregate::kSum;
  bool with_scores_ = false;
  int64_t limit_ = 0;  // 0: none
  std::deque<Operand> operands_;
  std::vector<const Operand*> order_;
  WorkLimit work_;
  std::map<std::string, double> result_;
  int64_t common_members_ = 0;
};

}  // namespace

Reply CombineSets(const Request& request) { return Combination(request).Run(); }

}  // namespace flotilla::kv::redis
