#include "server/network/console/listings_json.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "flotilla/v1/coordination_admin.pb.h"
#include "flotilla/v1/debug.pb.h"
#include "nlohmann/json.hpp"
#include "server/core/rest/json_bytes.h"

namespace flotilla::server {

namespace {

using nlohmann::ordered_json;

constexpr size_t kItemsShown = 200;
constexpr size_t kWaitersShown = 5;

// The first items of a list, and the reasons why it is incomplete.
struct ShownList {
  // Notes the cut if there is no room for one more item.
  bool HasRoom() {
    has_more |= items.size() == kItemsShown;
    return items.size() < kItemsShown;
  }
  template <typename Response>
  void NoteEndOf(const PagedListing<Response>& listing, const std::string& prefix = "") {
    has_more |= listing.is_cut;
    if (!listing.failure.empty()) failures.insert(prefix + listing.failure);
  }
  ordered_json Finish() {
    return {{"items", std::move(items)}, {"has_more", has_more}, {"failures", failures}};
  }

  ordered_json items = ordered_json::array();
  bool has_more = false;
  std::set<std::string> failures{};
};

std::string MissingNodeText(uint64_t node_id) {
  return absl::StrCat("node ", node_id, " did not answer: ");
}

// Any part may be null. The lock may be changing hands, or a listing may be incomplete.
struct LockParts {
  const v1::ListedLease* lease = nullptr;
  const v1::ListedLease::Key* held = nullptr;
  const v1::LockQueue* queue = nullptr;

  uint64_t waiting() const { return queue == nullptr ? 0 : queue->length(); }
};

// The locks with the most waiters come first.
std::vector<LockParts> JoinLocks(const CoordinationListings& listings) {
  std::map<std::string_view, LockParts> by_key;
  for (const auto& page : listings.leases.pages) {
    for (const v1::ListedLease& lease : page->leases()) {
      for (const v1::ListedLease::Key& key : lease.keys()) {
        if (key.fencing_token() != 0) by_key[key.key()] = {&lease, &key};
      }
    }
  }
  for (const auto& page : listings.queues.pages) {
    for (const v1::LockQueue& queue : page->queues()) by_key[queue.key()].queue = &queue;
  }
  std::vector<LockParts> locks;
  locks.reserve(by_key.size());
  for (const auto& [key, lock] : by_key) locks.push_back(lock);
  std::ranges::stable_sort(locks, std::greater(), &LockParts::waiting);
  return locks;
}

ordered_json LockJson(const LockParts& lock) {
  const v1::LockQueue& queue =
      lock.queue == nullptr ? v1::LockQueue::default_instance() : *lock.queue;
  ordered_json holder;
  if (lock.held != nullptr) {
    // A token may be too large for a number in JavaScript.
    holder = {{"lease", absl::BytesToHexString(lock.lease->lease_id())},
              {"user", lock.lease->user()},
              {"value", JsonOfBytes(lock.held->value())},
              {"token", std::to_string(lock.held->fencing_token())}};
  }
  ordered_json waiters = ordered_json::array();
  for (const v1::LockQueue::Waiter& waiter : queue.waiters()) {
    if (waiters.size() == kWaitersShown) break;
    waiters.push_back({{"lease", absl::BytesToHexString(waiter.lease_id())},
                       {"user", waiter.user()},
                       {"value", JsonOfBytes(waiter.value())},
                       {"waited_ms", waiter.waited_ms()}});
  }
  return {{"key", JsonOfBytes(lock.held == nullptr ? queue.key() : lock.held->key())},
          {"holder", std::move(holder)},
          {"waiting", queue.length()},
          {"waiters", std::move(waiters)}};
}

ordered_json LocksJson(const CoordinationListings& listings) {
  ShownList list;
  list.NoteEndOf(listings.leases);
  list.NoteEndOf(listings.queues);
  for (const LockParts& lock : JoinLocks(listings)) {
    if (list.HasRoom()) list.items.push_back(LockJson(lock));
  }
  return list.Finish();
}

ordered_json LeaseJson(const v1::ListedLease& lease) {
  return {{"lease", absl::BytesToHexString(lease.lease_id())},
          {"user", lease.user()},
          {"ttl_ms", lease.ttl_ms()},
          {"remaining_ms", lease.remaining_ms()},
          {"keys", lease.keys_size()},
          {"first_key", lease.keys().empty() ? ordered_json() : JsonOfBytes(lease.keys(0).key())}};
}

ordered_json LeasesJson(const CoordinationListings& listings) {
  ShownList list;
  list.NoteEndOf(listings.leases);
  for (const auto& page : listings.leases.pages) {
    for (const v1::ListedLease& lease : page->leases()) {
      if (list.HasRoom()) list.items.push_back(LeaseJson(lease));
    }
  }
  return list.Finish();
}

ordered_json WatchJson(uint64_t node_id, const v1::ListedWatch& watch) {
  return {{"node", node_id},
          {"user", watch.user()},
          {"client", watch.client_address()},
          {"age_ms", watch.age_ms()},
          {"from", JsonOfBytes(watch.start_key())},
          {"to", JsonOfBytes(watch.end_key())}};
}

ordered_json WatchesJson(const CoordinationListings& listings) {
  ShownList list;
  for (const auto& [node_id, listing] : listings.watches) {
    list.NoteEndOf(listing, MissingNodeText(node_id));
    for (const auto& page : listing.pages) {
      for (const v1::ListedWatch& watch : page->watches()) {
        if (list.HasRoom()) list.items.push_back(WatchJson(node_id, watch));
      }
    }
  }
  return list.Finish();
}

}  // namespace

std::string HotKeysJson(const v1::ListHotKeysResponse& response) {
  ShownList list{.has_more = response.has_more()};
  for (const v1::HotKey& hot : response.keys()) {
    list.items.push_back({{"key", JsonOfBytes(hot.key())},
                          {"database", hot.database()},
                          {"slot", hot.slot()},
                          {"reads_per_second", hot.reads_per_second()},
                          {"writes_per_second", hot.writes_per_second()}});
  }
  for (const auto& missing : response.missing_nodes())
    list.failures.insert(MissingNodeText(missing.node_id()) + missing.why());
  return OneLine(list.Finish());
}

std::string CoordinationJson(const CoordinationListings& listings) {
  return OneLine({{"locks", LocksJson(listings)},
                  {"leases", LeasesJson(listings)},
                  {"watches", WatchesJson(listings)}});
}

}  // namespace flotilla::server
