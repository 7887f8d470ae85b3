// Addresses that outlive the process: a node that begins while its name servers fail finds the
// others where they were.
#ifndef FLOTILLA_SERVER_PEER_LASTING_NAMES_H_
#define FLOTILLA_SERVER_PEER_LASTING_NAMES_H_

#include <memory>
#include <string>
#include <vector>

#include "base/background_pool.h"
#include "base/disk.h"
#include "base/name_resolver.h"

namespace flotilla::server {

// Answers like `names`, and from a file what they cannot tell. What the file lacks is no error.
class LastingNames final : public NameResolver {
 public:
  // All others outlive it. The file is written by `pool`, whenever a name leads elsewhere.
  LastingNames(NameResolver& names, Disk& disk, BackgroundPool& pool, std::string path);
  ~LastingNames() override;

  // Reads the file; blocks. Before anything else.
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

#endif  // FLOTILLA_SERVER_PEER_LASTING_NAMES_H_
