// What the load generator drives: a key-value store behind the calls that are measured. One
// implementation per back end, so that all meet the same callers, keys and values.
#ifndef FLOTILLA_BENCH_LOAD_STORE_H_
#define FLOTILLA_BENCH_LOAD_STORE_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"

namespace flotilla::bench {

struct Operation {
  // kReplace is a put on the condition that the key exists.
  enum class Kind : uint8_t { kPut, kGet, kBatch, kScan, kReadModifyWrite, kReplace };

  Kind kind = Kind::kPut;
  std::string key;  // a scan begins here
  std::string value;
  std::vector<std::pair<std::string, std::string>> batch;  // keys and values, written atomically
  std::string scan_end;
  std::chrono::milliseconds ttl{0};  // of the keys that it writes; zero: none
};

// Thread-safe.
class Store {
 public:
  using Done = absl::AnyInvocable<void(absl::Status)>;

  virtual ~Store() = default;

  virtual bool Takes(Operation::Kind kind) const { return kind != Operation::Kind::kReplace; }
  // Waits for the answer. A get of a missing key is not an error.
  virtual absl::Status Execute(Operation operation);
  // Calls `done` with the answer, usually on a thread of the store; `done` must not block.
  void Start(Operation operation, Done done);

 private:
  // Makes one call. Start has divided a read-modify-write into two.
  virtual void Call(Operation operation, Done done) = 0;
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_STORE_H_
