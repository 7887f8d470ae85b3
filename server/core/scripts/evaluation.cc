#include "server/core/scripts/evaluation.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/commands/validator.h"
#include "kv/expiry.h"
#include "kv/redis/commands.h"
#include "kv/redis/key_copies.h"
#include "node/api/errors.h"
#include "server/core/scripts/effects.h"
#include "server/core/scripts/key_guesser.h"

namespace flotilla::server::scripts {

using kv::redis::Error;
using kv::redis::Reply;
using kv::redis::Words;

namespace {

// A batch takes no further job beyond these, so that other batches get their turn.
FLOTILLA_LIMIT(uint64_t, kBatchInstructions, 5'000'000, 1);
FLOTILLA_LIMIT(size_t, kBatchBytes, 1 << 20, 1);
// What the commands of a batch may read and write in the copies.
constexpr uint64_t kHandledBytesLimit = 256 << 20;
// A script that finds each field's name in another field would need one run for each.
FLOTILLA_LIMIT(int, kRunsBeforeWholeHashes, 3, 1);
FLOTILLA_LIMIT(uint64_t, kWholeHashBytes, 8 << 20, 16);

JobResult Discarded(std::string_view why) {
  return {.error = node::InvalidRequest(absl::InvalidArgumentError(std::string(why)))};
}

}  // namespace

class Evaluator::BatchRun {
 public:
  BatchRun(Evaluator& evaluator, kv::redis::KeyCopies& copies, WallTime time)
      : evaluator_(evaluator), copies_(copies), time_(time) {}

  // The copies cannot undo a job, so the batch ends with the first one that is discarded.
  Evaluation Run(const Jobs& jobs, const BatchInput& input) && {
    Evaluation evaluation;
    size_t kept_effects = 0;
    std::vector<uint32_t> shares;
    for (const auto& job : jobs) {
      job->is_running = true;
      JobResult result = RunJob(*job);
      job->is_running = false;
      // It may fit in a batch of its own.
      if (!evaluation.results.empty() && ExceededLimit().has_value()) break;
      if (!evaluation.results.emplace_back(std::move(result)).error.ok()) break;
      if (effects_.size() > kept_effects)
        shares.push_back(static_cast<uint32_t>(effects_.size() - kept_effects));
      kept_effects = effects_.size();
      evaluation.bytes = reply_bytes_ + effects_.bytes();
      if (instructions_ >= kBatchInstructions || evaluation.bytes >= kBatchBytes) break;
    }
    evaluation.has_read_ttl = effects_.has_read_ttl();
    const bool keeps_all = kept_effects == effects_.size();
    evaluation.commit.call = {.commands = std::move(effects_).TakeFirst(kept_effects),
                              .is_transaction = true,
                              .unix_ms = kv::UnixMillis(time_)};
    // Within a slot, every write has its event anyway.
    if (shares.size() > 1 &&
        sharding::SlotOf(input.keys.front().key) != sharding::SlotOf(input.keys.back().key)) {
      evaluation.commit.shares = std::move(shares);
    }
    if (keeps_all) NoteItems(input, evaluation);
    return evaluation;
  }

 private:
  void NoteItems(const BatchInput& input, Evaluation& evaluation) {
    const std::vector<Words>& commands = evaluation.commit.call.commands;
    const bool ends_with_one_key =
        !commands.empty() &&
        kv::redis::FindCommand(commands.back()[0])->keys == kv::redis::Keys::kFirst;
    for (const kv::redis::KeyToCopy& one : input.keys) {
      const std::optional<kv::redis::Item>& item = copies_.Peek(one.key);
      // Without a commit, the guesser learns only that a key exists.
      const bool is_kept = !commands.empty() && item.has_value() && !item->collection.has_value() &&
                           item->value.size() <= KeyGuesser::kRememberedBytes;
      if (is_kept && ends_with_one_key && one.key == commands.back()[1]) {
        evaluation.last_written = evaluation.items.size();
      }
      evaluation.items.push_back(is_kept || !item.has_value() ? item : kv::redis::Item());
    }
  }

  JobResult RunJob(const Job& job) {
    for (const auto& [key, version] : job.watched) {
      if (!copies_.IsUnchanged(key, version)) return {};
    }
    JobResult result{.has_run = true};
    for (const Step& step : job.steps) {
      lua::Outcome outcome = RunStep(job, step, job.seed + result.replies.size());
      instructions_ += outcome.instructions;
      reply_bytes_ += outcome.reply.size();
      if (const std::optional<std::string> limit = ExceededLimit()) return Discarded(*limit);
      if (outcome.is_aborted) return Discarded(MessageOf(outcome.reply));
      if (job.steps.size() > 1 && instructions_ > lua::ScriptLimits().instructions) {
        return Discarded(
            "the scripts of the transaction exceed the limit on instructions together");
      }
      result.replies.push_back(std::move(outcome.reply));
    }
    return result;
  }

  // Strips the code and the line end of an error.
  static std::string_view MessageOf(std::string_view error) {
    error.remove_suffix(2);
    return error.substr(error.find(' ') + 1);
  }

  lua::Outcome RunStep(const Job& job, const Step& step, uint64_t seed) {
    if (step.kind == Step::Kind::kCommand) {
      return {effects_.Run(*kv::redis::FindCommand(step.words[0]), step.words, job.resp3)};
    }
    lua::Interpreter& interpreter = evaluator_.interpreter_;
    if (step.kind == Step::Kind::kCompile) {
      return {interpreter.Compile(*step.script).value_or(kv::redis::Bulk(step.script->sha))};
    }
    declared_.assign(step.keys().begin(), step.keys().end());
    std::ranges::sort(declared_);
    return interpreter.Run(
        {.script = *step.script,
         .keys = step.keys(),
         .arguments = std::span(step.words).subspan(step.key_count),
         .resp3 = job.resp3,
         .seed = seed,
         .stop = &job.is_killed},
        [&](Words words, bool resp3) { return RunForScript(job, step, std::move(words), resp3); });
  }

  Reply RunForScript(const Job& job, const Step& step, Words words, bool resp3) {
    absl::AsciiStrToLower(&words[0]);
    const kv::redis::Command* const command = kv::redis::FindCommand(words[0]);
    if (command == nullptr) return evaluator_.keyless_(words, time_);
    if (!command->Takes(words.size())) return kWrongArityInScript;
    if (command->Has(kv::redis::kWrites) && step.kind == Step::Kind::kReadOnlyScript) {
      return Error("ERR Write commands are not allowed from read-only scripts.");
    }
    if (command->LacksValue(words)) return kv::redis::WrongArity(command->name);
    if (std::optional<Reply> refusal = RefuseArguments(job, *command, words))
      return *std::move(refusal);
    if (const std::optional<std::string> limit = ExceededLimit()) return Error("ERR " + *limit);
    return effects_.Run(*command, std::move(words), resp3);
  }

  std::optional<Reply> RefuseArguments(const Job& job, const kv::redis::Command& command,
                                       const Words& words) const {
    constexpr size_t kShownKeyBytes = 128;
    kv::Validator check(*job.limits);
    for (size_t i = 1; i < words.size(); ++i) {
      if (!command.IsKey(i)) {
        check.Value(words[i]);
      } else if (std::ranges::binary_search(declared_, words[i])) {
        check.Key(words[i]);
      } else {
        return Error(absl::StrCat("ERR Script attempted to access the undeclared key '",
                                  words[i].substr(0, kShownKeyBytes), "'; pass it in KEYS"));
      }
    }
    if (check.ok()) return std::nullopt;
    return Error(absl::StrCat("ERR ", check.Finish().message()));
  }

  std::optional<std::string> ExceededLimit() const {
    const kv::Limits& limits = *evaluator_.limits_;
    std::string what;
    if (effects_.bytes() > limits.max_command_bytes) {
      what = "the writes exceed max-command-size";
    } else if (effects_.size() > kv::MaxTxnCommands(limits)) {
      what = absl::StrCat("there are more than ", kv::MaxTxnCommands(limits), " writes");
    } else if (copies_.bytes_handled() > kHandledBytesLimit) {
      what = "the commands handle more than 256 MiB";
    } else if (reply_bytes_ > kv::redis::kReplyBytesMax) {
      what = "the replies exceed 10 MiB";
    } else {
      return std::nullopt;
    }
    return what + "; nothing was written";
  }

  Evaluator& evaluator_;
  kv::redis::KeyCopies& copies_;
  const WallTime time_;
  Effects effects_{copies_, evaluator_.limits_};
  std::vector<std::string_view> declared_;  // by the running script, ascending
  uint64_t instructions_ = 0;
  size_t reply_bytes_ = 0;
};

absl::StatusOr<Evaluation> Evaluator::Evaluate(const Jobs& jobs, BatchInput& input, WallTime now,
                                               bool checks_all_keys) {
  kv::redis::KeyCopies copies(limits_->max_value_bytes);
  std::vector<uint64_t> versions;
  for (size_t i = 0; i < input.keys.size(); ++i) {
    FLOTILLA_RETURN_IF_ERROR(copies.Add(input.keys[i], std::exchange(input.copies[i], {})));
    versions.push_back(copies.CopiedVersion(input.keys[i].key));
  }
  if (input.incomplete_runs == 0 || versions != input.versions) input.time = now;
  input.versions = std::move(versions);
  copies.set_unix_ms(static_cast<int64_t>(kv::UnixMillis(input.time)));

  Evaluation evaluation = BatchRun(*this, copies, input.time).Run(jobs, input);
  if (copies.is_incomplete()) {
    if (++input.incomplete_runs >= kRunsBeforeWholeHashes)
      copies.AskForWholeHashes(kWholeHashBytes);
    return Evaluation();
  }
  for (size_t i = 0; i < input.keys.size(); ++i) {
    const std::string& key = input.keys[i].key;
    if (!checks_all_keys && !copies.WasRead(key)) continue;
    evaluation.commit.conditions.push_back(
        {.kind = kv::Condition::Kind::kVersion, .key = key, .version = input.versions[i]});
  }
  return evaluation;
}

}  // namespace flotilla::server::scripts
