#include "tests/simulation/recording/recorded_run.h"

#include <algorithm>

namespace flotilla::simulation {

namespace {

const std::vector<std::string> kAccounts = {"a", "b", "c", "d", "e", "f"};
constexpr int64_t kMoney = 100;

}  // namespace

void RecordedRun::Add(const std::string& workload, size_t calls, size_t processes) {
  workload_ = workload;
  tag_ = workload + std::to_string(++last_process_);
  calls_left_ = calls;
  rows_.clear();
  now_ = {};
  if (workload == "bank") {
    Json accounts = Json::array();
    for (const std::string& account : kAccounts) {
      const std::string key = "{" + tag_ + "}/" + account;
      accounts.push_back(Json::array({"write", key, std::to_string(kMoney)}));
      Write(key, std::to_string(kMoney));
    }
    Call batch{.process = ++last_process_, .f = "batch", .key = tag_, .argument = accounts};
    Note(batch, {{"type", "invoke"}, {"value", accounts}});
    now_ += Soon();
    Note(batch, {{"type", "ok"}, {"value", accounts}});
  }
  for (; processes > 0; --processes) {
    At(now_ + Soon(), [this, process = ++last_process_] { Begin(process); });
  }
  while (!agenda_.empty()) {
    now_ = agenda_.begin()->first;
    const std::function<void()> next = std::move(agenda_.begin()->second);
    agenda_.erase(agenda_.begin());
    next();
  }
}

void RecordedRun::Begin(uint64_t process) {
  if (calls_left_ == 0) return;
  --calls_left_;
  const auto call = std::make_shared<Call>(Draw());
  call->process = process;
  Note(*call, {{"type", "invoke"}, {"value", call->argument}});
  const bool lost = random_.Below(100) < options_.lost_percent;
  const bool happens = !lost || random_.Chance(1, 2);
  const Duration delay = lost && random_.Chance(1, 2) ? 20 * Soon() : Soon();
  if (happens) At(now_ + delay, [this, call, lost] { Step(call, lost); });
  if (!lost) return;
  At(now_ + 4 * Soon(), [this, process, asked = *call] {
    Call unknown = asked;
    unknown.answer = {{"type", "info"}, {"error", "DEADLINE_EXCEEDED"}};
    unknown.process = process;
    Note(unknown, unknown.answer);
    Begin(++last_process_);
  });
}

void RecordedRun::Step(const std::shared_ptr<Call>& call, bool lost) {
  --call->steps_left;
  Execute(*call);
  if (call->steps_left > 0) {
    At(now_ + Soon(), [this, call, lost] { Step(call, lost); });
  } else if (!lost) {
    At(now_ + Soon(), [this, call] { End(*call); });
  }
}

void RecordedRun::End(const Call& call) {
  Note(call, call.answer);
  At(now_ + Soon(), [this, process = call.process] { Begin(process); });
}

void RecordedRun::Note(const Call& call, const Json& members) {
  Json event = {
      {"process", call.process}, {"workload", workload_}, {"f", call.f}, {"key", call.key}};
  event.update(members);
  events_.emplace_back(now_, std::move(event));
}

std::string RecordedRun::text() const {
  std::vector<std::pair<Duration, const Json*>> in_order;
  in_order.reserve(events_.size());
  for (const auto& [time, event] : events_) in_order.emplace_back(time, &event);
  std::stable_sort(in_order.begin(), in_order.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  std::string text = "{\"format\":\"flotilla-history/1\"}\n";
  for (size_t index = 0; index < in_order.size(); ++index) {
    Json line = {{"index", index}, {"time", in_order[index].first.count()}};
    line.update(*in_order[index].second);
    text += line.dump() + '\n';
  }
  return text;
}

RecordedRun::Call RecordedRun::Draw() {
  const uint64_t draw = random_.Below(10);
  if (workload_ == "register") {
    if (draw < 4) return {.f = "read", .key = tag_};
    if (draw < 7) return {.f = "write", .key = tag_, .argument = NewValue()};
    if (draw < 8) return {.f = "delete", .key = tag_};
    return {.f = "cas", .key = tag_, .argument = Json::array({ValueOf(tag_), NewValue()})};
  }
  if (workload_ == "counter") {
    if (draw < 4) return {.f = "read", .key = tag_};
    return {.f = "increment", .key = tag_, .argument = random_.Between(1, 3)};
  }
  if (workload_ == "append") {
    if (draw < 5) return {.f = "read-list", .key = tag_};
    return {.f = "append", .key = tag_, .argument = NewValue()};
  }
  if (workload_ == "set") {
    if (draw < 1) return {.f = "read-all", .key = tag_, .answer = Json::array(), .steps_left = 2};
    const std::string element = draw < 9 ? NewValue() : std::to_string(random_.Between(1, 1000));
    const std::string key = "{" + tag_ + "}/" + element;
    if (draw < 9) return {.f = "add", .key = key, .argument = element};
    return {.f = "delete", .key = key};
  }
  if (workload_ == "bank") {
    if (draw < 4) return {.f = "read-accounts", .key = tag_, .argument = kAccounts};
    std::vector<std::string> accounts = kAccounts;
    random_.Shuffle(accounts);
    const Json transfer = Json::array({accounts[0], accounts[1], random_.Between(1, 5)});
    return {.f = "transfer", .key = tag_, .argument = transfer, .steps_left = 2};
  }
  const std::vector<std::string> keys = {"{" + tag_ + "}a", "{" + tag_ + "}b", "{" + tag_ + "}c"};
  if (draw < 5) return {.f = "read-many", .key = tag_, .argument = keys};
  const std::string value = NewValue();
  const Json writes = Json::array({Json::array({"write", keys[random_.Below(2)], value}),
                                   Json::array({"write", keys[2], value})});
  return {.f = "batch", .key = tag_, .argument = writes};
}

void RecordedRun::Execute(Call& call) {
  if (call.f == "transfer") return Transfer(call);
  if (call.f == "read-all") return ScanHalf(call);
  if (call.f == "cas") return Swap(call);
  Json value = call.argument;
  Json versions = Json::array();
  if (call.f == "read") {
    value = ValueOf(call.key);
  } else if (call.f == "read-list") {
    value =
        rows_.contains(call.key) ? Json::parse("[" + rows_[call.key].value + "]") : Json::array();
  } else if (call.f == "read-many" || call.f == "read-accounts") {
    value = Json::object();
    const bool of_money = call.f == "read-accounts";
    for (const std::string name : call.argument) {
      const Json text = ValueOf(of_money ? "{" + tag_ + "}/" + name : name);
      value[name] = of_money ? Json(std::stoll(text.get<std::string>())) : text;
      if (of_money) versions.push_back(rows_.at("{" + tag_ + "}/" + name).version);
    }
  } else if (call.f == "write" || call.f == "add") {
    Write(call.key, call.argument);
  } else if (call.f == "delete") {
    call.answer = {{"type", "ok"}, {"value", nullptr}};
    if (rows_.erase(call.key) > 0) call.answer["version"] = ++revision_;
    return;
  } else if (call.f == "increment") {
    const Json before = ValueOf(call.key);
    value = call.argument.get<int64_t>() +
            (before.is_null() ? 0 : std::stoll(before.get<std::string>()));
    Write(call.key, value.dump());
  } else if (call.f == "append") {
    const std::string before = rows_.contains(call.key) ? rows_[call.key].value + "," : "";
    Write(call.key, before + call.argument.dump());
  } else if (call.f == "batch") {
    for (const Json& write : call.argument) Write(write[1], write[2]);
  }
  call.answer = {{"type", "ok"}, {"value", value}};
  // Batches and their reads do without, as those of other stores' clients.
  if (!versions.empty()) call.answer["versions"] = versions;
  const auto row = rows_.find(call.key);
  if (row != rows_.end()) call.answer["version"] = row->second.version;
}

// As chaos/clients/plain.py does it: looks, and writes if nothing has changed since.
void RecordedRun::Transfer(Call& call) {
  const std::string from = "{" + tag_ + "}/" + call.argument[0].get<std::string>();
  const std::string to = "{" + tag_ + "}/" + call.argument[1].get<std::string>();
  if (call.steps_left > 0) {
    call.seen = {rows_.at(from), rows_.at(to)};
    return;
  }
  const int64_t amount = call.argument[2];
  const int64_t money = std::stoll(call.seen[0].value);
  const bool same = call.seen[0].version == rows_.at(from).version &&
                    call.seen[1].version == rows_.at(to).version;
  if (money < amount || !same) {
    call.answer = {{"type", "fail"}, {"error", money < amount ? "INSUFFICIENT" : "MISMATCH"}};
    return;
  }
  Write(from, std::to_string(money - amount));
  Write(to, std::to_string(std::stoll(call.seen[1].value) + amount));
  call.answer = {{"type", "ok"},
                 {"value", call.argument},
                 {"versions", Json::array({rows_.at(from).version, rows_.at(to).version})}};
}

// A page with the lower keys, and one with the others, later.
void RecordedRun::ScanHalf(Call& call) {
  const std::string prefix = "{" + tag_ + "}/";
  const std::string middle = prefix + "5";
  const bool first = call.steps_left > 0;
  Json elements = first ? Json::array() : call.answer;
  for (const auto& [key, row] : rows_) {
    if ((key < middle) == first) elements.push_back(key.substr(prefix.size()));
  }
  call.answer = first ? elements : Json{{"type", "ok"}, {"value", elements}};
}

void RecordedRun::Swap(Call& call) {
  const bool holds = ValueOf(call.key) == call.argument[0];
  if (holds) Write(call.key, call.argument[1]);
  call.answer = holds ? Json{{"type", "ok"}, {"value", call.argument}}
                      : Json{{"type", "fail"}, {"error", "MISMATCH"}};
  const auto row = rows_.find(call.key);
  if (row != rows_.end()) call.answer["version"] = row->second.version;
}

void RecordedRun::Write(const std::string& key, std::string value) {
  rows_[key] = {.value = std::move(value), .version = ++revision_};
}

RecordedRun::Json RecordedRun::ValueOf(const std::string& key) const {
  const auto row = rows_.find(key);
  return row == rows_.end() ? Json() : Json(row->second.value);
}

}  // namespace flotilla::simulation
