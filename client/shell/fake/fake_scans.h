// The scans of the fake client, and the snapshots that they have open. The caller holds the lock of
// the FakeLoop.
#ifndef FLOTILLA_CLIENT_SHELL_FAKE_FAKE_SCANS_H_
#define FLOTILLA_CLIENT_SHELL_FAKE_FAKE_SCANS_H_

#include <cstdint>
#include <map>

#include "client/shell/fake/fake_store.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla::client::fake {

class FakeScans {
 public:
  explicit FakeScans(const FakeStore& store) : store_(store) {}

  StatusOr<ScanPage> ReadPage(const KeyRange& range, ScanOptions options, bool count_only);
  Status CloseSnapshot(ScanOptions options);

 private:
  struct Snapshot {
    FakeStore::Rows rows;
    uint64_t used_at_ms = 0;
  };

  const FakeStore& store_;
  std::map<uint64_t, Snapshot> snapshots_;
  uint64_t last_snapshot_ = 0;
};

}  // namespace flotilla::client::fake

#endif  // FLOTILLA_CLIENT_SHELL_FAKE_FAKE_SCANS_H_
