// Persists resolved addresses, so that a node that starts while its name servers are down finds its
// peers at their last known addresses.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_LASTING_NAMES_H_
#define FLOTILLA_SERVER_NETWORK_PEER_LASTING_NAMES_H_

#include <memory>
#include <string>
#include <vector>

#include "base/background_pool.h"
#include "base/disk.h"
#include "base/net/name_resolver.h"

namespace flotilla::server {

// Resolves through `names` and falls back to a file when that fails. The file may be incomplete.
class LastingNames final : public NameResolver {
 public:
  // All references outlive this object. `pool` rewrites the file whenever a name's addresses
  // change.
  LastingNames(NameResolver& names, Disk& disk, BackgroundPool& pool, std::string path);
  ~LastingNames() override;

  // Reads the file, blocking. Call it before any other method.
  void Load();

  HostAddresses Find(const std::string& host) override;
  void ReportUnreachable(const std::string& host, const std::string& address) override;
  std::vector<UnresolvedName> Unresolved() override { return names_.Unresolved(); }

 private:
  class Record;

  NameResolver& names_;
  BackgroundPool& pool_;
  // Shared with the jobs that write it.
  const std::shared_ptr<Record> record_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_LASTING_NAMES_H_
