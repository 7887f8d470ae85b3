#include "cli/io/client_port.h"

#include <cstdint>
#include <random>
#include <utility>

#include "absl/strings/cord.h"
#include "base/status_macros.h"

namespace flotilla::cli {

namespace {

constexpr const char* kReasonPayload = "flotilla/reason";
constexpr const char* kUnknownOutcomePayload = "flotilla/unknown-outcome";

uint64_t SeedOfProcess() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

}  // namespace

absl::Status ToAbsl(const Status& status) {
  absl::Status converted(static_cast<absl::StatusCode>(status.code()), status.message());
  converted.SetPayload(kReasonPayload, absl::Cord(status.reason()));
  if (status.outcome() == Outcome::kUnknown) converted.SetPayload(kUnknownOutcomePayload, {});
  return converted;
}

Status FromAbsl(const absl::Status& status) {
  const bool is_unknown = status.GetPayload(kUnknownOutcomePayload).has_value();
  return Status(Status::Fields{
      .code = static_cast<StatusCode>(status.raw_code()),
      .message = std::string(StdView(status.message())),
      .reason = std::string(status.GetPayload(kReasonPayload).value_or(absl::Cord())),
      .outcome = is_unknown ? Outcome::kUnknown : Outcome::kNotApplied});
}

bool IsFromCluster(const absl::Status& status) {
  return status.GetPayload(kReasonPayload).has_value();
}

Status ExplainOldRelease(const Status& status) {
  const bool is_unknown = status.reason() == "UNSUPPORTED" ||
                          status.message() == "a malformed Redis command" ||
                          status.message().starts_with("there is no keyspace");
  // A node of this release says itself that the cluster's version is too low.
  if (!is_unknown || status.message().find("cluster version") != std::string::npos) return status;
  return Status(Status::Fields{
      .code = status.code(),
      .message = "a node runs an older release, and this needs all nodes upgraded (" +
                 status.message() + ")",
      .reason = status.reason(),
      .outcome = status.outcome()});
}

ClientKeyWriter::ClientKeyWriter(KvClient& client, std::chrono::milliseconds timeout,
                                 bool overwrite)
    : client_(client),
      timeout_(timeout),
      writer_(*this, Random(SeedOfProcess()), {.overwrite = overwrite}) {}

backup::Pending<std::vector<std::string>> ClientKeyWriter::Write(kv::redis::Call call) {
  RedisCall converted{.commands = std::move(call.commands)};
  for (kv::redis::WatchedKey& watched : call.watched) {
    converted.watched.push_back({std::move(watched.key), watched.version});
  }
  return Send(std::move(converted));
}

backup::Pending<std::vector<std::string>> ClientKeyWriter::Read(kv::redis::Words command) {
  RedisCall call{.read_only = true};
  call.commands.push_back(std::move(command));
  return Send(std::move(call));
}

backup::Pending<std::vector<std::string>> ClientKeyWriter::Send(RedisCall call) {
  return [future = client_.RedisAsync(std::move(call), {.timeout = timeout_})]() mutable
         -> absl::StatusOr<std::vector<std::string>> {
    StatusOr<RedisResult> result = future.get();
    if (!result.ok()) return ToAbsl(ExplainOldRelease(result.status()));
    return std::move(result->replies);
  };
}

absl::StatusOr<backup::KeyWriter*> DatabaseWriters::Get(uint32_t database) {
  const StatusOr<KvClient*> client = clients_.Get(database);
  if (!client.ok()) return ToAbsl(client.status());
  return &writers_.try_emplace(database, **client, timeout_, overwrite_).first->second.writer();
}

}  // namespace flotilla::cli
