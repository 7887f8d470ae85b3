#include "tests/simulation/cluster/world/direct_callers.h"

#include <chrono>
#include <optional>
#include <utility>

#include "client/wire/wire_codec.h"
#include "flotilla/v1/kv.pb.h"
#include "kv/command.h"
#include "kv/result.h"
#include "tests/simulation/cluster/clients/call_notes.h"

namespace flotilla::simulation {

namespace {

using std::chrono::seconds;

constexpr Duration kDirectCallTimeout = seconds(1);

OpFate FateOf(const node::Error& error) {
  if (error.ok()) return OpFate::kOk;
  return error.outcome == node::Outcome::kNotApplied ? OpFate::kFail : OpFate::kInfo;
}

// Maps the result codes with which a shard refuses a write.
Refusal RefusalOfCode(kv::ResultCode code) {
  switch (code) {
    case kv::ResultCode::kNotANumber:
      return Refusal::kNotANumber;
    case kv::ResultCode::kOverflow:
      return Refusal::kOverflow;
    case kv::ResultCode::kTooLarge:
      return Refusal::kTooLarge;
    default:
      return Refusal::kNone;
  }
}

}  // namespace

void DirectCallers::StartCallers() {
  for (uint32_t left = run_.options.repeating_callers; left > 0; --left) {
    callers_.push_back(std::make_unique<RepeatingCaller>(
        RepeatingCaller::Surroundings{
            .options = run_.options.client.workload,
            .world = run_.world,
            .record = run_.record,
            .history = run_.history,
            .next_process = run_.next_process,
            .ask =
                [this](const v1::PipelineRequest& message, RepeatingCaller::Answered done) {
                  const auto machine =
                      static_cast<NodeIndex>(run_.random.Below(run_.options.machines()));
                  SimServer* const server = run_.host->server(machine);
                  if (server != nullptr) AskOnce(*server, message, std::move(done));
                },
            .shard_of = [this](const std::string& key) { return shards_.ShardOf(key); }},
        run_.random.Split()));
    callers_.back()->Start();
  }
}

void DirectCallers::StopCallers() {
  for (const auto& caller : callers_) caller->Stop();
}

// The library asks leaders, whose state is seldom old, so this read covers the followers.
void DirectCallers::AskAnyReplica() {
  const auto machine = static_cast<NodeIndex>(run_.random.Below(run_.options.machines()));
  const std::string key = run_.random.Pick(run_.options.client.workload.AllKeys());
  node::Node* node = run_.host->node(machine);
  if (node == nullptr) return;
  node::ReadRequest request;
  request.target.shard = shards_.ShardOf(key);
  request.level = node::ReadLevel::kStale;
  request.context.deadline = run_.host->machine(machine).clock().Now() + seconds(1);
  request.read.operation = kv::Get{key};
  auto done = [this, key, invoked = run_.world.now()](const node::ReadReply& reply) {
    if (reply.error.ok()) NoteStaleRead(key, invoked, reply);
  };
  run_.host->machine(machine).executor().Post(
      [node, request, done]() mutable { node->Read(std::move(request), std::move(done)); });
}

void DirectCallers::AskAnyNode() {
  Ask(static_cast<NodeIndex>(run_.random.Below(run_.options.machines())));
}

// The request names no shard, so the node must find the data.
void DirectCallers::Ask(NodeIndex machine) {
  node::Node* node = run_.host->node(machine);
  if (node == nullptr) return;
  if (run_.random.Chance(1, 2)) {
    ReadFrom(machine, *node);
  } else if (run_.random.Chance(1, 2)) {
    WriteTo(machine, *node, NewIncrement());
  } else {
    WriteTo(machine, *node, NewAppend(run_.random.Pick(run_.options.client.workload.lists)));
  }
}

void DirectCallers::ScanAtAnyNode() {
  const auto machine = static_cast<NodeIndex>(run_.random.Below(run_.options.machines()));
  SimServer* const server = run_.host->server(machine);
  if (server == nullptr) return;
  OperationSource source(run_.options.client.workload, run_.history, run_.random.Split(),
                         run_.next_process++);
  const auto scan = std::make_shared<ScanAtNode>(ScanAtNode{source.Scan(), run_.world.now()});
  const client::OutgoingOperation out{
      .operation = &scan->question.operation, .level = scan->question.level, .timeout = seconds(3)};
  v1::PipelineRequest message;
  client::EncodeBatch({&out, 1}, message);
  v1::ScanRequest& request = *message.mutable_operations(0)->mutable_scan();
  *request.mutable_header() = message.header();
  const auto on_page = [this, scan](const std::string& bytes) {
    v1::ScanResponse page;
    page.ParseFromString(bytes);
    if (!NotePage(*scan, page)) scan->call->Cancel();
  };
  scan->call = server->Call("flotilla.v1.KvService/Scan", {}, SimCall::kNoTimeout,
                            {on_page, [](const auto&) {}});
  scan->call->Send(request);
}

// The slow reader leaves little room for the answers to other callers.
void DirectCallers::ReadSlowly() {
  const auto machine = static_cast<NodeIndex>(run_.random.Below(run_.options.machines()));
  SimServer* const server = run_.host->server(machine);
  if (server == nullptr) return;
  server::AnswerBudget& budget = server->core().gateway().budget();
  auto unread = std::make_unique<server::AnswerAccount>(budget);
  unread->Take(budget.free() / 100 * run_.random.Between(90, 100));
  run_.world.After(run_.random.Exponential(std::chrono::milliseconds(300)), EventKind::kWorld,
                   machine, [held = std::move(unread)] {});
}

// The extra requests make the node stop while it holds writes that other nodes forwarded.
void DirectCallers::StopUnderLoad(NodeIndex machine, Duration limit) {
  for (uint64_t left = run_.safety_phase ? run_.random.Below(10) : 0; left > 0; --left) {
    AskAnyNode();
  }
  run_.After(run_.random.Exponential(std::chrono::milliseconds(3)),
             [this, machine, limit] { run_.host->StopInOrder(machine, limit); });
}

// The leader's time to stop runs out just after it has sent the write to its followers. The next
// leader will commit it, and the node that forwarded it cannot know.
void DirectCallers::StopAmidForwardedWrite(Random& random) {
  const std::string& key = random.Pick(run_.options.client.workload.lists);
  const uint64_t distance = random.Between(1, 2);
  if (!run_.faults.Begin("stop a leader amid a forwarded write")) return;
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(shards_.ShardOf(key));
  if (!leader.has_value()) return;
  const auto other = static_cast<NodeIndex>((*leader + distance) % run_.options.nodes);
  if (other == *leader || run_.host->node(other) == nullptr) return;
  Operation write = NewAppend(key);
  run_.sends.WhenSent(*leader, write.argument, [this, machine = *leader] {
    run_.record.Mark("cluster.stopped_amid_write");
    run_.host->StopInOrder(machine, Duration::zero());
  });
  WriteTo(other, *run_.host->node(other), std::move(write));
}

// Some of the requests leave and others are refused while those await their answers.
void DirectCallers::RefuseSendsUnderLoad(Random& random) {
  const std::optional<NodeIndex> machine =
      run_.sends.FillQueues(random, run_.options.refused_sends_mean);
  if (!machine.has_value()) return;
  for (uint64_t left = random.Below(8); left > 0; --left) {
    run_.After(random.Exponential(std::chrono::milliseconds(10)), [this, machine] {
      if (run_.safety_phase) Ask(*machine);
    });
  }
}

// A node that died never answers.
void DirectCallers::GiveUpUnanswered() {
  for (auto& [process, write] : std::exchange(unanswered_, {})) AddSingle(std::move(write));
}

void DirectCallers::NoteStaleRead(const std::string& key, Duration invoked,
                                  const node::ReadReply& reply) {
  run_.record.Mark("cluster.any_replica_read");
  Operation read;
  read.process = run_.next_process++;
  read.key = key;
  read.invoked = invoked;
  read.fate = OpFate::kOk;
  read.stale = true;
  read.lag = reply.lag;
  if (!reply.result.rows.empty() && reply.result.rows.front().has_value()) {
    read.value = reply.result.rows.front()->value;
    read.version = reply.result.rows.front()->version;
    read.created_version = reply.result.rows.front()->created_version;
  }
  AddSingle(std::move(read));
}

void DirectCallers::ReadFrom(NodeIndex machine, node::Node& node) {
  std::vector<std::string> keys = run_.options.client.workload.AllKeys();
  keys = {run_.random.Pick(keys), run_.random.Pick(keys)};
  node::ReadRequest request;
  request.context.deadline = run_.host->machine(machine).clock().Now() + kDirectCallTimeout;
  request.read.operation = kv::BatchGet{.keys = keys};
  const uint32_t process = run_.next_process++;
  auto done = [this, process, keys, invoked = run_.world.now()](const node::ReadReply& reply) {
    if (!Unawait(process, reply.error)) return;
    if (reply.error.ok()) NoteRead(keys, invoked, reply);
  };
  Await(machine, process);
  run_.host->machine(machine).executor().Post(
      [&node, request, done]() mutable { node.Read(std::move(request), std::move(done)); });
}

void DirectCallers::NoteRead(const std::vector<std::string>& keys, Duration invoked,
                             const node::ReadReply& reply) {
  run_.record.Mark("cluster.read_at_any_node");
  for (size_t i = 0; i < keys.size(); ++i) {
    Operation read;
    read.process = run_.next_process++;
    read.key = keys[i];
    read.invoked = invoked;
    read.fate = OpFate::kOk;
    if (const std::optional<kv::Row>& row = reply.result.rows.at(i); row.has_value()) {
      read.value = row->value;
      read.version = row->version;
      read.created_version = row->created_version;
    }
    AddSingle(std::move(read));
  }
}

Operation DirectCallers::NewIncrement() {
  return {.process = run_.next_process++,
          .key = run_.random.Pick(run_.options.client.workload.counters),
          .kind = OpKind::kIncrement,
          .argument = "1"};
}

Operation DirectCallers::NewAppend(const std::string& key) {
  const uint32_t process = run_.next_process++;
  return {.process = process,
          .key = key,
          .kind = OpKind::kAppend,
          .argument = "<" + std::to_string(process) + ".1>"};
}

// The write has no session, and the node may forward it. Only a later read can show that it took
// effect twice.
void DirectCallers::WriteTo(NodeIndex machine, node::Node& node, Operation write) {
  write.invoked = run_.world.now();
  kv::Command command;
  if (write.kind == OpKind::kIncrement) {
    command.operation = kv::Increment{.key = write.key, .delta = 1};
  } else {
    command.operation = kv::Append{.key = write.key, .value = write.argument};
  }
  const std::string id = std::string(kSentOnce) + std::to_string(write.process);
  node::WriteRequest request;
  request.context.deadline = run_.host->machine(machine).clock().Now() + kDirectCallTimeout;
  request.command = MakeBytes(kv::EncodeCommand(command));
  request.context.request_id = MakeBytes(id);
  auto done = [this, id, process = write.process](const node::WriteReply& reply) {
    CheckRefusalIsNoticed(id, reply);
    if (Unawait(process, reply.error)) NoteWritten(process, reply);
  };
  Await(machine, write.process);
  unanswered_[write.process] = std::move(write);
  run_.host->machine(machine).executor().Post(
      [&node, request, done]() mutable { node.Write(std::move(request), std::move(done)); });
}

// A write that never left its node has not happened, so the node must try again or say so.
void DirectCallers::CheckRefusalIsNoticed(const std::string& request_id,
                                          const node::WriteReply& reply) {
  const std::optional<MonoTime> refused = run_.sends.LastRefusalOf(request_id);
  if (!refused.has_value()) return;
  run_.record.Mark("check.refused_write");
  const bool of_last_try =
      !reply.milestones.forwarded_to.is_none() && reply.milestones.begun <= *refused;
  if (of_last_try && reply.error.reason == node::Reason::kDeadlineExceeded &&
      reply.error.outcome == node::Outcome::kUnknown) {
    run_.record.Fail("a node awaits the answer to a write that its transport has refused");
  }
}

void DirectCallers::NoteWritten(uint32_t process, const node::WriteReply& reply) {
  auto found = unanswered_.extract(process);
  if (found.empty()) return;  // given up
  Operation& write = found.mapped();
  write.fate = FateOf(reply.error);
  if (write.fate == OpFate::kOk) {
    run_.record.Mark("cluster.written_without_session");
    write.version = reply.result.version;
    if (write.kind == OpKind::kIncrement) write.value = reply.result.value;
  }
  AddSingle(std::move(write), RefusalOfCode(reply.result.code));
}

void DirectCallers::AddSingle(Operation operation, Refusal refusal) {
  operation.completed = run_.world.now();
  run_.history.Add({.process = operation.process,
                    .invoked = operation.invoked,
                    .completed = operation.completed,
                    .fate = operation.fate,
                    .operations = {operation},
                    .refusal = refusal});
}

// Simulated timers run late, and an answer may wait for several. A clock that changes its pace also
// shifts the timers that are already set.
Duration DirectCallers::Lateness() const {
  constexpr int kTimers = 25;
  constexpr Duration kMoment = std::chrono::milliseconds(1);
  const SimExecutor::Options& executor = run_.options.machine.executor;
  const int64_t error =
      run_.options.nemesis.clock > Duration::zero() ? run_.options.nemesis.clock_error_ppm : 0;
  // At worst a timer is set at the slowest pace and read at the fastest.
  const Duration other_pace = kDirectCallTimeout * (2 * error) / (1'000'000 - error);
  return kMoment + other_pace + kTimers * (executor.timer_delay_mean + executor.post_delay_mean);
}

// The node must answer by the deadline unless its process ends.
void DirectCallers::Await(NodeIndex machine, uint32_t process) {
  awaited_.insert(process);
  SimMachine& asked = run_.host->machine(machine);
  asked.executor().Post([this, &asked, process] {
    LookForAnswer(asked, process, asked.clock().Now() + kDirectCallTimeout + Lateness());
  });
}

void DirectCallers::LookForAnswer(SimMachine& asked, uint32_t process, MonoTime due) {
  asked.executor().PostAt(due, [this, &asked, process, due] {
    if (!awaited_.contains(process)) return;
    // The clock of the node may have slowed down since the timer was set.
    if (asked.clock().Now() < due) return LookForAnswer(asked, process, due);
    // A process that was stalled until now first runs its overdue tasks.
    if (run_.world.now() < asked.executor().stalled_until() + Lateness()) {
      return LookForAnswer(asked, process, asked.clock().Now() + Lateness());
    }
    run_.record.Fail("process " + std::to_string(process) +
                     ", who names no shard, has no answer of node " +
                     ToString(NodeOf(asked.node())) + " by his deadline");
  });
}

bool DirectCallers::Unawait(uint32_t process, const node::Error& error) {
  if (awaited_.erase(process) == 0) {
    run_.record.Fail("a request is answered twice");
    return false;
  }
  const bool of_shards = error.reason == node::Reason::kNotLeader ||
                         error.reason == node::Reason::kNoLeader ||
                         error.reason == node::Reason::kWrongShard;
  if (of_shards) {
    run_.record.Fail("a caller who names no shard is told " + std::string(ToString(error.reason)));
  }
  return !of_shards;
}

bool DirectCallers::NotePage(ScanAtNode& scan, const v1::ScanResponse& page) {
  run_.record.Mark("caller.page_merged_by_node");
  ScanPage told;
  for (const v1::KeyValue& row : page.rows()) {
    told.entries.push_back({row.key(), row.value(), row.version(), row.created_version()});
  }
  told.count = page.count();
  told.next_page_token = page.next_page_token();
  told.lag = std::chrono::milliseconds(page.state().lag_ms());
  const client::Result answer = std::move(told);
  CallNotes notes = NotesOf(scan.question, &answer, run_.options.client.workload);
  if (!notes.defect.empty()) run_.record.Fail("merged by a node: " + notes.defect);
  for (HistoryCall& call : notes.calls) {
    call.process = run_.next_process++;
    call.Stamp(OpFate::kOk, scan.invoked, run_.world.now());
    run_.history.Add(std::move(call));
  }
  if (!notes.next_page.has_value() || !run_.safety_phase) return false;
  scan.invoked = run_.world.now();
  scan.question.operation = *std::move(notes.next_page);
  return true;
}

}  // namespace flotilla::simulation
