#include "tests/simulation/expiry/key_callers.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace flotilla::simulation {

namespace {

using enum KeyCommand::Kind;
using Fate = KeyAnswer::Fate;
using std::chrono::milliseconds;

constexpr size_t kKeysInUse = 3;
constexpr int kFields = 2;
// A key with this many writes of unknown outcome is only read, which keeps its judge quick.
constexpr size_t kEnoughUnknown = 2;

std::string NameOf(Fate fate) {
  if (fate == Fate::kDone) return "done";
  return fate == Fate::kRefused ? "refused" : "unknown";
}

}  // namespace

KeyCallers::KeyCallers(ClusterRun& run, const PromisedTime& time)
    : run_(run),
      time_(time),
      random_(run.world.Stream("key callers")),
      think_mean_(milliseconds(random_.Between(20, 200))),
      timeout_(milliseconds(100 << random_.Below(7))),
      callers_(random_.Between(2, 5)) {}

void KeyCallers::Start() {
  for (size_t caller = 0; caller < callers_.size(); ++caller) {
    for (size_t i = 0; i < kKeysInUse; ++i) AddKey(callers_[caller]);
    CallSoon(caller);
  }
}

bool KeyCallers::HaveFinished() const {
  return std::ranges::all_of(callers_, [](const Caller& caller) { return caller.keys.empty(); });
}

void KeyCallers::OnDeath(NodeIndex node) {
  ports_.erase(node);
  for (size_t caller = 0; caller < callers_.size(); ++caller) {
    const std::optional<Call>& call = callers_[caller].call;
    if (!call.has_value() || call->node != node) continue;
    OnAnswers(caller, std::vector(call->commands.size(), KeyAnswer{.fate = Fate::kUnknown}));
  }
}

void KeyCallers::AddKey(Caller& caller) {
  caller.keys.push_back({.key = {absl::StrCat("{", ++keys_, "}"), random_.Chance(1, 3)}});
}

KeyCommand KeyCallers::DrawCommand(const ExpiringKey& key, bool may_write) {
  KeyCommand command{.field = key.is_hash ? static_cast<int>(random_.Below(kFields)) : 0,
                     .number = static_cast<int64_t>(random_.Between(1, 1'000'000))};
  if (!may_write || random_.Chance(1, 2)) {
    command.kind = random_.Chance(2, 3) ? kGet : kExists;
  } else if (random_.Chance(1, 8)) {
    command.kind = random_.Pick<KeyCommand::Kind>({kPersist, kDelete, key.is_hash ? kFill : kSet});
  } else if (key.is_hash) {
    command.kind = random_.Pick<KeyCommand::Kind>({kAdd, kAdd, kExpire, kDeleteField});
  } else {
    command.kind = random_.Pick<KeyCommand::Kind>({kAdd, kAdd, kExpire, kSet, kSetIfAbsent});
  }
  const bool sets = command.kind == kSet || command.kind == kSetIfAbsent;
  if (command.kind == kExpire || (sets && random_.Chance(3, 4))) {
    command.ttl = milliseconds(random_.Between(1, kTtlMax / milliseconds(1) >> random_.Below(5)));
  }
  return command;
}

// A burst meets its key expired and still stored: after the first round the leader pauses between
// two reaps, while writes move the clock on.
std::deque<KeyCommand> KeyCallers::DrawBurst(const ExpiringKey& key) {
  const KeyCommand expire{.kind = kExpire, .ttl = milliseconds(1)};
  std::deque<KeyCommand> burst;
  for (int round = 0; round < 3; ++round) {
    burst.insert(burst.end(), {{.kind = kAdd, .number = 1},
                               expire,
                               DrawCommand(key, false),
                               expire,
                               DrawCommand(key, false)});
  }
  return burst;
}

KeyCallers::Call KeyCallers::DrawCall(Caller& caller, NodeIndex node) {
  Call call{
      .node = node, .on = &caller.keys.back(), .sent = time_.AtSending(), .is_last = finishing_};
  if (finishing_) {
    for (int field = 0; field < (call.on->key.is_hash ? kFields : 1); ++field)
      call.commands.push_back({.kind = kGet, .field = field});
    return call;
  }
  if (random_.Chance(1, 50)) caller.burst = DrawBurst(call.on->key);
  if (!may_write_ || call.on->judge.unknown_writes() >= kEnoughUnknown) caller.burst.clear();
  if (!caller.burst.empty()) {
    call.commands = {caller.burst.front()};
    caller.burst.pop_front();
    return call;
  }
  call.on = &caller.keys[caller.keys.size() - random_.Between(1, kKeysInUse)];
  const bool is_worn = call.on->judge.unknown_writes() >= kEnoughUnknown;
  if (is_worn && random_.Chance(1, 4)) AddKey(caller);
  call.commands.resize(random_.Chance(1, 4) ? random_.Between(2, 3) : 1);
  for (KeyCommand& command : call.commands)
    command = DrawCommand(call.on->key, may_write_ && !is_worn);
  return call;
}

void KeyCallers::CallSoon(size_t caller) {
  const bool hurries = finishing_ || !callers_[caller].burst.empty();
  run_.After(random_.Exponential(hurries ? milliseconds(1) : think_mean_),
             [this, caller] { Send(caller); });
}

void KeyCallers::Send(size_t caller) {
  const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
  if (run_.host->node(node) == nullptr) return CallSoon(caller);
  KeyPort& port =
      ports_.try_emplace(node, run_.host->machine(node), *run_.host->node(node), timeout_)
          .first->second;
  callers_[caller].call = DrawCall(callers_[caller], node);
  const Call& call = *callers_[caller].call;
  const auto done = [this, caller](const auto& answers) { OnAnswers(caller, answers); };
  const ExpiringKey& key = call.on->key;
  if (call.commands.size() == 1 && HasNativeForm(key, call.commands[0]) && random_.Chance(1, 2)) {
    return port.SendNative(key, call.commands[0], done);
  }
  port.SendRedis(caller, key, call.commands, done);
}

void KeyCallers::OnAnswers(size_t caller, const std::vector<KeyAnswer>& answers) {
  const Call call = *std::exchange(callers_[caller].call, std::nullopt);
  for (size_t i = 0; i < answers.size(); ++i) Judge(call, call.commands[i], answers[i]);
  std::deque<JudgedKey>& keys = callers_[caller].keys;
  if (call.is_last && answers.back().fate == Fate::kDone) keys.pop_back();
  if (!keys.empty()) CallSoon(caller);
}

void KeyCallers::Judge(const Call& call, const KeyCommand& command, const KeyAnswer& answer) {
  ++commands_;
  if (answer.fate == Fate::kDone) ++acknowledged_;
  run_.world.Note(static_cast<uint64_t>(answer.number));
  run_.record.Mark((command.writes() ? "expiry.write_" : "expiry.read_") + NameOf(answer.fate));
  const std::string broken = call.on->judge.Judge(command, answer, call.sent, time_.AtAnswer());
  if (broken.empty() && !run_.record.tracing()) return;
  const std::string line = absl::StrCat(
      absl::StrJoin(RedisWords(call.on->key, command), " ").substr(0, 40), " at node ", call.node,
      " -> ", answer.fate == Fate::kDone ? std::to_string(answer.number) : NameOf(answer.fate));
  run_.record.Trace(line);
  if (!broken.empty()) run_.record.Fail(broken + ": " + line);
}

}  // namespace flotilla::simulation
