// Flotilla through its own client library, as a user's program would use it.
#ifndef FLOTILLA_BENCH_LOAD_FLOTILLA_STORE_H_
#define FLOTILLA_BENCH_LOAD_FLOTILLA_STORE_H_

#include <memory>

#include "bench/load/store.h"
#include "flotilla/client.h"

namespace flotilla::bench {

absl::Status AbslStatusOf(const Status& status);

class FlotillaStore final : public Store {
 public:
  FlotillaStore(std::unique_ptr<Client> client, ReadLevel gets)
      : client_(std::move(client)), gets_(gets) {}

  bool Takes(Operation::Kind) const override { return true; }
  absl::Status Execute(Operation operation) override;

 private:
  void Call(Operation operation, Done done) override;

  const std::unique_ptr<Client> client_;
  const ReadLevel gets_;
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_FLOTILLA_STORE_H_
