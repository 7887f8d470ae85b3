#include "client/calls/operation.h"

namespace flotilla::client {

namespace {

template <typename... Fs>
struct Overloaded : Fs... {
  using Fs::operator()...;
};
template <typename... Fs>
Overloaded(Fs...) -> Overloaded<Fs...>;

// The maximum framing overhead of one operation, condition or key in a message.
constexpr size_t kFrame = 24;

// Finds the home of a transaction, which is the lowest of its slots (decision 38).
class LowestSlot {
 public:
  template <typename Item>
  LowestSlot& Of(const std::vector<Item>& items) {
    for (const Item& item : items) Add(item);
    return *this;
  }
  // Null if there is no key, or if the slot is that of a range.
  const std::string* key() const { return key_; }
  std::optional<sharding::Slot> slot() const { return slot_; }

 private:
  void Add(const std::string& key) { Add(sharding::SlotOf(key), &key); }
  void Add(const Mutation& mutation) { Add(mutation.key); }
  void Add(const Condition& condition) {
    if (condition.kind != Condition::Kind::kRangeCount) return Add(condition.key);
    Add(sharding::SlotOfRange(condition.key, condition.end_key).value_or(sharding::Slot()),
        nullptr);
  }
  void Add(sharding::Slot slot, const std::string* key) {
    if (slot_.has_value() && *slot_ <= slot) return;
    slot_ = slot;
    key_ = key;
  }

  std::optional<sharding::Slot> slot_;
  const std::string* key_ = nullptr;
};

LowestSlot HomeOf(const Transaction& transaction) {
  return LowestSlot().Of(transaction.conditions).Of(transaction.then).Of(transaction.otherwise);
}

size_t BytesOf(const std::vector<Mutation>& mutations) {
  size_t bytes = 0;
  for (const Mutation& mutation : mutations) {
    bytes += kFrame + mutation.key.size() + mutation.value.size();
  }
  return bytes;
}

size_t BytesOf(const Condition& condition) {
  return kFrame + condition.key.size() + condition.value.size() + condition.end_key.size();
}

size_t BytesOf(const Transaction& transaction) {
  size_t bytes = BytesOf(transaction.then) + BytesOf(transaction.otherwise);
  for (const Condition& condition : transaction.conditions) bytes += BytesOf(condition);
  return bytes;
}

size_t BytesOf(const BatchGet& get) {
  size_t bytes = 0;
  for (const std::string& key : get.keys) bytes += kFrame + key.size();
  return bytes;
}

size_t BytesOf(const RedisCall& call) {
  size_t bytes = 0;
  for (const WatchedKey& watched : call.watched) bytes += kFrame + watched.key.size();
  for (const std::vector<std::string>& words : call.commands) {
    for (const std::string& word : words) bytes += kFrame + word.size();
  }
  return bytes;
}

// Every command has a key as its first argument.
const std::string* FirstKey(const RedisCall& call) {
  if (!call.watched.empty()) return &call.watched.front().key;
  return call.commands.empty() || call.commands[0].size() < 2 ? nullptr : &call.commands[0][1];
}

size_t BytesOf(const std::optional<Condition>& condition) {
  return condition.has_value() ? BytesOf(*condition) : 0;
}

template <typename T>
concept NamesLease = requires(T operation) { operation.lease_id; };

// A lease id ends with its slot. Any shard can refuse a malformed one.
sharding::Slot SlotOfLease(std::string_view id) {
  if (id.size() < 2) return {};
  const unsigned slot =
      static_cast<uint8_t>(id[id.size() - 2]) * 256U + static_cast<uint8_t>(id.back());
  return {static_cast<uint16_t>(slot % sharding::kSlotCount)};
}

}  // namespace

bool IsWrite(const Operation& operation) {
  return std::visit(
      Overloaded{[](const Get&) { return false; }, [](const BatchGet&) { return false; },
                 [](const Scan&) { return false; }, [](const OpenSession&) { return false; },
                 [](const GetLease&) { return false; },
                 [](const Redis& redis) { return !redis.call.read_only; },
                 [](const auto&) { return true; }},
      operation);
}

bool NeedsSession(const Operation& operation) {
  return IsWrite(operation) && !std::holds_alternative<RenewLease>(operation) &&
         !std::holds_alternative<AcquireLock>(operation);
}

bool IsSnapshotRead(const Operation& operation) {
  if (const auto* get = std::get_if<BatchGet>(&operation)) return get->snapshot;
  if (const auto* redis = std::get_if<Redis>(&operation)) return !redis->snapshot_token.empty();
  const auto* scan = std::get_if<Scan>(&operation);
  return scan != nullptr && scan->snapshot;
}

const std::string* RoutingKey(const Operation& operation) {
  using Key = const std::string*;
  return std::visit(
      Overloaded{[](const BatchGet& get) -> Key {
                   if (get.snapshot) return LowestSlot().Of(get.keys).key();
                   return get.keys.empty() ? nullptr : &get.keys.front();
                 },
                 [](const Scan&) -> Key { return nullptr; },
                 [](const DeleteRange&) -> Key { return nullptr; },
                 [](const OpenSession&) -> Key { return nullptr; },
                 [](const CompareAndSwap& cas) -> Key { return &cas.condition.key; },
                 [](const Batch& batch) -> Key { return LowestSlot().Of(batch.mutations).key(); },
                 [](const Txn& txn) -> Key { return HomeOf(txn.transaction).key(); },
                 [](const Redis& redis) -> Key { return FirstKey(redis.call); },
                 [](const NamesLease auto&) -> Key { return nullptr; },
                 [](const auto& single) -> Key { return &single.key; }},
      operation);
}

std::optional<sharding::Slot> RoutingSlot(const Operation& operation) {
  // It follows the pages of its scan, which keep the views alive on the replicas that serve them.
  if (std::holds_alternative<Redis>(operation) && IsSnapshotRead(operation))
    return sharding::Slot();
  if (const std::string* key = RoutingKey(operation)) return sharding::SlotOf(*key);
  using Found = std::optional<sharding::Slot>;
  return std::visit(
      Overloaded{[](const NamesLease auto& call) -> Found { return SlotOfLease(call.lease_id); },
                 [](const Txn& txn) -> Found { return HomeOf(txn.transaction).slot(); },
                 // The leader of slot 0 opens all snapshots.
                 [](const Scan& scan) -> Found {
                   return scan.snapshot ? Found(sharding::Slot()) : Found();
                 },
                 [](const auto&) -> Found { return std::nullopt; }},
      operation);
}

size_t PayloadBytes(const Operation& operation) {
  return std::visit(
      Overloaded{
          [](const Get& get) { return get.key.size(); },
          [](const BatchGet& get) { return BytesOf(get); },
          [](const Scan& scan) { return scan.range.from.size() + scan.range.to.size(); },
          [](const Delete& del) { return del.key.size(); },
          [](const Increment& increment) { return increment.key.size(); },
          [](const CompareAndSwap& cas) { return BytesOf(cas.condition) + cas.value.size(); },
          [](const DeleteRange& range) { return range.range.from.size() + range.range.to.size(); },
          [](const Batch& batch) { return BytesOf(batch.mutations); },
          [](const Txn& txn) { return BytesOf(txn.transaction); },
          [](const OpenSession&) { return size_t{0}; },
          [](const Redis& redis) { return BytesOf(redis.call) + redis.snapshot_token.size(); },
          [](const GrantLease& grant) { return grant.key.size(); },
          [](const RenewLease& renew) { return renew.lease_id.size() + BytesOf(renew.condition); },
          [](const LeasePut& put) {
            return put.lease_id.size() + put.key.size() + put.value.size() + BytesOf(put.condition);
          },
          [](const RevokeLease& revoke) { return revoke.lease_id.size(); },
          [](const GetLease& get) { return get.lease_id.size(); },
          [](const AcquireLock& lock) {
            return lock.lease_id.size() + lock.key.size() + lock.value.size();
          },
          [](const auto& write) { return write.key.size() + write.value.size(); }},
      operation);
}

}  // namespace flotilla::client
