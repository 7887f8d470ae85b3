// What a node does for watches, for the fake client. The caller holds the lock of the FakeLoop.
#ifndef FLOTILLA_CLIENT_SHELL_FAKE_FAKE_WATCHES_H_
#define FLOTILLA_CLIENT_SHELL_FAKE_FAKE_WATCHES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "client/coordination/watch_channel.h"
#include "client/shell/fake/fake_loop.h"
#include "client/shell/fake/fake_store.h"

namespace flotilla::client::fake {

class FakeWatches final : public WatchChannel {
 public:
  // Both outlive this object.
  FakeWatches(FakeStore& store, FakeLoop& loop);

  std::unique_ptr<WatchStream> Open(const std::string& endpoint, const WatchRequest& request,
                                    WatchStreamEvents& events) override;
  void RetireConnections() override {}

  // Moves the store's changes into the history, and wakes the streams.
  void Publish();
  void Compact() { TrimTo(0); }

 private:
  class Stream;
  struct Change {
    WatchEvent event;
    uint64_t command = 0;  // the position of its command's first change
  };

  // Changes are numbered from 0, and a position is the number of the next one to send.
  uint64_t end() const { return first_ + history_.size(); }
  void TrimTo(size_t bytes);

  FakeStore& store_;
  FakeLoop& loop_;
  const uint64_t cluster_;  // tells the cursors of different fakes apart

  std::deque<Change> history_;  // since the first watch
  uint64_t first_ = 0;
  size_t bytes_ = 0;
  std::map<uint64_t, Stream*> streams_;  // in the order of opening
  uint64_t last_stream_ = 0;
};

}  // namespace flotilla::client::fake

#endif  // FLOTILLA_CLIENT_SHELL_FAKE_FAKE_WATCHES_H_
