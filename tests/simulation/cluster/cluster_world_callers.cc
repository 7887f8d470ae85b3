// Programs that speak to a node without the library: they ask any of them, and repeat nothing.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/wire/wire_codec.h"
#include "flotilla/v1/kv.pb.h"
#include "kv/command.h"
#include "kv/result.h"
#include "tests/simulation/cluster/clients/call_notes.h"
#include "tests/simulation/cluster/cluster_world.h"

namespace flotilla::simulation {

namespace {

using std::chrono::seconds;

constexpr Duration kPatience = seconds(1);

OpFate FateOf(const node::Error& error) {
  if (error.ok()) return OpFate::kOk;
  return error.outcome == node::Outcome::kNotApplied ? OpFate::kFail : OpFate::kInfo;
}

// An answer that says why nothing was done.
Refusal RefusalOf(kv::ResultCode code) {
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

// The library goes to leaders, whose state is seldom old.
void ClusterWorld::AskAnyReplica() {
  const auto machine = static_cast<NodeIndex>(random_.Below(options_.machines()));
  const std::string key = random_.Pick(options_.client.workload.AllKeys());
  node::Node* node = host_->node(machine);
  if (node == nullptr) return;
  node::ReadRequest request;
  request.target.shard = ShardOf(key);
  request.level = node::ReadLevel::kStale;
  request.context.deadline = host_->machine(machine).clock().Now() + seconds(1);
  request.read.operation = kv::Get{key};
  auto done = [this, key, invoked = world_.now()](const node::ReadReply& reply) {
    if (reply.error.ok()) NoteStaleRead(key, invoked, reply);
  };
  host_->machine(machine).executor().Post(
      [node, request, done]() mutable { node->Read(std::move(request), std::move(done)); });
}

void ClusterWorld::NoteStaleRead(const std::string& key, Duration invoked,
                                 const node::ReadReply& reply) {
  record_.Mark("cluster.any_replica_read");
  Operation read;
  read.process = next_process_++;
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

// Whoever is asked finds the data for callers who name no shard.
void ClusterWorld::AskAnyNode() {
  const auto machine = static_cast<NodeIndex>(random_.Below(options_.machines()));
  node::Node* node = host_->node(machine);
  if (node == nullptr) return;
  if (random_.Chance(1, 2)) {
    WriteTo(machine, *node);
  } else {
    ReadFrom(machine, *node);
  }
}

void ClusterWorld::ReadFrom(NodeIndex machine, node::Node& node) {
  std::vector<std::string> keys = options_.client.workload.AllKeys();
  keys = {random_.Pick(keys), random_.Pick(keys)};
  node::ReadRequest request;
  request.context.deadline = host_->machine(machine).clock().Now() + kPatience;
  request.read.operation = kv::BatchGet{.keys = keys};
  const uint32_t process = next_process_++;
  auto done = [this, process, keys, invoked = world_.now()](const node::ReadReply& reply) {
    if (!Unawait(process, reply.error)) return;
    if (reply.error.ok()) NoteRead(keys, invoked, reply);
  };
  Await(machine, process);
  host_->machine(machine).executor().Post(
      [&node, request, done]() mutable { node.Read(std::move(request), std::move(done)); });
}

void ClusterWorld::NoteRead(const std::vector<std::string>& keys, Duration invoked,
                            const node::ReadReply& reply) {
  record_.Mark("cluster.read_at_any_node");
  for (size_t i = 0; i < keys.size(); ++i) {
    Operation read;
    read.process = next_process_++;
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

// Timers run late in this world, and an answer may wait for several. When a clock changes its pace,
// those that were set before are early or late by that as well.
Duration ClusterWorld::Lateness() const {
  constexpr int kTimers = 25;
  constexpr Duration kMoment = std::chrono::milliseconds(1);
  const SimExecutor::Options& executor = options_.machine.executor;
  const int64_t error =
      options_.nemesis.clock > Duration::zero() ? options_.nemesis.clock_error_ppm : 0;
  // Set by the slowest clock, and read on the fastest.
  const Duration other_pace = kPatience * (2 * error) / (1'000'000 - error);
  return kMoment + other_pace + kTimers * (executor.timer_delay_mean + executor.post_delay_mean);
}

// An answer is there by the deadline, or the node is not there any more.
void ClusterWorld::Await(NodeIndex machine, uint32_t process) {
  awaited_.insert(process);
  SimMachine& asked = host_->machine(machine);
  asked.executor().Post([this, &asked, process] {
    LookForAnswer(asked, process, asked.clock().Now() + kPatience + Lateness());
  });
}

void ClusterWorld::LookForAnswer(SimMachine& asked, uint32_t process, MonoTime due) {
  asked.executor().PostAt(due, [this, &asked, process, due] {
    if (!awaited_.contains(process)) return;
    // Its clock may go slower since.
    if (asked.clock().Now() < due) return LookForAnswer(asked, process, due);
    // A process that stood still until now does first what was due before.
    if (world_.now() < asked.executor().stalled_until() + Lateness()) {
      return LookForAnswer(asked, process, asked.clock().Now() + Lateness());
    }
    record_.Fail("process " + std::to_string(process) +
                 ", who names no shard, has no answer of node " + ToString(NodeOf(asked.node())) +
                 " by his deadline");
  });
}

bool ClusterWorld::Unawait(uint32_t process, const node::Error& error) {
  if (awaited_.erase(process) == 0) {
    record_.Fail("a request is answered twice");
    return false;
  }
  const bool of_shards = error.reason == node::Reason::kNotLeader ||
                         error.reason == node::Reason::kNoLeader ||
                         error.reason == node::Reason::kWrongShard;
  if (of_shards) {
    record_.Fail("a caller who names no shard is told " + std::string(ToString(error.reason)));
  }
  return !of_shards;
}

// A write without a session: whoever is asked may pass it on, and nothing would notice if it took
// effect twice, except who reads what it wrote.
void ClusterWorld::WriteTo(NodeIndex machine, node::Node& node) {
  const WorkloadOptions& workload = options_.client.workload;
  Operation write;
  write.process = next_process_++;
  write.invoked = world_.now();
  kv::Command command;
  if (random_.Chance(1, 2)) {
    write.kind = OpKind::kIncrement;
    write.key = random_.Pick(workload.counters);
    write.argument = std::to_string(1);
    command.operation = kv::Increment{.key = write.key, .delta = 1};
  } else {
    write.kind = OpKind::kAppend;
    write.key = random_.Pick(workload.lists);
    write.argument = "<" + std::to_string(write.process) + ".1>";
    command.operation = kv::Append{.key = write.key, .value = write.argument};
  }
  node::WriteRequest request;
  request.context.deadline = host_->machine(machine).clock().Now() + kPatience;
  request.command = MakeBytes(kv::EncodeCommand(command));
  auto done = [this, process = write.process](const node::WriteReply& reply) {
    if (Unawait(process, reply.error)) NoteWritten(process, reply);
  };
  Await(machine, write.process);
  unanswered_[write.process] = std::move(write);
  host_->machine(machine).executor().Post(
      [&node, request, done]() mutable { node.Write(std::move(request), std::move(done)); });
}

void ClusterWorld::NoteWritten(uint32_t process, const node::WriteReply& reply) {
  auto found = unanswered_.extract(process);
  if (found.empty()) return;  // given up
  Operation& write = found.mapped();
  write.fate = FateOf(reply.error);
  if (write.fate == OpFate::kOk) {
    record_.Mark("cluster.written_without_session");
    write.version = reply.result.version;
    if (write.kind == OpKind::kIncrement) write.value = reply.result.value;
  }
  AddSingle(std::move(write), RefusalOf(reply.result.code));
}

// Of a node that died nobody hears.
void ClusterWorld::GiveUpUnanswered() {
  for (auto& [process, write] : std::exchange(unanswered_, {})) AddSingle(std::move(write));
}

void ClusterWorld::ScanAtAnyNode() {
  const auto machine = static_cast<NodeIndex>(random_.Below(options_.machines()));
  SimFrontDoor* const door = host_->front_door(machine);
  if (door == nullptr) return;
  OperationSource source(options_.client.workload, history_, random_.Split(), next_process_++);
  AskForPage(door->StartScan(), std::make_shared<ScanAtNode>(
                                    ScanAtNode{.machine = machine, .question = source.Scan()}));
}

// The others find little room for their answers meanwhile.
void ClusterWorld::ReadSlowly() {
  const auto machine = static_cast<NodeIndex>(random_.Below(options_.machines()));
  SimFrontDoor* const door = host_->front_door(machine);
  if (door == nullptr) return;
  door->Occupy(options_.gateway.max_unsent_bytes / 100 * random_.Between(90, 100));
  After(random_.Exponential(std::chrono::milliseconds(300)), [this, machine] {
    if (SimFrontDoor* const later = host_->front_door(machine)) later->Occupy(0);
  });
}

// While there are writes that others have passed on to it.
void ClusterWorld::StopUnderLoad(NodeIndex machine, Duration limit) {
  for (uint64_t left = safety_phase_ ? random_.Below(10) : 0; left > 0; --left) AskAnyNode();
  After(random_.Exponential(std::chrono::milliseconds(3)),
        [this, machine, limit] { host_->StopInOrder(machine, limit); });
}

void ClusterWorld::AskForPage(const std::shared_ptr<StreamedScan>& stream,
                              const std::shared_ptr<ScanAtNode>& scan) {
  SimMachine& machine = host_->machine(scan->machine);
  const client::OutgoingOperation out{
      .operation = &scan->question.operation, .level = scan->question.level, .timeout = seconds(1)};
  v1::PipelineRequest message;
  client::EncodeBatch({&out, 1}, message);
  v1::ScanRequest& request = *message.mutable_operations(0)->mutable_scan();
  *request.mutable_header() = message.header();
  // The stream keeps this until it has answered, which it never does when its node dies; and then
  // nothing else may keep the stream.
  auto done = [this, scan, &machine, invoked = world_.now(),
               stream = std::weak_ptr(stream)](const v1::ScanResponse* page) {
    if (page == nullptr || !NotePage(*scan, invoked, *page)) return;
    machine.executor().Post([this, scan, stream = stream.lock()] { AskForPage(stream, scan); });
  };
  stream->AskForPage(request, machine.clock().Now(), std::move(done));
}

bool ClusterWorld::NotePage(ScanAtNode& scan, Duration invoked, const v1::ScanResponse& page) {
  record_.Mark("caller.page_merged_by_node");
  ScanPage told;
  for (const v1::KeyValue& row : page.rows()) {
    told.entries.push_back({row.key(), row.value(), row.version(), row.created_version()});
  }
  told.count = page.count();
  told.next_page_token = page.next_page_token();
  told.lag = std::chrono::milliseconds(page.state().lag_ms());
  const client::Result answer = std::move(told);
  CallNotes notes = NotesOf(scan.question, &answer, options_.client.workload);
  if (!notes.defect.empty()) record_.Fail("merged by a node: " + notes.defect);
  for (HistoryCall& call : notes.calls) {
    call.process = next_process_++;
    call.Stamp(OpFate::kOk, invoked, world_.now());
    history_.Add(std::move(call));
  }
  if (!notes.next_page.has_value() || !safety_phase_) return false;
  scan.question.operation = *std::move(notes.next_page);
  return true;
}

void ClusterWorld::StartCallers() {
  for (uint32_t left = options_.repeating_callers; left > 0; --left) {
    callers_.push_back(std::make_unique<RepeatingCaller>(
        RepeatingCaller::Surroundings{
            .options = options_.client.workload,
            .world = world_,
            .record = record_,
            .history = history_,
            .next_process = next_process_,
            .ask =
                [this](const v1::PipelineRequest& message, RepeatingCaller::Answered done) {
                  const auto machine = static_cast<NodeIndex>(random_.Below(options_.machines()));
                  SimFrontDoor* const door = host_->front_door(machine);
                  if (door == nullptr) return;
                  host_->machine(machine).executor().Post(
                      [door, message, done = std::move(done)]() mutable {
                        door->Answer(message, std::move(done));
                      });
                },
            .shard_of = [this](const std::string& key) { return ShardOf(key); }},
        random_.Split()));
    callers_.back()->Start();
  }
}

void ClusterWorld::AddSingle(Operation operation, Refusal refusal) {
  operation.completed = world_.now();
  history_.Add({.process = operation.process,
                .invoked = operation.invoked,
                .completed = operation.completed,
                .fate = operation.fate,
                .operations = {operation},
                .refusal = refusal});
}

}  // namespace flotilla::simulation
