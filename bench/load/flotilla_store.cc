#include "bench/load/flotilla_store.h"

#include <utility>

namespace flotilla::bench {

namespace {

template <typename T>
absl::Status ToAbslStatus(const StatusOr<T>& result) {
  if (result.ok() || IsNotFound(result.status())) return absl::OkStatus();
  return AbslStatusOf(result.status());
}

}  // namespace

absl::Status AbslStatusOf(const Status& status) {
  if (status.ok()) return absl::OkStatus();
  return absl::Status(static_cast<absl::StatusCode>(status.code()), status.ToString());
}

absl::Status FlotillaStore::Execute(Operation operation) {
  if (operation.kind == Operation::Kind::kPut) {
    return ToAbslStatus(
        client_->Put(std::move(operation.key), std::move(operation.value), {.ttl = operation.ttl}));
  }
  if (operation.kind == Operation::Kind::kGet) {
    return ToAbslStatus(client_->Get(std::move(operation.key), {.level = gets_}));
  }
  return Store::Execute(std::move(operation));
}

void FlotillaStore::Call(Operation operation, Done done) {
  auto report = [done = std::move(done)](const auto& result) mutable {
    done(ToAbslStatus(result));
  };
  if (operation.kind == Operation::Kind::kPut) {
    (void)client_
        ->PutAsync(std::move(operation.key), std::move(operation.value), {.ttl = operation.ttl})
        .then(std::move(report));
  } else if (operation.kind == Operation::Kind::kReplace) {
    (void)client_
        ->CompareAndSwapAsync(Condition::Exists(std::move(operation.key)),
                              std::move(operation.value), {.ttl = operation.ttl})
        .then(std::move(report));
  } else if (operation.kind == Operation::Kind::kBatch) {
    std::vector<Mutation> puts;
    puts.reserve(operation.batch.size());
    for (auto& [key, value] : operation.batch) {
      puts.push_back(Mutation::Put(std::move(key), std::move(value), operation.ttl));
    }
    (void)client_->BatchAsync(std::move(puts)).then(std::move(report));
  } else if (operation.kind == Operation::Kind::kScan) {
    (void)client_->ScanPageAsync({std::move(operation.key), std::move(operation.scan_end)})
        .then(std::move(report));
  } else {
    (void)client_->GetAsync(std::move(operation.key), {.level = gets_}).then(std::move(report));
  }
}

}  // namespace flotilla::bench
