#include "bench/load/store.h"

#include <semaphore>
#include <utility>

namespace flotilla::bench {

absl::Status Store::Execute(Operation operation) {
  std::binary_semaphore answered(0);
  absl::Status answer;
  Start(std::move(operation), [&](absl::Status status) {
    answer = std::move(status);
    answered.release();
  });
  answered.acquire();
  return answer;
}

void Store::Start(Operation operation, Done done) {
  if (operation.kind != Operation::Kind::kReadModifyWrite) {
    return Call(std::move(operation), std::move(done));
  }
  Operation get{.kind = Operation::Kind::kGet, .key = operation.key};
  operation.kind = Operation::Kind::kPut;
  Call(std::move(get),
       [this, put = std::move(operation), done = std::move(done)](absl::Status read) mutable {
         if (!read.ok()) return done(std::move(read));
         Call(std::move(put), std::move(done));
       });
}

}  // namespace flotilla::bench
