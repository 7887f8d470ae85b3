#include "server/core/scripts/job_batch.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "base/limit.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "kv/expiry.h"
#include "kv/redis/key_copies.h"
#include "node/api/errors.h"
#include "server/core/gateway/joint_admission.h"

namespace flotilla::server::scripts {

namespace {

constexpr size_t kCopiedBytesLimit = 32 << 20;
// Guessed keys have a limit of their own, or unused ones could make a script fail.
FLOTILLA_LIMIT(size_t, kGuessedBytesLimit, 4 << 20, 256);
// Refusing less than this would save next to nothing.
constexpr size_t kLittleMemory = 4 << 10;
// How long a running script may keep a key reserved that its user may not write.
constexpr Duration kReaderReservationLimit = 250ms;
FLOTILLA_LIMIT(Duration, kDeadlockWait, 100ms, 50ms);
// The wait doubles with each conflict.
constexpr int kDoublings = 4;

node::Error Killed() {
  return node::InvalidRequest(
      absl::InvalidArgumentError("Script killed by user with SCRIPT KILL..."));
}

node::Error NoMemory() {
  return node::Overloaded("scripts and unread replies use up request.max-answer-size");
}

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

JobBatch::JobBatch(const BatchContext& context, const Jobs& jobs, ExpectedReads& expected,
                   bool reserves, Done done)
    : context_(context),
      jobs_(jobs),
      expected_(expected),
      reserves_(reserves),
      done_(std::move(done)) {
  std::vector<kv::redis::KeyToCopy>& keys = input_.keys = expected.List();
  size_t room = most_keys_;
  for (const auto& job : jobs) room -= std::min(room, job->keys.size());
  keys.resize(std::min(keys.size(), room));
  has_expected_reads_ = !keys.empty();
  for (const auto& job : jobs) {
    for (const std::string& key : job->keys) keys.push_back({key});
    for (const Step& step : job->steps) {
      checks_first_ &= step.kind == Step::Kind::kReadOnlyScript;
      has_script_ |= step.script != nullptr;
    }
  }
  // A script that needs other data in each run succeeds only if it runs under the reservation.
  if (oldest_.conflicts >= 2 && oldest_.conflicts % 2 == 0) checks_first_ = false;
  kv::redis::SortBySlot(keys);
  is_in_one_slot_ =
      !keys.empty() && sharding::SlotOf(keys.front().key) == sharding::SlotOf(keys.back().key);
}

// The gateway would refuse a batch only after it has used the script thread, if at all.
std::optional<node::Error> JobBatch::Admit() {
  Guard* const guard = gateway_.guard();
  UserQuota* const quota = guard == nullptr ? nullptr : guard->LimitedQuotaOf(input_.user);
  if (quota == nullptr) return std::nullopt;
  // Jobs with keys are counted with their first call.
  const size_t requests =
      input_.keys.empty() && !std::exchange(is_charged_, true) ? jobs_.size() : 0;
  return ChargeJointly(*admission_, *quota, requests, /*bytes=*/0, gateway_.clock().Now());
}

void JobBatch::Start() {
  if (Admit().has_value())
    return gateway_.executor().Post(lifetime_.Guard([this] { Fail(*admission_->refusal); }));
  input_.is_guess = !reserves_ && GuessKeys();
  if (input_.keys.empty() || input_.is_guess) return Evaluate();
  if (!reserves_) return ReadInput();
  kv::TxnBody keys{.may_be_large = oldest_.may_be_large};
  for (const kv::redis::KeyToCopy& one : input_.keys) keys.reserved_keys.push_back(one.key);
  reservation_.emplace(gateway_.node(), gateway_.clock(), context_.random, oldest_.database,
                       std::move(keys));
  reservation_->Acquire([this] { ReadInput(); });
}

bool JobBatch::GuessKeys() {
  if (!is_in_one_slot_ || checks_first_ || has_expected_reads_ || input_.has_permit ||
      !guesser_.ShouldGuess(gateway_.clock().Now()))
    return false;
  const auto now_ms = static_cast<int64_t>(kv::UnixMillis(gateway_.clock().WallNow()));
  for (const kv::redis::KeyToCopy& one : input_.keys) {
    std::optional<std::string> guess = guesser_.Guess(one.key, now_ms);
    if (!guess.has_value()) return false;
    input_.copies.push_back(*std::move(guess));
  }
  return true;
}

void JobBatch::AbandonGuess() {
  input_.is_guess = false;
  guesser_.OnBadGuess();
  evaluation_.reset();
  account_.Release(account_.held());
  ReadInput();
}

Caller JobBatch::NextCaller() {
  return {.policy = context_.policy,
          .auth = *oldest_.auth,
          .joint = admission_,
          .shared_by = std::exchange(is_charged_, true) ? 1 : jobs_.size(),
          .keyspace = oldest_.database};
}

Caller JobBatch::NextReader() {
  Caller reader = NextCaller();
  // The oldest job's deadline must leave the others a chance.
  reader.deadline = std::max(oldest_.deadline, gateway_.clock().Now() + std::chrono::seconds(1));
  return reader;
}

void JobBatch::ReadInput() {
  copied_bytes_ = 0;
  Read(NextReader(), input_.keys,
       [this, start = gateway_.clock().Now()](node::Error error, std::vector<std::string> copies) {
         if (!error.ok()) return OnInputError(std::move(error));
         read_time_ = gateway_.clock().Now() - start;
         input_.copies = std::move(copies);
         checks_first_ ? CheckCopies() : Evaluate();
       });
}

// The error may concern a key that these jobs do not use.
void JobBatch::OnInputError(node::Error error) {
  if (!has_expected_reads_) return Fail(std::move(error));
  expected_.Clear();
  Finish({});
}

void JobBatch::Read(Caller reader, const std::vector<kv::redis::KeyToCopy>& keys, OnCopies done) {
  reading_ = std::make_shared<Reading>();
  reading_->done = std::move(done);
  reading_->copies.resize(keys.size());
  const uint64_t unix_ms = kv::UnixMillis(gateway_.clock().WallNow());
  std::vector<kv::ReadOperation> reads;
  std::vector<size_t> firsts;  // of each read, the position of its first key
  for (size_t next = 0; next < keys.size();) {
    firsts.push_back(next);
    const sharding::Slot slot = sharding::SlotOf(keys[next].key);
    kv::redis::CopyKeys copy{.keys = {keys[next++]}, .unix_ms = unix_ms};
    while (next < keys.size() && sharding::SlotOf(keys[next].key) == slot)
      copy.keys.push_back(keys[next++]);
    reads.emplace_back(std::move(copy));
  }
  const std::weak_ptr<Reading> reading = reading_;
  context_.shards.ReadAll(
      std::move(reader), std::move(reads),
      [this, reading, firsts = std::move(firsts)](size_t position, node::ReadReply reply) {
        return !reading.expired() && OnSlotRead(firsts[position], std::move(reply));
      },
      [this, reading] {
        if (!reading.expired()) OnRead();
      });
}

bool JobBatch::ReadsAhead() { return is_answering_ && evaluation_->question()->is_optional; }

bool JobBatch::OnSlotRead(size_t first, node::ReadReply reply) {
  node::Error& error = reading_->error;
  if (error.ok()) error = std::move(reply.error);
  const size_t room = ReadsAhead() ? size_t{kGuessedBytesLimit} : kCopiedBytesLimit - copied_bytes_;
  for (std::optional<kv::Row>& row : reply.result.rows) {
    reading_->bytes += row->value.size();
    if (error.ok() && reading_->bytes > room) error = TooMuchData();
    if (error.ok()) error = TakeMemory(row->value.size());
    if (error.ok()) reading_->copies.at(first++) = std::move(row->value);
  }
  return error.ok();
}

void JobBatch::OnRead() {
  const std::shared_ptr<Reading> reading = std::move(reading_);
  if (reading->error.ok() && !ReadsAhead()) copied_bytes_ += reading->bytes;
  reading->done(std::move(reading->error), std::move(reading->copies));
}

// Scripts that may not write need only copies of one moment. Their reservation ends before they
// run, so that a slow one does not hold up the writers.
void JobBatch::CheckCopies() {
  if (is_in_one_slot_) {
    Release();
    return Evaluate();
  }
  kv::TxnBody check;
  for (size_t i = 0; i < input_.keys.size(); ++i) {
    check.conditions.push_back({.kind = kv::Condition::Kind::kVersion,
                                .key = input_.keys[i].key,
                                .version = kv::redis::VersionOfCopy(input_.copies[i])});
  }
  Commit(std::move(check), [this](const node::WriteReply& checked) {
    if (!checked.error.ok()) return OnInputError(checked.error);
    if (!checked.result.conditions_held) return Finish({.had_conflict = true});
    reservation_.reset();
    Evaluate();
  });
}

node::Error JobBatch::TakeMemory(size_t bytes) {
  if (account_.held() + bytes > kLittleMemory && bytes > gateway_.budget().free() / 2)
    return NoMemory();
  account_.Take(bytes);
  return {};
}

void JobBatch::Evaluate() {
  if (reservation_.has_value() && !MayHoldReservation())
    reader_timer_ = ReleaseAfter(kReaderReservationLimit);
  has_given_way_ = false;
  evaluation_.emplace(context_.evaluations, jobs_, input_);
  Continue();
}

void JobBatch::Continue() {
  auto work = [this, &clock = gateway_.clock()] {
    // A queue of slow scripts must not outlast their callers.
    if (evaluation_->question() != nullptr || clock.Now() < oldest_.deadline)
      evaluation_->Continue(clock.WallNow());
  };
  context_.script_thread.Run(input_.user, work, [this] {
    account_.Release(account_.held());
    Question* const question = evaluation_->question();
    question != nullptr ? OnQuestion(*question) : OnEvaluated();
  });
}

void JobBatch::OnQuestion(Question& question) {
  if (question.job.is_killed) return Answer(Killed());
  if (gateway_.clock().Now() >= question.job.deadline)
    return Answer(node::Overloaded("the command has not got all its data within its timeout"));
  // Paused scripts leave a quarter of the budget to the replies of others.
  account_.Take(question.memory);
  if (question.memory > kLittleMemory && gateway_.budget().free() < gateway_.budget().used() / 3)
    return Answer(NoMemory());
  const bool searches = question.keys.empty() && question.command[0] == "keys";
  if (question.keys.empty() && !searches) {
    kv::redis::Reply reply;
    const node::Error refusal = question.job.preview_publish(question.command, reply);
    return Answer(refusal, {reply});
  }
  is_answering_ = true;
  if (searches || evaluation_->result().has_further_keys) WatchForDeadlock();
  auto done = [this](node::Error error, std::vector<std::string> answer) {
    Answer(std::move(error), std::move(answer));
  };
  Caller reader = NextReader();
  // A key that the script may never use must not keep it waiting for a lock or a failed shard.
  if (question.is_optional) reader.deadline = gateway_.clock().Now() + std::chrono::seconds(1);
  if (!searches) return Read(std::move(reader), question.keys, done);
  search_ =
      std::make_unique<KeySearch>(context_.shards, std::move(reader), question.command[1], done);
  search_->Start(oldest_.limits->max_key_bytes);
}

void JobBatch::Answer(node::Error error, std::vector<std::string> answer) {
  is_answering_ = false;
  reading_.reset();
  search_.reset();
  Cancel(deadlock_timer_);
  Question& question = *evaluation_->question();
  question.error = std::move(error);
  question.answer = std::move(answer);
  Continue();
}

void JobBatch::OnKill() {
  if (is_answering_ && evaluation_->question()->job.is_killed) Answer(Killed());
}

void JobBatch::OnEvaluated() {
  using enum EvaluationResult::Obstacle;
  ReturnPermit();
  Cancel(reader_timer_);
  const EvaluationResult& result = evaluation_->result();
  if (result.obstacle == kChangedKey) return OnConflict();
  if (result.obstacle == kNoPermit) return AwaitPermit();
  if (result.jobs.empty()) return Finish({});
  const bool writes = !result.commit.call.commands.empty();
  // A read checks a guess more cheaply than a commit without writes.
  if (input_.is_guess && (!writes || result.has_read_ttl || result.obstacle == kGuess))
    return AbandonGuess();
  if (node::Error full = TakeMemory(result.bytes); !full.ok()) return Fail(std::move(full));
  // The keys of one read are from one moment after all jobs had arrived. Those of several reads are
  // known to fit together only once the commit has checked them, even if a script has failed.
  const auto needs_check = [&] {
    if (result.has_further_keys) return result.commit.conditions.size() > 1;
    return !checks_first_ && result.commit.Slots().size() > 1;
  };
  writes || needs_check() ? CommitEffects() : Succeed();
}

void JobBatch::AwaitPermit() {
  Release();
  evaluation_.reset();
  context_.evaluations.permits.Take(input_.user, [this] {
    input_.has_permit = true;
    Start();
  });
}

void JobBatch::ReturnPermit() {
  if (std::exchange(input_.has_permit, false)) context_.evaluations.permits.Return(input_.user);
}

void JobBatch::CommitEffects() {
  EvaluationResult& result = evaluation_->result();
  // An older leader could not decode the commit. After this refusal, each job runs alone.
  const uint32_t version = gateway_.node().cluster_version();
  if (result.commit.shares.has_value() && version < kv::kVersionWithSharedCommits)
    return Fail(node::NeedsUpgrade(kv::kVersionWithSharedCommits, version));
  std::vector<kv::Condition>& conditions = result.commit.conditions;
  // No commit can check the keys of a job that has failed for their number.
  if (conditions.size() > most_keys_ && !result.jobs[0].error.ok()) return Succeed();
  // The commit would probably fail, and meanwhile its locks would make the next batch give way too.
  if (has_given_way_ && result.has_further_keys && oldest_.conflicts <= kDoublings)
    return OnConflict();
  if (conditions.size() + result.unread.size() > most_keys_) Release();
  // The commit ends the reservation in the shards of its keys.
  if (reservation_.has_value())
    conditions.insert(conditions.end(), result.unread.begin(), result.unread.end());
  if (result.has_further_keys) WatchForDeadlock();
  Commit(std::move(result.commit), [this](const node::WriteReply& reply) { OnCommitted(reply); });
}

void JobBatch::Commit(kv::TxnBody commit, node::WriteDone done) {
  if (reservation_.has_value()) commit.reservation = reservation_->id();
  commit.may_be_large = oldest_.may_be_large;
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
  if (input_.is_guess && is_refused) return AbandonGuess();
  EvaluationResult& result = evaluation_->result();
  if (!reply.error.ok()) return Finish({reply.error, std::move(result.jobs)});
  if (reply.result.code != kv::ResultCode::kOk)
    return Finish({TooMuchData(), std::move(result.jobs)});
  if (!reply.result.conditions_held) return OnConflict();
  reservation_.reset();
  if (input_.is_guess) guesser_.OnGoodGuess();
  if (result.last_written.has_value())
    result.items[*result.last_written]->version = reply.result.version;
  Succeed();
}

// Otherwise a user who may only read could hold up the writers with a slow script.
bool JobBatch::MayHoldReservation() const {
  const Guard* const guard = gateway_.guard();
  return !has_script_ || guard == nullptr ||
         std::ranges::all_of(input_.keys, [&](const kv::redis::KeyToCopy& one) {
           return guard->Allows(input_.user, node::Action::kWrite, one.key, oldest_.database);
         });
}

// A key outside the reservation may be locked by someone who waits for a reserved one. The batch
// then gives way, and after a conflict reserves both keys in the order of their slots.
void JobBatch::WatchForDeadlock() {
  if (!reservation_.has_value()) return;
  const Duration wait = std::max(kDeadlockWait, 4 * read_time_);
  deadlock_timer_ = ReleaseAfter(wait * (1 << std::clamp(oldest_.conflicts - 1, 0, kDoublings)));
}

TimerId JobBatch::ReleaseAfter(Duration wait) {
  return gateway_.executor().PostAt(gateway_.clock().Now() + wait, lifetime_.Guard([this] {
    has_given_way_ = true;
    Release();
  }));
}

void JobBatch::Cancel(TimerId& timer) {
  if (timer != 0) gateway_.executor().Cancel(std::exchange(timer, 0));
}

void JobBatch::Release() {
  if (reservation_.has_value()) reservation_->Release();
  reservation_.reset();
}

void JobBatch::Succeed() {
  EvaluationResult& result = evaluation_->result();
  for (size_t i = 0; i < result.items.size(); ++i)
    guesser_.Remember(input_.keys[i].key, result.items[i]);
  expected_.OnSuccess(std::move(result.used));
  Finish({.results = std::move(result.jobs)});
}

void JobBatch::OnConflict() {
  expected_.OnConflict(std::move(evaluation_->result().used));
  Finish({.had_conflict = true, .had_further_keys = evaluation_->result().has_further_keys});
}

void JobBatch::Finish(BatchResult result) {
  Cancel(deadlock_timer_);
  Release();
  ReturnPermit();
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace flotilla::server::scripts
