#include "tests/simulation/scenarios/scenario_clients.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "kv/command.h"
#include "node/node.h"
#include "tests/simulation/history/linearizability.h"
#include "tests/simulation/scenarios/scenario.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kClientDelayMean = microseconds(200);

node::Error NoAnswer() {
  return {.code = absl::StatusCode::kDeadlineExceeded,
          .reason = node::Reason::kDeadlineExceeded,
          .outcome = node::Outcome::kUnknown};
}

node::Error NobodyThere() {
  return {.code = absl::StatusCode::kUnavailable,
          .reason = node::Reason::kNotReady,
          .outcome = node::Outcome::kNotApplied};
}

}  // namespace

ScenarioClient& ScenarioClients::NewClient() { return NewClientOf(scenario_.AllBut({})); }

ScenarioClient& ScenarioClients::NewClientOf(const std::vector<NodeIndex>& nodes) {
  clients_.push_back(std::make_unique<ScenarioClient>(*this, ScenarioClientOptions{.nodes = nodes},
                                                      client_random_.Split()));
  return *clients_.back();
}

std::vector<ScenarioClient*> ScenarioClients::NewWorkers(size_t count, const Work& work) {
  std::vector<ScenarioClient*> workers;
  for (size_t i = 0; i < count; ++i) {
    workers.push_back(&NewClient());
    workers.back()->StartWork(work);
  }
  return workers;
}

void ScenarioClients::StopWorkers() {
  for (const auto& client : clients_) client->StopWork();
  EXPECT_TRUE(scenario_.Await(
      [this] {
        return std::none_of(clients_.begin(), clients_.end(),
                            [](const auto& client) { return client->busy(); });
      },
      seconds(90)))
      << "a client gets no answer";
}

uint64_t ScenarioClients::Succeeded() const {
  uint64_t sum = 0;
  for (const auto& client : clients_) sum += client->succeeded();
  return sum;
}

std::optional<node::ReadReply> ScenarioClients::ReadAt(NodeIndex node, const std::string& key,
                                                       node::ReadLevel level, Duration limit) {
  std::optional<node::ReadReply> answer;
  node::ReadRequest request;
  request.level = level;
  request.read.operation = kv::Get{.key = key};
  Read(node, std::move(request), limit,
       [&answer](const node::ReadReply& reply) { answer = reply; });
  scenario_.RunUntil([&answer] { return answer.has_value(); }, limit + seconds(1));
  if (!answer.has_value() || !answer->error.ok()) return std::nullopt;
  return answer;
}

std::shared_ptr<OneWrite> ScenarioClients::WriteOnce(NodeIndex at, const std::string& key) {
  auto write = std::make_shared<OneWrite>();
  one_writes_.push_back(write);
  const uint32_t process = NewProcess();
  const std::string value = "once " + std::to_string(process);
  write->operation = {.process = process,
                      .key = key,
                      .kind = OpKind::kWrite,
                      .argument = value,
                      .invoked = scenario_.now(),
                      .completed = scenario_.now()};
  node::WriteRequest request;
  request.command =
      MakeBytes(kv::EncodeCommand({.operation = kv::Put{.key = key, .value = value}}));
  Write(at, std::move(request), seconds(60), [this, write](const node::WriteReply& reply) {
    write->answered = true;
    write->reply = reply;
    Operation& operation = write->operation;
    operation.completed = scenario_.now();
    operation.version = reply.result.version;
    const bool unknown = reply.error.outcome == node::Outcome::kUnknown;
    operation.fate = reply.error.ok() ? OpFate::kOk : unknown ? OpFate::kInfo : OpFate::kFail;
    Record(operation);
  });
  return write;
}

OneWrites ScenarioClients::WriteManyOnce(NodeIndex at, int count, const std::string& prefix) {
  OneWrites writes;
  const LogIndex before = scenario_.Raft(at).last_index;
  for (int i = 0; i < count; ++i) {
    writes.push_back(WriteOnce(at, prefix + std::to_string(i)));
    // Each write gets an entry of its own, so the next one waits for this one's round.
    scenario_.Await(
        [&] { return scenario_.Raft(at).last_index > before + static_cast<uint64_t>(i); });
  }
  EXPECT_GE(scenario_.Raft(at).last_index, before + static_cast<uint64_t>(count));
  return writes;
}

void ScenarioClients::Write(NodeIndex at, node::WriteRequest request, Duration timeout,
                            std::function<void(const node::WriteReply&)> done) {
  Send<node::WriteReply>(at, std::move(request), timeout, std::move(done),
                         [](node::Node& node, node::WriteRequest asked, node::WriteDone answer) {
                           node.Write(std::move(asked), std::move(answer));
                         });
}

void ScenarioClients::Read(NodeIndex at, node::ReadRequest request, Duration timeout,
                           std::function<void(const node::ReadReply&)> done) {
  Send<node::ReadReply>(at, std::move(request), timeout, std::move(done),
                        [](node::Node& node, node::ReadRequest asked, node::ReadDone answer) {
                          node.Read(std::move(asked), std::move(answer));
                        });
}

void ScenarioClients::GiveUp() {
  for (const auto& client : clients_) client->GiveUp();
  for (const auto& write : one_writes_) {
    if (!write->answered) Record(write->operation);
  }
}

void ScenarioClients::Judge() const {
  for (const auto& [key, operations] : history_) {
    const Judgement values = CheckLinearizable(operations);
    EXPECT_NE(values.verdict, Verdict::kUnknown)
        << key << ": the judge gave up; seed " << world_.seed();
    EXPECT_NE(values.verdict, Verdict::kInvalid)
        << key << " is not linearizable: " << values.reason << "; seed " << world_.seed();
    const Judgement versions = CheckVersions(operations);
    EXPECT_EQ(versions.verdict, Verdict::kValid) << key << ": " << versions.reason;
  }
}

bool ScenarioClients::RunUntil(const std::function<bool()>& condition, Duration limit) {
  return scenario_.RunUntil(condition, limit);
}

void ScenarioClients::Record(Operation operation) {
  history_[operation.key].push_back(std::move(operation));
}

// A call takes time both ways, and ends once: with the answer or at its deadline.
template <typename Reply, typename Request, typename Serve>
void ScenarioClients::Send(NodeIndex at, Request request, Duration timeout,
                           std::function<void(const Reply&)> done, Serve serve) {
  const auto call = std::make_shared<std::function<void(const Reply&)>>(std::move(done));
  // A node may still answer while the host is destroyed, which is after this object. So the
  // answer uses only the world and the random stream, which outlive the host.
  const auto later = [&events = world_](Duration delay, std::function<void()> task) {
    events.After(delay, EventKind::kWorld, kWorldNode, std::move(task));
  };
  const auto finish = [call](const Reply& reply) {
    if (*call) std::exchange(*call, nullptr)(reply);
  };
  later(timeout, [finish] { finish({.error = NoAnswer()}); });
  const auto delay = [&random = client_random_] { return random.Exponential(kClientDelayMean); };
  later(delay(), [=, this] {
    if (host_.node(at) == nullptr) {
      later(delay(), [finish] { finish({.error = NobodyThere()}); });
      return;
    }
    host_.machine(at).executor().Post([=, this]() mutable {
      request.context.deadline = host_.machine(at).clock().Now() + timeout;
      serve(*host_.node(at), std::move(request), [=](Reply reply) {
        later(delay(), [finish, reply = std::move(reply)] { finish(reply); });
      });
    });
  });
}

}  // namespace flotilla::simulation
