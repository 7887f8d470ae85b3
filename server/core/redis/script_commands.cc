#include "server/core/redis/script_commands.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "base/decimal.h"
#include "kv/redis/size_errors.h"
#include "node/api/errors.h"
#include "node/requests/permission_check.h"
#include "server/core/redis/channel_commands.h"
#include "server/core/redis/login.h"
#include "server/core/redis/slot_routing.h"

namespace flotilla::server::redis {

namespace {

using StepKind = scripts::Step::Kind;

Reply BadKeyCount(const std::string& word) {
  const std::optional<int64_t> count = ParseDecimal(word);
  if (!count.has_value()) return kNotAnInteger;
  return Error(*count < 0 ? "ERR Number of keys can't be negative"
                          : "ERR Number of keys can't be greater than number of args");
}

// The script is cached before it is compiled, because an EVALSHA may follow in the same MULTI.
std::optional<Reply> LoadScript(Client& client, const std::string& source, scripts::Step& step) {
  absl::StatusOr<lua::Script> script = lua::Script::FromSource(source);
  if (!script.ok()) return Error(std::string(script.status().message()));
  step.script = std::make_shared<const lua::Script>(*std::move(script));
  client.service.script_cache.Add(step.script, client.auth->user());
  return std::nullopt;
}

void RunScriptStep(Client& client, const Words& words, ReplyTo done) {
  scripts::Step step;
  std::optional<Reply> refusal = RefuseDeclaredKeys(client, words);
  if (!refusal.has_value()) refusal = MakeScriptStep(client, words, step);
  if (refusal.has_value()) return done(*std::move(refusal));
  RunOneStep(client, std::move(step), std::move(done));
}

void RunCommandAsJob(Client& client, const Words& words, ReplyTo done) {
  Parts parts;
  if (auto refusal = Route(client, *kv::redis::FindCommand(words[0]), words, parts))
    return done(*std::move(refusal));
  RunOneStep(client, {.words = words}, std::move(done));
}

Reply ScriptExists(Client& client, const Words& words) {
  Reply reply = ArrayHead(words.size() - 2);
  for (size_t i = 2; i < words.size(); ++i) {
    reply += Count(client.service.script_cache.Find(absl::AsciiStrToLower(words[i])) ? 1 : 0);
  }
  return reply;
}

// All users share the cache.
Reply ScriptFlush(Client& client, const Words& words) {
  if (words.size() > 3 || (words.size() == 3 && !Is(words[2], "sync") && !Is(words[2], "async"))) {
    return Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  const node::Error refusal = client.auth->RefuseAdministration();
  if (!refusal.ok()) return ToReply(refusal);
  client.service.script_cache = {};
  return kOk;
}

Reply ScriptKill(Client& client, const Words& /*words*/) {
  node::Error refusal;
  const bool has_killed = client.service.jobs.Kill([&](const std::string& user) {
    if (user != client.auth->user()) refusal = client.auth->RefuseAdministration();
    return refusal.ok();
  });
  if (has_killed) return kOk;
  return refusal.ok() ? Error("NOTBUSY No scripts in execution right now.") : ToReply(refusal);
}

constexpr NodeCommand kScriptCommands[] = {
    {"eval", -3, nullptr, RunScriptStep},       {"evalsha", -3, nullptr, RunScriptStep},
    {"eval_ro", -3, nullptr, RunScriptStep},    {"evalsha_ro", -3, nullptr, RunScriptStep},
    {"script|load", 3, nullptr, RunScriptStep}, {"script|exists", -3, ScriptExists},
    {"script|flush", -2, ScriptFlush},          {"script|kill", 2, ScriptKill},
};
constexpr NodeCommand kCommandAsJob = {"job", -3, nullptr, RunCommandAsJob};

}  // namespace

std::span<const NodeCommand> ScriptCommands() { return kScriptCommands; }
const NodeCommand& CommandAsJob() { return kCommandAsJob; }
bool IsScriptStep(const NodeCommand& command) { return command.begin == RunScriptStep; }

std::optional<std::span<const std::string>> DeclaredKeys(std::span<const std::string> words) {
  const int64_t count = ParseDecimal(words[2]).value_or(-1);
  if (count < 0 || count > std::ssize(words) - 3) return std::nullopt;
  return words.subspan(3, count);
}

std::optional<sharding::Slot> SlotOfScript(const Words& words) {
  const auto keys = words[0].starts_with("eval") ? DeclaredKeys(words) : std::nullopt;
  if (!keys.has_value() || keys->empty()) return std::nullopt;
  const sharding::Slot slot = sharding::SlotOf(keys->front());
  for (const std::string& key : keys->subspan(1)) {
    if (sharding::SlotOf(key) != slot) return std::nullopt;
  }
  return slot;
}

std::optional<Reply> RefuseDeclaredKeys(const Client& client, const Words& words) {
  const auto keys = words[0] == "script" ? std::nullopt : DeclaredKeys(words);
  if (!keys.has_value() || keys->empty()) return std::nullopt;
  // The script may run once the policy is confirmed, and then only its commands are checked.
  if (std::optional<Reply> refusal = RefuseUnconfirmed(client)) return refusal;
  if (Guard* const guard = client.service.gateway.guard();
      guard != nullptr && guard->is_enabled()) {
    // As in Redis, the permissions follow from the command's name, whatever the script does.
    const kv::Access access =
        words[0].ends_with("_ro") ? kv::Access::kRead : kv::Access::kReadWrite;
    const absl::Status allowed =
        node::PermissionCheck(*guard, client.auth->user(), client.database).Of(*keys, access);
    if (absl::IsPermissionDenied(allowed)) return ToReply(node::PermissionDenied(allowed));
  }
  const std::optional<sharding::Slot> slot = SlotOfScript(words);
  if (!slot.has_value()) return std::nullopt;
  return Redirection(client, *slot, /*writes=*/!words[0].ends_with("_ro"));
}

std::optional<Reply> MakeScriptStep(Client& client, const Words& words, scripts::Step& step) {
  if (words[0] == "script") {
    step.kind = StepKind::kCompile;
    return LoadScript(client, words[2], step);
  }
  const auto keys = DeclaredKeys(words);
  if (!keys.has_value()) return BadKeyCount(words[2]);
  if (words[0].starts_with("evalsha")) {
    step.script = client.service.script_cache.Find(absl::AsciiStrToLower(words[1]));
    if (step.script == nullptr) return Error("NOSCRIPT No matching script. Please use EVAL.");
  } else if (std::optional<Reply> error = LoadScript(client, words[1], step)) {
    return error;
  }
  const bool asks_read_only = words[0].ends_with("_ro");
  if (asks_read_only && step.script->has_shebang && !step.script->no_writes) {
    return Error("ERR Can not execute a script with write flag using *_ro command.");
  }
  step.kind =
      asks_read_only || step.script->no_writes ? StepKind::kReadOnlyScript : StepKind::kScript;
  step.words.assign(words.begin() + 3, words.end());
  step.key_count = keys->size();
  return std::nullopt;
}

void RunJob(Client& client, std::vector<scripts::Step> steps,
            std::vector<kv::redis::WatchedKey> watched,
            absl::AnyInvocable<void(scripts::JobResult)> done) {
  auto job = std::make_unique<scripts::Job>();
  job->steps = std::move(steps);
  job->watched = std::move(watched);
  job->resp3 = client.resp3;
  job->database = client.database;
  job->auth = client.auth;
  job->preview_publish = [&client](const Words& words, Reply& reply) {
    return PreviewPublish(client, words, reply);
  };
  job->done = [&client, &ran = job->steps,
               done = std::move(done)](scripts::JobResult result) mutable {
    for (size_t i = 0; i < result.replies.size(); ++i) {
      if (result.replies[i].starts_with("-ERR Error compiling script"))
        client.service.script_cache.Remove(ran[i].script->sha);
    }
    const auto is_command = [](const scripts::Step& step) { return step.script == nullptr; };
    // Only their slots make these commands run as a job, with its limits. Those on replies and on
    // single commands apply within a slot too.
    if (result.error.code == absl::StatusCode::kInvalidArgument &&
        std::ranges::all_of(ran, is_command) && !kv::redis::IsSizeError(ToReply(result.error)) &&
        !result.error.message.starts_with(scripts::kRepliesTooLarge) &&
        !result.error.message.ends_with(scripts::kHashTagAdvice)) {
      result.error.message += scripts::kHashTagAdvice;
    }
    done(std::move(result));
  };
  job->may_be_large = client.service.TxnsMayBeLarge();
  client.service.jobs.Run(std::move(job));
}

void RunOneStep(Client& client, scripts::Step step, ReplyTo done) {
  const bool is_old_command =
      step.kind == StepKind::kCommand &&
      !kv::redis::FindCommand(step.words[0])->Has(kv::redis::kSinceVersion4);
  std::vector<scripts::Step> steps;
  steps.push_back(std::move(step));
  auto on_result = [&client, is_old_command,
                    done = std::move(done)](scripts::JobResult result) mutable {
    if (!result.error.ok()) {
      AbandonPublish(client, result.messages[0], result.error);
      return done(is_old_command ? ErrorAcrossSlots(result.error) : ToReply(result.error));
    }
    if (result.messages.empty()) return done(std::move(result.replies.at(0)));
    Publish(client, std::move(result.messages[0]),
            [done = std::move(done), reply = std::move(result.replies.at(0))](
                const std::vector<Reply>&) mutable { done(std::move(reply)); });
  };
  RunJob(client, std::move(steps), {}, std::move(on_result));
}

Reply AnswerInScript(Words& words, WallTime now) {
  const Lookup found = LookUp(words);
  if (found.error.starts_with("-ERR wrong number")) return scripts::kWrongArityInScript;
  if (found.error.starts_with("-ERR unknown command"))
    return Error("ERR Unknown Redis command called from script");
  const std::string_view name = found.on_node == nullptr ? "" : found.on_node->name;
  if (name == "time") return TimeReply(now);
  if (name == "ping" && words.size() == 1) return "+PONG\r\n";
  if (name == "ping" || name == "echo")
    return words.size() == 2 ? Bulk(words[1]) : WrongArity(name);
  if (name == "cluster|keyslot") return Count(sharding::SlotOf(words[2]).value);
  // No replica has the script's writes yet.
  if (name == "wait") return Count(0);
  return Error("ERR This Redis command is not allowed from script");
}

}  // namespace flotilla::server::redis
