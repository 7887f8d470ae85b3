// KvClient::Update. It sleeps between attempts, which the client's core must not.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>

#include "flotilla/kv_client.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

// Returns the new version, or nullopt if the key has changed since it was read.
StatusOr<std::optional<uint64_t>> WriteIfUnchanged(KvClient& client, const std::string& key,
                                                   const std::optional<Entry>& read,
                                                   const std::string& value,
                                                   const UpdateOptions& options) {
  const Condition unchanged = Condition::VersionIs(key, read.has_value() ? read->version : 0);
  const bool sets_ttl = options.ttl.count() != 0;
  // A swap removes the key's TTL and its lease, but works at every cluster version.
  if (!read.has_value() || (!read->is_leased && (sets_ttl || read->expire_time_ms == 0))) {
    const StatusOr<CasResult> cas = client.CompareAndSwap(
        unchanged, value, {options.timeout, options.traceparent, options.ttl});
    if (!cas.ok()) return cas.status();
    return cas->swapped ? std::optional(cas->version) : std::nullopt;
  }
  Transaction write = Transaction().If(unchanged).Then(Mutation::SetValue(key, value));
  if (sets_ttl) write.Then(Mutation::Expire(key, options.ttl));
  const StatusOr<TxnResult> txn =
      client.Txn(std::move(write), {options.timeout, options.traceparent});
  if (!txn.ok()) return txn.status();
  if (!txn->conditions_held) return std::optional<uint64_t>();
  return std::optional(txn->results.empty() ? 0 : txn->results.back().version);
}

// Random pauses keep the callers that lost a race from meeting again.
void PauseAfterConflicts(uint32_t conflicts) {
  constexpr uint32_t kDoublingsMax = 6;
  std::random_device random;
  std::uniform_int_distribution<int> micros(0, 1000 << std::min(conflicts - 1, kDoublingsMax));
  std::this_thread::sleep_for(std::chrono::microseconds(micros(random)));
}

}  // namespace

StatusOr<UpdateResult> KvClient::Update(const std::string& key, const Change& change,
                                        const UpdateOptions& options) {
  for (uint32_t conflicts = 0; conflicts < options.max_attempts; ++conflicts) {
    if (conflicts > 0) PauseAfterConflicts(conflicts);
    StatusOr<GetResult> read =
        Get(key, {.timeout = options.timeout, .traceparent = options.traceparent});
    if (!read.ok() && !IsNotFound(read.status())) return read.status();
    std::optional<Entry> current;
    if (read.ok()) current = std::move(static_cast<Entry&>(*read));
    if (current.has_value() && current->is_hash) {
      return Status(StatusCode::kInvalidArgument,
                    "the key holds a Redis hash or another collection", reason::kInvalidRequest);
    }
    StatusOr<std::string> value = change(current);
    if (!value.ok()) return value.status();
    const auto version = WriteIfUnchanged(*this, key, current, *value, options);
    if (!version.ok()) return version.status();
    if (version->has_value()) return UpdateResult{*std::move(value), **version};
  }
  return Status(StatusCode::kAborted,
                "other writers changed the key during each of " +
                    std::to_string(options.max_attempts) + " attempts",
                reason::kConflict);
}

}  // namespace client_v1
}  // namespace flotilla
