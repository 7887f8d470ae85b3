#include "kv/apply/redis_calls.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/redis/commands.h"
#include "kv/redis/key_copies.h"
#include "kv/redis/size_errors.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

using redis::CollectionHead;
using redis::Item;

class ShardStore final : public redis::Store {
 public:
  // The shard's clock may have stood for `stood_ms_max` since its last entry.
  ShardStore(const CommandScope& scope, uint64_t stood_ms_max, uint64_t most_bytes = 0)
      : scope_(scope),
        keys_(scope),
        stood_ms_max_(stood_ms_max),
        exhausted_above_(std::max<uint64_t>(most_bytes, 256 << 20)) {}

  const absl::Status& status() const { return status_; }
  // Even one command can handle too much. The store then does nothing more, and the call is void.
  bool IsExhausted() const { return bytes_handled() > exhausted_above_; }

  std::optional<Item> Find(std::string_view key) override {
    if (IsExhausted()) return std::nullopt;
    const std::optional<DataRow> found = Checked(keys_.Find(key));
    scope_.budget.Spend(keys_.bytes_found());
    if (!found.has_value()) return std::nullopt;
    const DataRow& row = *found;
    Item item{.version = row.version, .created_version = row.created_version, .lease = row.lease};
    if (row.expiry.is_set()) item.lifetime = LifetimeOf(row.expiry);
    if (row.is_collection()) {
      std::string_view root;
      item.collection = Checked(DecodeCollectionHead(row.value, &root));
      item.value = root;
    } else {
      item.value = row.value;
    }
    return item;
  }

  void Write(std::string_view key, const Item& item) override {
    if (IsExhausted()) return;
    const std::string head =
        item.collection.has_value() ? EncodeCollectionHead(*item.collection, item.value) : "";
    DataRow row{.created_version = item.created_version,
                .value = item.collection.has_value() ? head : item.value,
                .type = item.type(),
                .lease = item.created_version == 0 ? 0 : item.lease};
    if (item.lifetime.has_value()) {
      row.expiry.deadline_ms = scope_.expiry.clock_ms + item.lifetime->left_ms;
      row.expiry.unix_ms = item.lifetime->end_unix_ms;
    }
    scope_.budget.Spend(row.value.size());
    status_.Update(keys_.Write(key, row).status());
  }

  void Erase(std::string_view key, uint64_t kept_hash) override {
    status_.Update(keys_.Delete(key, kept_hash).status());
  }

  CollectionHead NewCollection() override { return {.id = keys_.NewHashId()}; }

  std::optional<std::string> FindField(const CollectionHead& hash, std::string_view name) override {
    std::optional<std::string> row = GetField(FieldRowKey(hash.id, name));
    if (row.has_value()) row->erase(0, row->size() - DecodeFieldRow(*row).value.size());
    return row;
  }

  void WriteField(CollectionHead& hash, std::string_view name, std::string_view value) override {
    std::string key = FieldRowKey(hash.id, name);
    const std::optional<std::string> old = GetField(key);
    std::string row =
        EncodeFieldRow(value, old.has_value() ? DecodeFieldRow(*old).order : hash.added++);
    if (old.has_value()) {
      hash.bytes -= old->size();
    } else {
      ++hash.fields;
      hash.bytes += key.size();
    }
    hash.bytes += row.size();
    scope_.rows.Put(std::move(key), std::move(row));
  }

  void EraseField(CollectionHead& hash, std::string_view name) override {
    std::string key = FieldRowKey(hash.id, name);
    const std::optional<std::string> old = GetField(key);
    if (!old.has_value()) return;
    --hash.fields;
    hash.bytes -= key.size() + old->size();
    scope_.rows.Delete(std::move(key));
  }

  void WalkFields(const CollectionHead& hash, uint64_t cursor,
                  absl::FunctionRef<bool(const redis::Field&)> visit) override {
    scope_.budget.SpendOnWalk();
    const auto visit_row = [&](std::string_view key, std::string_view row) {
      scope_.budget.Spend(key.size() + row.size());
      const FieldRowId id = DecodeFieldRowKey(key);
      redis::Field field = DecodeFieldRow(row);
      field.name = id.field;
      field.cursor = id.checksum;
      return visit(field);
    };
    status_.Update(scope_.rows.Walk(scope_.engine,
                                    FieldRowKey({.hash = hash.id, .checksum = cursor}),
                                    FieldRowKey({.hash = hash.id + 1}), visit_row));
  }

  void PutTreeField(const CollectionHead& head, std::string_view name,
                    std::optional<std::string_view> value) override {
    // The value has been paid for, as a page that was read or as the command's input.
    constexpr uint64_t kBytesPerRow = 128;
    if (IsExhausted()) return;
    scope_.budget.Spend(kBytesPerRow);
    if (!value.has_value()) return scope_.rows.Delete(FieldRowKey(head.id, name));
    scope_.rows.Put(FieldRowKey(head.id, name), EncodeFieldRow(*value));
  }

  void DropPages(const CollectionHead& head, const redis::DroppedPages& dropped) override {
    keys_.QueueForReaper(EncodeDroppedPages({head.id, dropped}));
  }

  void NoteDamage() override {
    if (!IsExhausted())
      status_.Update(absl::DataLossError("a page of a collection is missing or malformed"));
  }

  uint64_t NextRandom() override {
    if (!random_.has_value()) random_.emplace(Random(scope_.revision).Next() + scope_.unix_ms);
    return random_->Next();
  }

  int64_t unix_ms() const override { return static_cast<int64_t>(scope_.unix_ms); }
  size_t max_value_bytes() const override { return scope_.limits.max_value_bytes; }
  bool KeepsLeaseWithTtl() const override {
    return scope_.cluster_version >= kVersionWithKeepTtlLeases;
  }
  bool CountsMatching() const override { return scope_.cluster_version >= kVersionWithLargeTxns; }
  uint64_t bytes_handled() const override { return scope_.budget.spent() - spent_before_; }
  void Spend(uint64_t bytes) override { scope_.budget.Spend(bytes); }

 private:
  template <typename T>
  T Checked(absl::StatusOr<T> result) {
    status_.Update(result.status());
    return std::move(result).value_or(T());
  }

  std::optional<std::string> GetField(const std::string& row_key) {
    if (IsExhausted()) return std::nullopt;
    std::optional<std::string> row = Checked(scope_.rows.Get(row_key));
    if (row.has_value()) scope_.budget.Spend(row->size());
    return row;
  }

  redis::Lifetime LifetimeOf(const Expiry& expiry) const {
    FLOTILLA_DCHECK(!expiry.HasPassed(scope_.expiry.clock_ms));
    const uint64_t left_ms =
        expiry.MillisLeft(scope_.expiry.clock_ms, scope_.unix_ms, stood_ms_max_);
    return {.left_ms = static_cast<int64_t>(left_ms),
            .end_unix_ms = static_cast<int64_t>(expiry.unix_ms),
            .assumed_passed_ms =
                static_cast<int64_t>(expiry.deadline_ms - scope_.expiry.clock_ms - left_ms)};
  }

  const CommandScope& scope_;
  KeyRows keys_;
  const uint64_t stood_ms_max_;
  const uint64_t exhausted_above_;
  const uint64_t spent_before_ = scope_.budget.spent();
  std::optional<Random> random_;
  absl::Status status_;
};

absl::StatusOr<std::vector<std::string>> ReadStore(uint32_t keyspace,
                                                   const storage::StateReader& state,
                                                   const AppliedState& as_of, uint64_t unix_ms,
                                                   const auto& read) {
  const EngineRows engine_rows(state);
  storage::WriteBatch stays_empty;
  PendingRows rows(engine_rows, stays_empty);
  uint64_t revision = as_of.revision;
  ExpiryState expiry = as_of.expiry;
  EntryBudget budget;
  // No other replica repeats a read, so it can follow the newest rules in any cluster.
  const CommandScope scope{
      keyspace, as_of.limits, as_of.descriptor.slot_range, state, rows, revision, expiry,
      budget,   unix_ms,      kNewestClusterVersion};
  ShardStore store(scope, kLongestTick.count());
  absl::StatusOr<std::vector<std::string>> results = read(store);
  FLOTILLA_RETURN_IF_ERROR(store.status());
  // Validation admits only read-only commands.
  FLOTILLA_CHECK(stays_empty.empty() && revision == as_of.revision);
  if (store.IsExhausted()) return absl::InvalidArgumentError("the command reads more than 256 MiB");
  return results;
}

bool IsTooLargeToCommit(const redis::Call& call, const std::vector<redis::Reply>& replies) {
  if (replies.size() < call.commands.size()) return true;
  for (size_t i = 0; i < replies.size(); ++i) {
    if (!redis::IsSizeError(replies[i])) continue;
    if (call.requires_all_replies) return true;
    // The sender did not know of version 4. Entries of older commands must replay as before.
    if (redis::FindCommand(call.commands[i][0])->Has(redis::kSinceVersion4)) return call.Writes();
  }
  return false;
}

absl::StatusOr<CommandResult> RunCall(const redis::Call& call, const CommandScope& scope,
                                      uint64_t most_bytes, bool are_effects) {
  // A call that handles too much is undone.
  NestedScope nested(scope);
  ShardStore store(nested.scope(), /*stood_ms_max=*/0, most_bytes);
  std::optional<std::vector<redis::Reply>> replies = redis::Run(call, store, most_bytes);
  FLOTILLA_RETURN_IF_ERROR(store.status());
  if (store.IsExhausted()) return CommandResult{.code = ResultCode::kTooLarge};
  CommandResult result{.conditions_held = replies.has_value()};
  if (!replies.has_value()) return result;
  if (call.is_transaction && IsTooLargeToCommit(call, *replies))
    return CommandResult{.code = ResultCode::kTooLarge};
  if (are_effects) {
    if (std::ranges::any_of(*replies, redis::IsError))
      return CommandResult{.code = ResultCode::kTooLarge};
    replies->assign(replies->size(), {});
  }
  if (are_effects) result.version = nested.scope().revision;
  nested.Commit();
  scope.budget.SpendOnResults(replies->size());
  result.nested.reserve(replies->size());
  for (redis::Reply& reply : *replies) result.nested.push_back({.value = std::move(reply)});
  return result;
}

}  // namespace

absl::StatusOr<CommandResult> ApplyRedisCall(const redis::Call& call, const CommandScope& scope,
                                             uint64_t most_bytes) {
  return RunCall(call, scope, most_bytes, /*are_effects=*/false);
}

absl::StatusOr<CommandResult> ApplyRedisEffects(const redis::Call& call, const CommandScope& scope,
                                                uint64_t most_bytes) {
  return RunCall(call, scope, most_bytes, /*are_effects=*/true);
}

absl::StatusOr<std::vector<std::string>> ReadRedisCall(const redis::Call& call, uint32_t keyspace,
                                                       const storage::StateReader& state,
                                                       const AppliedState& as_of) {
  return ReadStore(keyspace, state, as_of, call.unix_ms, [&call](redis::Store& store) {
    return redis::Run(call, store).value_or(std::vector<redis::Reply>());
  });
}

absl::StatusOr<std::vector<std::string>> ReadCopies(const redis::CopyKeys& read, uint32_t keyspace,
                                                    const storage::StateReader& state,
                                                    const AppliedState& as_of) {
  return ReadStore(keyspace, state, as_of, read.unix_ms,
                   [&read](redis::Store& store) { return redis::EncodeCopies(read, store); });
}

}  // namespace flotilla::kv
