// Writes a copy's keys to a Flotilla cluster, thousands at a time.
#ifndef FLOTILLA_CLI_COPY_TARGET_WRITER_H_
#define FLOTILLA_CLI_COPY_TARGET_WRITER_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "backup/key_writer.h"
#include "cli/copy/store.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli::copy {

class TargetWriter final : public Writer, private backup::KeyPort {
 public:
  struct Options {
    // Without it, a put fails with kAborted if somebody has created the key since it was compared.
    bool overwrite = false;
    size_t max_command_bytes = 0;
    // The timeout for a write that starts now. Nothing is sent if it is 0.
    std::function<Millis()> time_left;
  };

  // The references outlive the writer.
  TargetWriter(KvClient& client, const Clock& clock, Options options);

  absl::Status Put(const std::string& key, Item item, Store& source) override;
  absl::Status Delete(const std::string& key) override;
  absl::Status Flush() override;

 private:
  using Await = absl::AnyInvocable<absl::Status()>;

  backup::Pending<std::vector<std::string>> Write(kv::redis::Call call) override;
  backup::Pending<std::vector<std::string>> Read(kv::redis::Words command) override;

  absl::Status PutCollection(const std::string& key, const Item& collection, Store& source);
  absl::StatusOr<Millis> Timeout() const;
  Millis TtlOf(const Item& item) const;
  // Blocks while too much is in flight.
  absl::Status Track(size_t bytes, Await await);
  absl::Status AwaitOldest();
  // Keeps the refusal of a full target for Flush, so that later deletions are still sent.
  absl::Status DeferIfFull(absl::Status status);

  KvClient& client_;
  const Clock& clock_;
  const Options options_;
  backup::KeyWriter collections_;
  std::deque<std::pair<size_t, Await>> writes_;
  size_t bytes_ = 0;
  absl::Status no_space_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_TARGET_WRITER_H_
