// Reads a Flotilla cluster, as either side of a copy.
#ifndef FLOTILLA_CLI_COPY_FLOTILLA_STORE_H_
#define FLOTILLA_CLI_COPY_FLOTILLA_STORE_H_

#include <cstddef>
#include <future>
#include <string>
#include <vector>

#include "backup/key_writer.h"
#include "cli/copy/store.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli::copy {

// Converts an error of the client. Those that are worth a retry become kUnavailable.
absl::Status ClusterError(const Status& status);

class FlotillaStore final : public Store {
 public:
  // The references outlive the store.
  FlotillaStore(KvClient& client, const std::string& prefix, const Clock& clock)
      : client_(client), range_(KeyRange::Prefix(prefix)), clock_(clock) {}

  absl::StatusOr<KeyPage> List(const std::string& cursor) override;
  absl::StatusOr<KeyPage> ListRange(const KeyRange& range);
  absl::StatusOr<std::vector<Item>> Read(Keys keys) override;
  backup::Pending<std::vector<Item>> StartRead(Keys keys) override;
  absl::Status ReadElements(const std::string& key, kv::ValueType type,
                            const ElementVisitor& visit) override;

 private:
  absl::StatusOr<BatchGetResult> GetLeading(Keys keys);
  // Requests the TTL, and the first page of a collection. Awaiting them completes `item`, and
  // returns false if the key has changed its type or lost its TTL since it was read.
  backup::Pending<bool> AskDetails(const Entry& entry, Item& item);

  KvClient& client_;
  const KeyRange range_;
  const Clock& clock_;
  size_t read_keys_ = 8;
  // List fetches the next page while its caller works on the current one.
  std::string next_cursor_;
  std::future<absl::StatusOr<KeyPage>> next_page_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_FLOTILLA_STORE_H_
