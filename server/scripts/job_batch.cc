#include "server/scripts/job_batch.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

#include "base/check.h"
#include "kv/command.h"
#include "kv/expiry.h"
#include "node/api/errors.h"

namespace flotilla::server::scripts {

namespace {

constexpr size_t kCopiedBytesLimit = 32 << 20;
// Refusing less than this would save next to nothing.
constexpr size_t kLittleMemory = 4 << 10;
// The hash may be changing so fast that each run needs other fields.
constexpr int kIncompleteRunsBeforeReserving = 2;

node::Error TooMuchData() {
  return node::InvalidRequest(
      absl::InvalidArgumentError("the command handles too much data; nothing was written"));
}

}  // namespace

JobBatch::JobBatch(const BatchContext& context, const Jobs& jobs, Done done)
    : context_(context), jobs_(jobs), done_(std::move(done)) {
  std::vector<std::pair<sharding::Slot, std::string_view>> keys;
  for (const auto& job : jobs) {
    for (const std::string& key : job->keys) keys.emplace_back(sharding::SlotOf(key), key);
  }
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  for (const auto& [slot, key] : keys) input_.keys.push_back({std::string(key)});
  input_.copies.resize(keys.size());
}

void JobBatch::Start(bool reserves) {
  if (input_.keys.empty()) return Evaluate();
  if (!reserves || reservation_.has_value()) return Read();
  std::vector<std::string> keys;
  for (const kv::redis::KeyToCopy& one : input_.keys) keys.push_back(one.key);
  reservation_.emplace(gateway_.node(), gateway_.clock(), context_.random, std::move(keys));
  reservation_->Acquire([this] { Read(); });
}

void JobBatch::Read() {
  const Clock& clock = gateway_.clock();
  Caller reader = caller();
  reader.shared_by = jobs_.size();
  // The oldest job's deadline must leave the others a chance.
  reader.deadline = std::max(jobs_.front()->deadline, clock.Now() + std::chrono::seconds(1));
  const std::vector<kv::redis::KeyToCopy>& keys = input_.keys;
  for (size_t next = 0; next < keys.size(); ++reads_left_) {
    const size_t first = next;
    const sharding::Slot slot = sharding::SlotOf(keys[first].key);
    kv::redis::CopyKeys copy{.keys = {keys[next++]}, .unix_ms = kv::UnixMillis(clock.WallNow())};
    while (next < keys.size() && sharding::SlotOf(keys[next].key) == slot)
      copy.keys.push_back(keys[next++]);
    context_.shards.Read(reader, {.operation = std::move(copy)}, node::ReadLevel::kLinearizable,
                         lifetime_.Guard([this, first](node::ReadReply reply) {
                           OnCopies(first, std::move(reply));
                         }));
  }
}

void JobBatch::OnCopies(size_t first, node::ReadReply reply) {
  if (read_error_.ok()) read_error_ = std::move(reply.error);
  for (std::optional<kv::Row>& row : reply.result.rows) {
    if (read_error_.ok()) read_error_ = TakeMemory(row->value.size());
    if (read_error_.ok()) input_.copies.at(first++) = std::move(row->value);
  }
  if (--reads_left_ > 0) return;
  read_error_.ok() ? Evaluate() : Fail(read_error_);
}

node::Error JobBatch::TakeMemory(size_t bytes) {
  if (account_.held() + bytes > kCopiedBytesLimit) return TooMuchData();
  if (account_.held() + bytes > kLittleMemory && bytes > gateway_.budget().free() / 2) {
    return node::Overloaded("scripts and unread replies use up request.max-answer-size");
  }
  account_.Take(bytes);
  return {};
}

void JobBatch::Evaluate() {
  auto evaluate = [this, &clock = gateway_.clock()] {
    // A queue of slow scripts must not outlast their callers.
    const bool is_late = clock.Now() >= jobs_.front()->deadline;
    evaluation_ = is_late
                      ? Evaluation()
                      : context_.evaluator.Evaluate(jobs_, input_, clock.WallNow(),
                                                    /*checks_all_keys=*/reservation_.has_value());
  };
  context_.script_thread.Run(evaluate, [this] { OnEvaluated(); });
}

void JobBatch::OnEvaluated() {
  account_.Release(account_.held());
  if (!evaluation_.ok()) return Fail(node::ReplicaFailed(evaluation_.status()));
  if (evaluation_->results.empty()) {
    if (gateway_.clock().Now() >= jobs_.front()->deadline) return Finish({});
    return Start(/*reserves=*/input_.incomplete_runs >= kIncompleteRunsBeforeReserving);
  }
  if (node::Error full = TakeMemory(evaluation_->bytes); !full.ok()) return Fail(std::move(full));
  // The keys of one slot are from one moment after all jobs had arrived. Those of several slots are
  // known to fit together only once the commit has checked them, even if a script has failed.
  const kv::TxnBody& commit = evaluation_->commit;
  if (!commit.call.commands.empty() || commit.Slots().size() > 1) return Commit();
  Finish({.results = std::move(evaluation_->results)});
}

void JobBatch::Commit() {
  kv::TxnBody& commit = evaluation_->commit;
  if (reservation_.has_value()) commit.reservation = reservation_->id();
  const sharding::Slot home = commit.Home();
  auto on_reply = [this, writes = !commit.call.commands.empty()](node::WriteReply reply) {
    if (!writes) reply.error.outcome = node::Outcome::kNotApplied;
    OnCommitted(reply);
  };
  context_.shards.Write(caller(), home, kv::BeginTxn{std::move(commit)}, lifetime_.Guard(on_reply));
}

void JobBatch::OnCommitted(const node::WriteReply& reply) {
  std::vector<JobResult>& results = evaluation_->results;
  if (!reply.error.ok()) return Finish({reply.error, results.size()});
  if (reply.result.code != kv::ResultCode::kOk) return Finish({TooMuchData(), results.size()});
  if (!reply.result.conditions_held) return Finish({.had_conflict = true});
  reservation_.reset();
  Finish({.results = std::move(results)});
}

void JobBatch::Finish(BatchResult result) {
  FLOTILLA_CHECK_EQ(reads_left_, 0U);
  if (reservation_.has_value()) reservation_->Release();
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace flotilla::server::scripts
