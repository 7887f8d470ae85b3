#include "server/core/scripts/evaluation.h"

#include <algorithm>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "kv/commands/validator.h"
#include "kv/expiry.h"
#include "kv/redis/arguments.h"
#include "kv/redis/commands.h"
#include "kv/redis/glob.h"
#include "kv/redis/key_copies.h"
#include "kv/redis/size_errors.h"
#include "node/api/errors.h"
#include "server/core/scripts/effects.h"
#include "server/core/scripts/key_guesser.h"
#include "server/core/scripts/name_guesser.h"

namespace flotilla::server::scripts {

using kv::redis::Error;
using kv::redis::KeyToCopy;
using kv::redis::Reply;
using kv::redis::Words;

namespace {

// A batch takes no further job beyond these, so that other batches and writers get their turn.
FLOTILLA_LIMIT(uint64_t, kBatchInstructions, 5'000'000, 1);
FLOTILLA_LIMIT(size_t, kBatchBytes, 1 << 20, 1);
FLOTILLA_LIMIT(int, kBatchPauses, 64, 1);
// What the commands of a batch may read and write, and what they may keep in the copies.
constexpr uint64_t kHandledBytesLimit = 1 << 30;
constexpr size_t kCopiesMemoryLimit = 256 << 20;
// Keys that are read ahead may take about this much memory at a time.
FLOTILLA_LIMIT(size_t, kGuessedKeysMemory, 4 << 20, 1);
// The limits on paused and on idle workers bound this much of each Lua state.
constexpr size_t kSmallStateBytes = 1 << 20;
FLOTILLA_LIMIT(size_t, kIdleWorkers, 64, 1);

node::Error Discarded(std::string_view why) {
  return node::InvalidRequest(absl::InvalidArgumentError(std::string(why)));
}

// Strips the code and the line end of an error.
std::string_view MessageOf(std::string_view error) {
  error.remove_suffix(2);
  return error.substr(error.find(' ') + 1);
}

}  // namespace

// Lives on the worker's stack.
class Evaluation::Run final : private kv::redis::CopySource {
 public:
  Run(Evaluation& evaluation, WallTime time) : evaluation_(evaluation), time_(time) {}

  // The copies cannot undo a job, so the batch ends with the first one that is discarded.
  void RunJobs() {
    for (size_t i = 0; i < input_.keys.size(); ++i)
      copies_.Add(input_.keys[i], std::exchange(input_.copies[i], {}));
    size_t kept_effects = 0;
    std::vector<uint32_t> shares;
    for (const auto& job : evaluation_.jobs_) {
      job_ = job.get();
      JobResult result = RunJob();
      // It may succeed in a batch of its own.
      if (!result_.jobs.empty() && Failure().has_value()) break;
      if (!result_.jobs.emplace_back(std::move(result)).error.ok()) break;
      if (effects_.size() > kept_effects)
        shares.push_back(static_cast<uint32_t>(effects_.size() - kept_effects));
      kept_effects = effects_.size();
      result_.bytes = reply_bytes_ + message_bytes_ + effects_.bytes();
      if (instructions_ >= kBatchInstructions || result_.bytes >= kBatchBytes ||
          pauses_ >= kBatchPauses)
        break;
    }
    if (copies_.is_stale()) result_.obstacle = Obstacle::kChangedKey;
    result_.has_read_ttl = effects_.has_read_ttl();
    const bool keeps_all = kept_effects == effects_.size() && !Failure().has_value();
    result_.commit.call = {.commands = std::move(effects_).TakeFirst(kept_effects),
                           .is_transaction = true,
                           .unix_ms = kv::UnixMillis(time_)};
    // Within a slot, every write has its event anyway.
    if (shares.size() > 1 && SpansSlots()) result_.commit.shares = std::move(shares);
    NoteReads();
    if (keeps_all) NoteItems();
  }

 private:
  using Obstacle = EvaluationResult::Obstacle;

  bool SpansSlots() const {
    const auto differ = [](const auto& one, const auto& next) {
      return sharding::SlotOf(one.first) != sharding::SlotOf(next.first);
    };
    return std::ranges::adjacent_find(copies_.entries(), differ) != copies_.entries().end();
  }

  void NoteReads() {
    for (const auto& [key, entry] : copies_.entries()) {
      if (!entry.was_read && further_keys_.contains(key)) continue;
      (entry.was_read ? result_.commit.conditions : result_.unread)
          .push_back({.kind = kv::Condition::Kind::kVersion, .key = key, .version = entry.version});
    }
    result_.used.reads =
        copies_.Used([this](const std::string& key) { return !undeclared_.contains(key); });
  }

  void NoteItems() {
    const std::vector<Words>& commands = result_.commit.call.commands;
    const bool ends_with_one_key =
        !commands.empty() && !SpansSlots() &&
        kv::redis::FindCommand(commands.back()[0])->keys == kv::redis::Keys::kFirst;
    for (const KeyToCopy& one : input_.keys) {
      const std::optional<kv::redis::Item>& item = copies_.Peek(one.key);
      // Without a commit, the guesser learns only that a key exists.
      const bool is_kept = !commands.empty() && item.has_value() && !item->collection.has_value() &&
                           item->value.size() <= KeyGuesser::kRememberedBytes;
      if (is_kept && ends_with_one_key && one.key == commands.back()[1]) {
        result_.last_written = result_.items.size();
      }
      result_.items.push_back(is_kept || !item.has_value() ? item : kv::redis::Item());
    }
  }

  JobResult RunJob() {
    const Job& job = *job_;
    if (std::optional<node::Error> failure = Failure()) return {*std::move(failure)};
    for (const auto& [key, version] : job.watched) {
      if (!copies_.IsUnchanged(key, version)) return {};
    }
    JobResult result{.has_run = true};
    has_written_ = false;
    std::optional<node::Error> lost_reply;
    for (const Step& step : job.steps) {
      had_size_error_ = false;
      length_error_.reset();
      lua::Outcome outcome = RunStep(step, job.seed + result.replies.size());
      instructions_ += outcome.instructions;
      reply_bytes_ += outcome.reply.size();
      if (std::optional<node::Error> failure = Failure()) return {*std::move(failure)};
      if (outcome.is_aborted) return {Discarded(MessageOf(outcome.reply))};
      // A script may catch the error and read in parts instead.
      if (kv::redis::IsError(outcome.reply) && (had_size_error_ || IsLengthError(outcome.reply)))
        lost_reply = Discarded(MessageOf(outcome.reply));
      if (lost_reply.has_value() && has_written_) return {*std::move(lost_reply)};
      if (job.steps.size() > 1 && instructions_ > lua::ScriptLimits().instructions) {
        return {
            Discarded("the scripts of the transaction exceed the limit on instructions together")};
      }
      if (!messages_.empty()) result.messages[result.replies.size()] = std::exchange(messages_, {});
      result.replies.push_back(std::move(outcome.reply));
    }
    return result;
  }

  lua::Outcome RunStep(const Step& step, uint64_t seed) {
    if (step.kind == Step::Kind::kCommand) {
      return {RunCommand(*kv::redis::FindCommand(step.words[0]), step.words, job_->resp3)};
    }
    if (step.kind == Step::Kind::kCompile) {
      return {interpreter_.Compile(*step.script).value_or(kv::redis::Bulk(step.script->sha))};
    }
    const auto arguments = std::span(step.words).subspan(step.key_count);
    name_guesser_.OnScript(arguments);
    job_->script = Job::Script::kRunning;
    lua::Outcome outcome = interpreter_.Run({.script = *step.script,
                                             .keys = step.keys(),
                                             .arguments = arguments,
                                             .resp3 = job_->resp3,
                                             .seed = seed,
                                             .stop = &job_->is_killed},
                                            [&](Words words, bool resp3) {
                                              Reply reply =
                                                  RunForScript(step, std::move(words), resp3);
                                              if (Failure().has_value()) reply.clear();
                                              name_guesser_.OnReply(reply);
                                              return reply;
                                            });
    job_->script = Job::Script::kNone;
    return outcome;
  }

  Reply RunForScript(const Step& step, Words words, bool resp3) {
    const kv::redis::Command* const command = kv::redis::FindCommand(words[0]);
    if (command == nullptr) return RunWithoutKeys(step, std::move(words));
    if (!command->Takes(words.size())) return kWrongArityInScript;
    if (command->Has(kv::redis::kWrites) && step.kind == Step::Kind::kReadOnlyScript)
      return kReadOnly;
    if (command->LacksValue(words)) return kv::redis::WrongArity(command->name);
    if (command->name == "copy") kv::redis::RemoveOwnDatabase(words, job_->database);
    const kv::redis::KeyIndexes keys = command->KeysIn(words);
    kv::Validator check(*job_->limits);
    for (size_t i = 1; i < words.size(); ++i) {
      keys.Contains(i) && !keys.is_malformed ? check.Key(words[i]) : check.Value(words[i]);
    }
    if (!check.ok())
      return length_error_.emplace(Error(absl::StrCat("ERR ", check.Finish().message())));
    if (!keys.is_malformed && !LoadUndeclaredKeys(*command, words)) return {};
    name_guesser_.OnScriptCommand(words);
    Reply reply = RunCommand(*command, std::move(words), resp3);
    if (reply == kv::redis::kTooLong || reply == kv::redis::kEntryTooLong) length_error_ = reply;
    return reply;
  }

  // Whether a script has failed on too long a key or value. Redis has no such limits, so scripts
  // are not written to survive half of their writes.
  bool IsLengthError(const Reply& error) const {
    return length_error_.has_value() && error.find(MessageOf(*length_error_)) != Reply::npos;
  }

  Reply RunCommand(const kv::redis::Command& command, Words words, bool resp3) {
    name_guesser_.OnCommand(words);
    Reply reply = effects_.Run(command, std::move(words), resp3);
    if (kv::redis::IsError(reply)) {
      had_size_error_ |= kv::redis::IsSizeError(reply);
    } else {
      has_written_ |= command.Has(kv::redis::kWrites);
    }
    return reply;
  }

  // The gateway checks the user's right to read them, and at the commit the right to write.
  bool LoadUndeclaredKeys(const kv::redis::Command& command, const Words& words) {
    const bool only_deletes = command.name == "del" || command.name == "unlink";
    const uint64_t walk_from = only_deletes ? KeyToCopy::kNoFields : 0;
    std::vector<KeyToCopy> missing;
    command.ListKeys(words, [&](const kv::KeyUse& use) {
      if (std::ranges::binary_search(job_->keys, use.key) || HasTooManyKeys()) return;
      if (undeclared_.insert(use.key).second) {
        const bool was_read_ahead = further_keys_.contains(use.key);
        if (was_read_ahead) name_guesser_.OnKeyHit();
        if (was_read_ahead || name_guesser_.IsFromReply(use.key))
          result_.used.derived.insert(use.key);
      }
      if (!copies_.entries().contains(use.key)) missing.push_back({use.key, {}, walk_from});
    });
    if (HasTooManyKeys()) return false;
    if (missing.empty()) return copies_.status().ok();
    copies_.Load(missing);
    if (copies_.status().ok()) ReadKeysAhead(missing);
    return copies_.status().ok();
  }

  // Fetches what the next rounds of a loop will probably use in place of these keys.
  void ReadKeysAhead(const std::vector<KeyToCopy>& missed) {
    const auto read = [this](const Words& words) {
      name_guesser_.OnCommand(words);
      return kv::redis::FindCommand(words[0])->run({words, copies_, /*resp3=*/false});
    };
    const size_t most = 1 + kGuessedKeysMemory * copies_.entries().size() / copies_.memory();
    std::vector<KeyToCopy> guesses;
    for (std::string& key : name_guesser_.GuessKeys(missed, most, read)) {
      if (!copies_.entries().contains(key))
        guesses.push_back({std::move(key), {}, missed[0].walk_from});
    }
    if (!copies_.status().ok()) return;
    is_reading_ahead_ = true;
    if (!copies_.TryLoad(std::move(guesses))) {
      name_guesser_.StopGuessingKeys();
      error_ = {};
    }
    is_reading_ahead_ = false;
  }

  Reply RunWithoutKeys(const Step& step, Words words) {
    if (words[0] == "keys" && words.size() == 2) return ListKeys(words);
    if (words[0] == "select" && words.size() == 2) {
      return words[1] == std::to_string(job_->database)
                 ? kv::redis::kOk
                 : Error("ERR a script cannot change the database");
    }
    if ((words[0] != "publish" && words[0] != "spublish") || words.size() != 3)
      return evaluation_.context_.keyless(words, time_);
    if (step.kind == Step::Kind::kReadOnlyScript) return kReadOnly;
    Question question{.job = *job_, .command = std::move(words)};
    if (!Ask(question)) return {};
    constexpr size_t kBytesPerMessage = 100;
    message_bytes_ += kBytesPerMessage + question.command[1].size() + question.command[2].size();
    messages_.push_back(std::move(question.command));
    return question.answer[0];
  }

  Reply ListKeys(const Words& words) {
    if (words[1].size() > kv::redis::kPatternBytesMax) return kv::redis::kPatternTooLong;
    Question question{.job = *job_, .command = words};
    if (!MayRead() || !Ask(question)) return {};
    std::set<std::string_view> keys(question.answer.begin(), question.answer.end());
    const kv::redis::Glob glob(words[1]);
    for (const auto& [key, entry] : copies_.entries()) {
      if (!entry.is_used()) continue;
      keys.erase(key);
      if (entry.item.has_value() && glob.Matches(key)) keys.insert(key);
    }
    Reply reply = kv::redis::ArrayHead(keys.size());
    for (const std::string_view key : keys) reply += kv::redis::Bulk(key);
    return reply;
  }

  absl::StatusOr<std::vector<std::string>> Fetch(const std::vector<KeyToCopy>& keys) override {
    for (const KeyToCopy& one : keys) {
      if (!copies_.entries().contains(one.key)) further_keys_.insert(one.key);
    }
    result_.has_further_keys = !further_keys_.empty();
    Question question{.job = *job_, .keys = keys, .is_optional = is_reading_ahead_};
    if (MayRead() && Ask(question)) return std::move(question.answer);
    return absl::Status(error_.code, error_.message);
  }

  std::vector<std::string> GuessFields(std::string_view name, size_t count) override {
    return name_guesser_.Guess(name, count);
  }

  // A wrong guess could lead to keys that the script would never use.
  bool MayRead() {
    if (input_.is_guess) GiveUp(Obstacle::kGuess);
    return !input_.is_guess;
  }

  void GiveUp(Obstacle obstacle) {
    result_.obstacle = obstacle;
    error_ = node::Overloaded("the script must run again");
  }

  // Pauses until the batch has answered. Returns false after an error.
  bool Ask(Question& question) {
    if (!input_.has_permit) input_.has_permit = evaluation_.context_.permits.TryTake(input_.user);
    if (!input_.has_permit) {
      GiveUp(Obstacle::kNoPermit);
      return false;
    }
    ++pauses_;
    question.memory = copies_.memory() + effects_.bytes() + name_guesser_.memory() + reply_bytes_ +
                      message_bytes_ + std::max(interpreter_.memory(), kSmallStateBytes) -
                      kSmallStateBytes;
    const Job::Script before = job_->script;
    if (before == Job::Script::kRunning) job_->script = Job::Script::kPaused;
    evaluation_.question_ = &question;
    interpreter_.Pause([this] { evaluation_.worker_->fiber.Pause(); });
    evaluation_.question_ = nullptr;
    job_->script = before;
    error_ = std::move(question.error);
    return error_.ok();
  }

  // Each key becomes a condition of the commit.
  bool HasTooManyKeys() const {
    return std::max(copies_.used_keys(), undeclared_.size()) > most_.keys;
  }

  // Returns why the running job must be discarded, unless the reason lies in its Lua code.
  std::optional<node::Error> Failure() const {
    if (!error_.ok()) return error_;
    if (!copies_.status().ok()) return node::ReplicaFailed(copies_.status());
    std::string what;
    if (effects_.is_too_large()) {
      what = absl::StrCat("the writes exceed ", most_.bytes, " bytes");
    } else if (effects_.size() > most_.commands) {
      what = absl::StrCat("there are more than ", most_.commands, " writes");
    } else if (message_bytes_ > limits_->max_command_bytes) {
      what = "the messages exceed max-command-size";
    } else if (HasTooManyKeys()) {
      what = absl::StrCat("there are more than ", most_.keys, " keys");
    } else if (copies_.bytes_handled() > kHandledBytesLimit) {
      what = "the commands handle more than 1 GiB";
    } else if (copies_.memory() > kCopiesMemoryLimit) {
      what = "the keys take more than 256 MiB";
    } else if (reply_bytes_ > kv::redis::kReplyBytesMax) {
      what = kRepliesTooLarge;
    } else {
      return std::nullopt;
    }
    const bool is_for_slots = effects_.is_too_large() && effects_.has_rewritten();
    return Discarded(
        absl::StrCat(what, "; nothing was written",
                     is_for_slots ? kHashTagAdvice : "; divide the work among several calls"));
  }

  static constexpr const char* kReadOnly =
      "-ERR Write commands are not allowed from read-only scripts.\r\n";

  Evaluation& evaluation_;
  const WallTime time_;
  BatchInput& input_ = evaluation_.input_;
  EvaluationResult& result_ = evaluation_.result_;
  lua::Interpreter& interpreter_ = evaluation_.worker_->interpreter;
  const SharedLimits& limits_ = evaluation_.context_.limits;
  Job* job_ = evaluation_.jobs_.front().get();
  kv::redis::KeyCopies copies_{*this, limits_->max_value_bytes,
                               static_cast<int64_t>(kv::UnixMillis(time_)), job_->seed};
  const kv::TxnLimits most_{*limits_, job_->may_be_large};
  Effects effects_{copies_, limits_, most_.bytes};
  NameGuesser name_guesser_;
  absl::flat_hash_set<std::string> undeclared_;    // by a script that has named them
  absl::flat_hash_set<std::string> further_keys_;  // than those of the input
  std::vector<Words> messages_;                    // of the running script
  node::Error error_;                              // of the last question
  bool is_reading_ahead_ = false;
  bool has_written_ = false;           // the running job
  bool had_size_error_ = false;        // the running step
  std::optional<Reply> length_error_;  // the last one in the current step
  uint64_t instructions_ = 0;
  size_t reply_bytes_ = 0;
  size_t message_bytes_ = 0;
  int pauses_ = 0;
};

Evaluation::~Evaluation() {
  while (question_ != nullptr) {
    question_->error = node::Overloaded("the node is stopping");
    worker_->fiber.Resume();
  }
}

void Evaluation::Continue(WallTime now) {
  std::vector<std::unique_ptr<Worker>>& idle = context_.idle_workers;
  if (worker_ != nullptr) {
    worker_->fiber.Resume();
  } else {
    if (idle.empty()) idle.push_back(std::make_unique<Worker>(context_.script_limits));
    worker_ = std::move(idle.back());
    idle.pop_back();
    worker_->fiber.Start([this, now] { Run(*this, now).RunJobs(); });
  }
  if (question_ != nullptr) return;
  // Only the worker that runs next may keep a large state.
  if (!idle.empty() &&
      (idle.size() >= kIdleWorkers || idle.back()->interpreter.memory() > kSmallStateBytes))
    idle.pop_back();
  idle.push_back(std::move(worker_));
}

}  // namespace flotilla::server::scripts
