// The bodies of /v1/hot-keys and /v1/coordination (docs/reference/http.md). Thread-safe.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_LISTINGS_JSON_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_LISTINGS_JSON_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace flotilla::v1 {
class ListHotKeysResponse;
class ListLeasesResponse;
class ListLockQueuesResponse;
class ListWatchesResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

template <typename Response>
struct PagedListing {
  std::vector<std::shared_ptr<const Response>> pages;
  bool is_cut = false;  // further pages were left unread
  // Empty once the listing has ended without an error.
  std::string failure = "some shards did not answer in time";
};

struct CoordinationListings {
  PagedListing<v1::ListLeasesResponse> leases;
  PagedListing<v1::ListLockQueuesResponse> queues;
  std::map<uint64_t, PagedListing<v1::ListWatchesResponse>> watches;  // by node id
};

std::string HotKeysJson(const v1::ListHotKeysResponse& response);
std::string CoordinationJson(const CoordinationListings& listings);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_LISTINGS_JSON_H_
