#include "tests/simulation/expiry/key_port.h"

#include <utility>
#include <variant>

#include "server/gateway/range_deletion.h"
#include "tests/simulation/expiry/resp_text.h"

namespace flotilla::simulation {

KeyPort::KeyPort(SimMachine& machine, node::Node& node, const kv::Limits& limits, Duration timeout)
    : node_(node),
      gateway_(node, machine.executor(), machine.clock(), logger_, metrics_, {}),
      service_(node, std::make_shared<server::ShardCaller>(node, gateway_),
               {.address = "node:6173",
                .limits = limits,
                .timeout = timeout,
                .seed = machine.ProcessRandom().Next(),
                .sequences = &machine.sequences()}) {}

void KeyPort::Send(KeyCall& call, Done done) {
  if (call.form != KeyCall::Form::kNative) return SendRedis(call, std::move(done));
  gateway_.executor().Post([this, &call, done = std::move(done)] {
    if (call.parts[0].step.writes) return Write(call, done);
    Read(call.parts[0].step, done);
  });
}

void KeyPort::SendRedis(KeyCall& call, Done done) {
  Connection& connection = connections_[call.connection];
  std::vector<KeyWords> commands = call.commands;
  if (connection.protocol == nullptr) {
    connection.protocol =
        std::make_unique<server::redis::RedisConnection>(service_, "caller", [this, &connection] {
          gateway_.executor().Post([this, &connection] { TakeReplies(connection); });
        });
    connection.shared.reset(connection.protocol.get(), [](const void*) {});
    connection.awaits_hello = call.resp3;
    if (call.resp3) commands.insert(commands.begin(), {"HELLO", "3"});
  }
  connection.call = &call;
  connection.done = std::move(done);
  Transmit(connection, commands);
}

void KeyPort::Transmit(Connection& connection, const std::vector<KeyWords>& commands) {
  std::string bytes;
  for (const KeyWords& words : commands) {
    bytes += RespLine('*', std::ssize(words));
    for (const std::string& word : words) bytes += RespBulk(word);
  }
  gateway_.executor().Post([this, &connection, bytes] {
    connection.protocol->Receive(bytes);
    TakeReplies(connection);
  });
}

void KeyPort::TakeReplies(Connection& connection) {
  while (!connection.protocol->output().empty()) {
    connection.received += connection.protocol->output();
    connection.protocol->OnSent(connection.protocol->output().size());
  }
  if (connection.call == nullptr) return;
  KeyCall& call = *connection.call;
  const size_t had = call.replies.size();
  while (const size_t size = RespSize(connection.received)) {
    if (!std::exchange(connection.awaits_hello, false))
      call.replies.push_back(connection.received.substr(0, size));
    connection.received.erase(0, size);
  }
  if (call.replies.size() == had || call.replies.size() < call.commands.size()) return;
  if (call.cursor_at.has_value() && call.replies.back().starts_with("*2\r\n")) {
    KeyWords next = call.commands.back();
    next[*call.cursor_at] = RespText(RespItems(call.replies.back())[0]);
    if (next[*call.cursor_at] != "0") return Transmit(connection, {next});
  }
  connection.call = nullptr;
  std::exchange(connection.done, nullptr)();
}

void KeyPort::Write(KeyCall& call, Done done) {
  KeyStep& step = call.parts[0].step;
  const sharding::Slot slot = sharding::SlotOf(call.parts[0].group->keys[0]);
  auto on_reply = [&step, slot, done = std::move(done)](const node::WriteReply& reply) {
    step.write_result = reply.result;
    if (!reply.error.ok()) {
      if (reply.error.outcome == node::Outcome::kNotApplied) step.fate = KeyFate::kRefused;
    } else {
      // A range delete may have reached a shard that has lost the slot.
      const bool has_missed = reply.result.arc.has_value() && !reply.result.arc->Contains(slot);
      step.fate = has_missed && reply.result.deleted == 0 ? KeyFate::kRefused : KeyFate::kDone;
    }
    done();
  };
  node::Target target;
  if (const auto* range = std::get_if<kv::DeleteRange>(&*step.write)) {
    // The model knows the size of a page only if one shard gets all of it, or has only one key.
    const bool may_fan_out = call.parts[0].group->keys.size() == 1 ||
                             sharding::SlotOfRange(range->from, range->to).has_value();
    if (may_fan_out && call.in_session) {
      return server::DeleteRangePage(
          node_,
          {.context = {.deadline = Deadline()},
           .command = MakeBytes(kv::EncodeCommand({.operation = *range}))},
          on_reply);
    }
    service_.shards->ranges().Refresh(gateway_.clock().Now());
    target.shard = service_.shards->ranges().Find(slot).shard;
  } else if (call.in_session) {
    return service_.shards->Write({service_.policy, *auth_, nullptr}, slot, *step.write, on_reply);
  }
  node_.Write({.context = {.deadline = Deadline()},
               .target = target,
               .command = MakeBytes(kv::EncodeCommand({.operation = *step.write}))},
              on_reply);
}

void KeyPort::Read(KeyStep& step, Done done) {
  node_.Read({.context = {.deadline = Deadline()}, .read = {.operation = *step.read}},
             [&step, done = std::move(done)](const node::ReadReply& reply) {
               const bool is_done = reply.error.ok() && !reply.result.wrong_shard;
               step.fate = is_done ? KeyFate::kDone : KeyFate::kRefused;
               step.read_result = reply.result;
               done();
             });
}

}  // namespace flotilla::simulation
