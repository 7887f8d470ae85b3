// Fuzzes what clients and nodes say to each other, in RESP and in protobuf. Accepted requests run
// on a real state machine, where a crash would take down every replica.
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "health/status_codec.h"
#include "kv/redis/arguments.h"
#include "kv/redis/glob.h"
#include "node/api/errors.h"
#include "server/core/codec/cluster_codec.h"
#include "server/core/codec/plan_codec.h"
#include "server/core/codec/request_codec.h"
#include "server/core/redis/connection.h"
#include "server/core/redis/node_commands.h"
#include "server/core/redis/request_parser.h"
#include "tests/fuzz/driver.h"
#include "tests/kv/shard_fixture.h"
#include "tests/server/fake_node.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

namespace flotilla::fuzz {
namespace {

namespace protobuf = google::protobuf;
namespace redis = server::redis;

// Returns the commands and errors in `input`, which arrives in pieces of `piece_bytes`.
std::string ParseResp(std::string_view input, size_t piece_bytes) {
  redis::RequestParser parser(/*command_bytes_max=*/512);
  std::string found;
  for (size_t at = 0; at < input.size(); at += piece_bytes) {
    parser.Add(input.substr(at, piece_bytes));
    while (const std::optional<redis::Parsed> parsed = parser.Next()) {
      if (parsed->is_fatal) return found + "fatal";
      found += absl::StrJoin(parsed->words, "|") + parsed->error + "\n";
    }
  }
  return found;
}

TEST(Fuzz, RespRequest) {
  using kv::redis::Bulk;
  const std::string set = kv::redis::ArrayHead(3) + Bulk("set") + Bulk("k") + Bulk("a\r\nb");
  Fuzz({set + set, "set \"a\\x41\\n\" 'b\\'c'\r\nping\n"}, [](std::string_view input) {
    const std::string whole = ParseResp(input, input.size());
    EXPECT_EQ(ParseResp(input, 1 + input.size() % 7), whole);
    return whole.ends_with('\n');
  });
}

TEST(Fuzz, RedisGlob) {
  Fuzz({"h?l*o hello", "[a-c][^x]\\* by*", "*a*a*a*b aaaaaaaab"}, [](std::string_view input) {
    const size_t space = input.find(' ');
    if (space > kv::redis::kPatternBytesMax) return false;
    const std::string_view text = input.substr(space + 1);
    std::string literal;
    for (const char c : text) literal += {'\\', c};
    EXPECT_TRUE(kv::redis::Glob(literal).Matches(text));
    return kv::redis::Glob(input.substr(0, space)).Matches(text);
  });
}

// A node of one shard, without Raft.
struct OneShardNode : server::FakeNode {
  OneShardNode() {
    shards.push_back({shard.applied().descriptor, {.leader = NodeId(1)}});
    on_write = [this](const node::WriteRequest& request, node::WriteDone done) {
      done(node::ToReply(shard.Apply({kv::DecodeCommand(*request.command).value()}).front()));
    };
    on_read = [this](const node::ReadRequest& request, node::ReadDone done) {
      const absl::StatusOr<kv::ReadResult> result = shard.TryRead(request.read);
      if (result.ok()) return done({.result = *result});
      // Any other error would count as a damaged replica.
      EXPECT_TRUE(absl::IsInvalidArgument(result.status())) << result.status();
      done({.error = node::InvalidRequest(result.status())});
    };
  }

  kv::TestShard shard;
};

// Sends `input` on a new connection to a new node, and returns the replies.
std::string Converse(std::string_view input, server::RequestMetrics& metrics) {
  simulation::SimWorld world(1);
  simulation::SimClock clock(world);
  simulation::SimExecutor executor(world, clock, 0, {}, Random(1));
  NullLogger logger;
  OneShardNode node;
  server::Gateway gateway(node, executor, clock, logger, metrics, {});
  redis::Service service(node, std::make_shared<server::ShardCaller>(node, gateway),
                         {.address = "node:6173"});
  const auto connection = std::make_shared<redis::RedisConnection>(service, "caller", [] {});
  connection->Receive(input);
  std::string replies;
  do {
    world.RunFor(std::chrono::minutes(1));
    connection->OnHangUp();  // ends a blocking command
    replies += connection->output();
    connection->OnSent(connection->output().size());
  } while (!connection->IsIdle());
  executor.Stop();
  return replies;
}

// The tables supply a sample of every command, so a new one is fuzzed from its first day.
Samples RedisSamples() {
  Samples samples = {"set s 1 xx get px 100\nset t 2 nx exat 4000000000\nset s 3 keepttl\n",
                     "getex s ex 10\nexpire s 20 gt\nttl s\npexpiretime s\n",
                     "scan 0 match * count 1 type hash\nhscan h 0 match [0-9] count 1\n",
                     "watch s\nmulti\nincrbyfloat s 1.5e3\nget s\nexec\n",
                     "hello 3 setname me\nhgetall h\nconfig get max*\ncommand getkeys mset a 1\n"};
  const auto add = [&](const auto& commands, const char* key) {
    for (const auto& command : commands) {
      std::string line = absl::StrReplaceAll(std::string(command.name), {{"|", " "}}) + key;
      while (std::ranges::count(line, ' ') + 1 < std::abs(command.arity)) line += " 1";
      samples.push_back(line + "\n");
    }
  };
  add(kv::redis::StringCommands(), " s");
  add(kv::redis::KeyCommands(), " s");
  add(kv::redis::HashCommands(), " h");
  for (const auto& commands : redis::AllNodeCommands()) add(commands, "");
  return samples;
}

// Keeps the command's name, which most mutations of such short lines would spoil.
void MutateArgument(std::string& lines, Random& random) {
  const size_t space = lines.find(' ', random.Below(lines.size() + 1));
  if (space == std::string::npos) return;
  std::string word = random.Chance(1, 3) ? " -" : " ";
  word += random.Chance(1, 4) ? random.Pick(Samples{"s", "h", "''", "inf", "nan", "1e4000"})
                              : std::to_string(EdgeNumber(random));
  lines.replace(space, lines.find_first_of(" \n", space + 1) - space, word);
}

TEST(Fuzz, RedisCommands) {
  MetricsRegistry registry;
  server::RequestMetrics metrics(registry);
  const Parser converse = [&](std::string_view input) {
    const std::string replies =
        Converse("set s 10\nhset h 1 1 f v\n" + std::string(input), metrics);
    const std::string_view prepared = "+OK\r\n:2\r\n";
    EXPECT_TRUE(replies.starts_with(prepared) && replies.ends_with("\r\n")) << replies;
    return replies != prepared && replies.find("unknown command") == std::string::npos;
  };
  Fuzz(RedisSamples(), converse, {.cost = 2, .mutate = MutateArgument});
}

// Sets, extends or clears one field at any depth.
void MutateField(protobuf::Message& message, Random& random) {
  const protobuf::Descriptor& type = *message.GetDescriptor();
  const protobuf::Reflection& access = *message.GetReflection();
  if (type.field_count() == 0) return;
  std::vector<const protobuf::FieldDescriptor*> present;
  access.ListFields(message, &present);
  const protobuf::FieldDescriptor* field = !present.empty() && random.Chance(1, 2)
                                               ? random.Pick(present)
                                               : type.field(random.Below(type.field_count()));
  // A map is serialized in an order that differs from run to run.
  if (field->is_map() || random.Chance(1, 16)) return access.ClearField(&message, field);
  if (field->message_type() != nullptr) {
    if (!field->is_repeated()) return MutateField(*access.MutableMessage(&message, field), random);
    const int index = random.Below(access.FieldSize(message, field) + 1);
    if (index == access.FieldSize(message, field)) access.AddMessage(&message, field);
    return MutateField(*access.MutableRepeatedMessage(&message, field, index), random);
  }
  std::string value = std::to_string(random.Chance(1, 2) ? random.Below(4) : EdgeNumber(random));
  if (field->cpp_type() == protobuf::FieldDescriptor::CPPTYPE_STRING) value = "'" + value + "'";
  protobuf::TextFormat::ParseFieldValueFromString(value, field, &message);
}

// `samples` are in protobuf's text format. Some with random fields are added.
template <typename Message, typename Decode>
void FuzzMessage(Decode decode, Samples samples = {}) {
  const protobuf::LogSilencer silencer;
  Message message;
  for (std::string& sample : samples) {
    ASSERT_TRUE(protobuf::TextFormat::ParseFromString(sample, &message)) << sample;
    sample = message.SerializeAsString();
  }
  Random filler(1);
  for (int i = 1; i <= 200; ++i) {
    MutateField(message, filler);
    if (i % 20 == 0) samples.push_back(message.SerializeAsString());
  }
  const auto mutate = [&](std::string& input, Random& random) {
    if (!message.ParseFromString(input)) return;
    MutateField(message, random);
    input = message.SerializeAsString();
  };
  const Parser parse = [&](std::string_view input) {
    if (!message.ParseFromArray(input.data(), input.size())) return false;
    static_cast<void>(decode(message));
    return true;
  };
  Fuzz(samples, parse, {.cost = 2, .mutate = mutate});
}

void Serve(v1::PipelineRequest& request) {
  OneShardNode node;
  node.shard.Do(kv::Put{"a", "1"});
  const server::RequestCodec codec(server::RequestOptions{});
  for (const server::ClientOperation& operation : codec.Decode(request, {})) {
    if (const auto* write = std::get_if<node::WriteRequest>(&operation.request)) {
      node.Write(*write, [](const node::WriteReply&) {});
    } else if (const auto* read = std::get_if<node::ReadRequest>(&operation.request)) {
      node.Read(*read, [](const node::ReadReply&) {});
    }
  }
}

TEST(Fuzz, KvRequest) {
  Samples samples = {"get {key: 'a'}",
                     "batch_get {keys: ['a', 'b']}",
                     "put {key: 'a' value: '1' ttl_ms: 5}",
                     "delete {key: 'a'}",
                     "compare_and_swap {condition {key: 'a' version: 1} value: 'v'}",
                     "increment {key: 'a' delta: -2}",
                     "append {key: 'a' value: 'v'}",
                     "delete_range {start_key: 'a' end_key: 'z'}",
                     "batch {operations {put {key: 'a'}}}",
                     "txn {conditions {key: 'a' exists: true} then {delete {key: 'a'}}}",
                     "scan {end_key: 'z' slots {last_slot: 16383}}",
                     "open_session {}"};
  for (std::string& sample : samples) {
    sample = "header {shard_id: 7 shard_version: 1} operations {" + sample + "}";
  }
  FuzzMessage<v1::PipelineRequest>(Serve, samples);
}

TEST(Fuzz, AdminRequests) {
  FuzzMessage<v1::BeginOperationRequest>(server::DecodeStep);
  FuzzMessage<v1::ChangeMembershipRequest>(server::DecodeChange);
  FuzzMessage<v1::PlanChangesRequest>(server::DecodeDutyChanges);
}

TEST(Fuzz, KvReply) { FuzzMessage<v1::PipelineResult>(client::DecodeReply); }

TEST(Fuzz, AdminReplies) {
  FuzzMessage<v1::GetShardMapResponse>(client::DecodeShardMap);
  FuzzMessage<v1::GetClusterStatusResponse>(health::DecodeNodeStatus);
  FuzzMessage<v1::ListOperationsResponse>(health::DecodeOperations);
  FuzzMessage<v1::PlanChangesResponse>(client::DecodePlan);
}

}  // namespace
}  // namespace flotilla::fuzz
