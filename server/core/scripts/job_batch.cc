#include "server/core/scripts/job_batch.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/limit.h"
#include "kv/command.h"
#include "kv/expiry.h"
#include "kv/redis/key_copies.h"
#include "node/api/errors.h"
#include "server/core/gateway/joint_admission.h"

namespace flotilla::server::scripts {

namespace {

constexpr size_t kCopiedBytesLimit = 32 << 20;
// Refusing less than this would save next to nothing.
constexpr size_t kLittleMemory = 4 << 10;
// The hash may be changing so fast that each run needs other fields.
FLOTILLA_LIMIT(int, kIncompleteRunsBeforeReserving, 2, 1);

node::Error TooMuchData() {
  return node::InvalidRequest(
      absl::InvalidArgumentError("the command handles too much data; nothing was written"));
}

}  // namespace

bool DependsOnCommands(const node::Error& error) {
  using enum node::Reason;
  return error.outcome == node::Outcome::kNotApplied &&
         (error.reason == kInvalidRequest || error.reason == kPermissionDenied ||
          error.reason == kUnauthenticated || error.reason == kDiskFull ||
          error.reason == kQuotaExceeded);
}

JobBatch::JobBatch(const BatchContext& context, const Jobs& jobs, Done done)
    : context_(context), jobs_(jobs), done_(std::move(done)) {
  std::vector<std::pair<sharding::Slot, std::string_view>> keys;
  for (const auto& job : jobs) {
    for (const std::string& key : job->keys) keys.emplace_back(sharding::SlotOf(key), key);
    for (const Step& step : job->steps) is_read_only_ &= step.kind == Step::Kind::kReadOnlyScript;
  }
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  for (const auto& [slot, key] : keys) input_.keys.push_back({std::string(key)});
  input_.copies.resize(keys.size());
  is_in_one_slot_ = !keys.empty() && keys.front().first == keys.back().first;
}

// The gateway would refuse a batch only after it has used the script thread, if at all.
std::optional<node::Error> JobBatch::Admit() {
  Guard* const guard = gateway_.guard();
  UserQuota* const quota =
      guard == nullptr ? nullptr : guard->LimitedQuotaOf(jobs_.front()->auth->user());
  if (quota == nullptr) return std::nullopt;
  // Jobs with keys are counted with their first call.
  const size_t requests = input_.keys.empty() ? jobs_.size() : 0;
  return ChargeJointly(*admission_, *quota, requests, /*bytes=*/0, gateway_.clock().Now());
}

void JobBatch::Start(bool reserves) {
  if (Admit().has_value())
    return gateway_.executor().Post(lifetime_.Guard([this] { Fail(*admission_->refusal); }));
  if (input_.keys.empty() || (!reserves && GuessKeys())) return Evaluate();
  if (!reserves || reservation_.has_value()) return Read();
  std::vector<std::string> keys;
  for (const kv::redis::KeyToCopy& one : input_.keys) keys.push_back(one.key);
  reservation_.emplace(gateway_.node(), gateway_.clock(), context_.random, std::move(keys));
  reservation_->Acquire([this] { Read(); });
}

bool JobBatch::GuessKeys() {
  if (!is_in_one_slot_ || is_read_only_ || input_.incomplete_runs > 0 ||
      !context_.guesser.ShouldGuess(gateway_.clock().Now()))
    return false;
  const auto now_ms = static_cast<int64_t>(kv::UnixMillis(gateway_.clock().WallNow()));
  for (size_t i = 0; i < input_.keys.size(); ++i) {
    std::optional<std::string> guess = context_.guesser.Guess(input_.keys[i].key, now_ms);
    if (!guess.has_value()) return false;
    input_.copies[i] = *std::move(guess);
  }
  is_guessing_ = true;
  return true;
}

void JobBatch::AbandonGuess() {
  is_guessing_ = false;
  context_.guesser.OnBadGuess();
  evaluation_ = Evaluation();
  account_.Release(account_.held());
  Read();
}

Caller JobBatch::NextCaller() {
  return {context_.policy, *jobs_.front()->auth, admission_,
          std::exchange(is_charged_, true) ? 1 : jobs_.size()};
}

void JobBatch::Read() {
  const Clock& clock = gateway_.clock();
  Caller reader = NextCaller();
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
  if (!read_error_.ok()) return Fail(read_error_);
  is_read_only_ ? CheckCopies() : Evaluate();
}

// Scripts that may not write need only copies of one moment. Their reservation ends before they
// run, or a user who may only read could hold up the writers with a slow script.
void JobBatch::CheckCopies() {
  if (is_in_one_slot_) {
    if (reservation_.has_value()) reservation_->Release();
    reservation_.reset();
    return Evaluate();
  }
  kv::TxnBody check;
  for (size_t i = 0; i < input_.keys.size(); ++i) {
    check.conditions.push_back({.kind = kv::Condition::Kind::kVersion,
                                .key = input_.keys[i].key,
                                .version = kv::redis::VersionOfCopy(input_.copies[i])});
  }
  Commit(std::move(check), [this](const node::WriteReply& checked) {
    if (!checked.error.ok()) return Fail(checked.error);
    if (!checked.result.conditions_held) return Finish({.had_conflict = true});
    reservation_.reset();
    Evaluate();
  });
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
  context_.script_thread.Run(jobs_.front()->auth->user(), evaluate, [this] { OnEvaluated(); });
}

void JobBatch::OnEvaluated() {
  account_.Release(account_.held());
  if (!evaluation_.ok()) return Fail(node::ReplicaFailed(evaluation_.status()));
  if (evaluation_->results.empty()) {
    if (gateway_.clock().Now() >= jobs_.front()->deadline) return Finish({});
    return Start(/*reserves=*/input_.incomplete_runs >= kIncompleteRunsBeforeReserving);
  }
  const kv::TxnBody& commit = evaluation_->commit;
  // A read checks a guess more cheaply than a commit without writes.
  if (is_guessing_ && (commit.call.commands.empty() || evaluation_->has_read_ttl))
    return AbandonGuess();
  if (node::Error full = TakeMemory(evaluation_->bytes); !full.ok()) return Fail(std::move(full));
  // The keys of one slot are from one moment after all jobs had arrived. Those of several slots are
  // known to fit together only once the commit has checked them, even if a script has failed.
  const auto needs_check = [&] { return !is_read_only_ && commit.Slots().size() > 1; };
  if (commit.call.commands.empty() && !needs_check()) return Succeed();
  Commit(std::move(evaluation_->commit),
         [this](const node::WriteReply& reply) { OnCommitted(reply); });
}

void JobBatch::Commit(kv::TxnBody commit, node::WriteDone done) {
  if (reservation_.has_value()) commit.reservation = reservation_->id();
  const sharding::Slot home = commit.Home();
  auto on_reply = [writes = !commit.call.commands.empty(),
                   done = std::move(done)](node::WriteReply reply) mutable {
    if (!writes) reply.error.outcome = node::Outcome::kNotApplied;
    done(std::move(reply));
  };
  context_.shards.Write(NextCaller(), home, kv::BeginTxn{std::move(commit)},
                        lifetime_.Guard(std::move(on_reply)));
}

void JobBatch::OnCommitted(const node::WriteReply& reply) {
  // With the true keys, the scripts might not have made the write that was refused.
  const bool is_refused =
      reply.error.ok() ? !reply.result.conditions_held : DependsOnCommands(reply.error);
  if (is_guessing_ && is_refused) return AbandonGuess();
  const std::vector<JobResult>& results = evaluation_->results;
  if (!reply.error.ok()) return Finish({reply.error, results.size()});
  if (reply.result.code != kv::ResultCode::kOk) return Finish({TooMuchData(), results.size()});
  if (!reply.result.conditions_held) return Finish({.had_conflict = true});
  reservation_.reset();
  if (is_guessing_) context_.guesser.OnGoodGuess();
  if (is_in_one_slot_ && evaluation_->last_written.has_value()) {
    evaluation_->items[*evaluation_->last_written]->version = reply.result.version;
  }
  Succeed();
}

void JobBatch::Succeed() {
  for (size_t i = 0; i < evaluation_->items.size(); ++i) {
    context_.guesser.Remember(input_.keys[i].key, evaluation_->items[i]);
  }
  Finish({.results = std::move(evaluation_->results)});
}

void JobBatch::Finish(BatchResult result) {
  FLOTILLA_CHECK_EQ(reads_left_, 0U);
  if (reservation_.has_value()) reservation_->Release();
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace flotilla::server::scripts
