// The clients of one cluster, of which each works in one of the numbered databases.
#ifndef FLOTILLA_CLI_IO_DATABASE_CLIENTS_H_
#define FLOTILLA_CLI_IO_DATABASE_CLIENTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "flotilla/kv_client.h"

namespace flotilla::cli {

class DatabaseClients {
 public:
  using Connect = std::function<StatusOr<std::unique_ptr<KvClient>>(uint32_t database)>;

  explicit DatabaseClients(Connect connect) : connect_(std::move(connect)) {}

  // Connects on the first call for a database. The client lasts as long as this object.
  StatusOr<KvClient*> Get(uint32_t database);
  // Returns the databases besides 0 that have keys in the range, as far as the user may read them.
  StatusOr<std::set<uint32_t>> FindOthers(const KeyRange& range, const ScanOptions& options = {});
  // Each client stays with the cluster that it reaches first, so a late one may have found another.
  // Fails if some client no longer reaches its own. Call it before reporting success.
  Status ConfirmCluster();
  // Whether FindOthers has met a database that the user may not read.
  bool has_denied() const { return !denied_.empty(); }

 private:
  Connect connect_;
  std::map<uint32_t, std::unique_ptr<KvClient>> clients_;
  std::set<uint32_t> denied_;  // not asked again, because each refusal goes into the audit log
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_DATABASE_CLIENTS_H_
