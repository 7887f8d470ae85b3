// Redis connections to a fake node, in simulated time.
#ifndef FLOTILLA_TESTS_SERVER_CORE_REDIS_FIXTURE_H_
#define FLOTILLA_TESTS_SERVER_CORE_REDIS_FIXTURE_H_

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/background_pool.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kv/redis/key_copies.h"
#include "node/api/errors.h"
#include "server/core/redis/connection.h"
#include "tests/server/fake_node.h"
#include "tests/server/inline_sequences.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::server::redis {

inline std::string Encoded(const Words& words) {
  std::string bytes = ArrayHead(words.size());
  for (const std::string& word : words) bytes += Bulk(word);
  return bytes;
}

inline std::string Repeated(const std::string& text, size_t times) {
  std::string all;
  while (times-- > 0) all += text;
  return all;
}

// Every key has the same value, and every Redis command answers with it.
class RedisFixture : public testing::Test {
 protected:
  using Connection = std::shared_ptr<RedisConnection>;

  static constexpr size_t kInputBytes = 2 << 20;
  static constexpr size_t kAnswerBytes = 4 << 20;

  explicit RedisFixture(size_t answer_bytes = kAnswerBytes)
      : gateway_(node_, executor_, clock_, logger_, metrics_,
                 {.max_unsent_bytes = answer_bytes, .guard = &guard_}) {
    node_.shards.push_back({{.shard = ShardId(1), .slot_range = {{0}, {sharding::kSlotCount - 1}}},
                            {.leader = NodeId(1)}});
    node_.on_read = [this](const node::ReadRequest& request, node::ReadDone done) {
      node::ReadReply reply;
      const auto* read = std::get_if<kv::redis::ReadCall>(&request.read.operation);
      if (std::holds_alternative<kv::redis::CopyKeys>(request.read.operation)) {
        reply.result.rows.emplace_back(kv::Row{.value = kv::redis::EncodeCopy({})});
      } else if (read == nullptr) {
        reply.result.rows.emplace_back(kv::Row{.value = value_});
      } else {
        for (Reply& one : RepliesTo(read->call))
          reply.result.rows.emplace_back(kv::Row{.value = std::move(one)});
      }
      Answer(std::move(reply), std::move(done), Duration(0));
    };
    node_.on_write = [this](const node::WriteRequest& request, node::WriteDone done) {
      if (lost_writes_-- > 0 || clock_.Now() + commit_time_ > request.context.deadline) {
        return Answer(node::WriteReply{.error = node::DeadlineExceeded(node::Outcome::kUnknown)},
                      std::move(done), request.context.deadline - clock_.Now());
      }
      node::WriteReply reply;
      reply.result.session_token = kv::EncodeSessionToken({ShardId(1), LogIndex(7)});
      reply.result.conditions_held = true;
      const kv::Command command = kv::DecodeCommand(*request.command).value();
      if (const auto* call = std::get_if<Call>(&command.operation)) {
        for (Reply& one : RepliesTo(*call))
          reply.result.nested.push_back({.value = std::move(one)});
      }
      Answer(std::move(reply), std::move(done), commit_time_);
    };
  }
  ~RedisFixture() override { executor_.Stop(); }

  // Like a shard, this stops behind a large reply.
  std::vector<Reply> RepliesTo(const Call& call) {
    std::vector<Reply> replies;
    for (const Words& words : call.commands) {
      if (words[0] == "incr") {
        replies.push_back(Count(++increments_));
        continue;
      }
      replies.push_back((words[0] == "mget" ? ArrayHead(1) : "") + Bulk(value_));
      if (value_.size() > (16 << 10)) break;
    }
    return replies;
  }

  void Answer(auto reply, auto done, Duration delay) {
    executor_.PostAt(clock_.Now() + delay,
                     [this, answer = std::move(reply), then = std::move(done)]() mutable {
                       then(std::move(answer));
                       most_answer_bytes_ = std::max(most_answer_bytes_, gateway_.budget().used());
                     });
  }

  Connection Connect() {
    return std::make_shared<RedisConnection>(service_, "host:1", [] {});
  }
  void RunBriefly() { world_.RunFor(std::chrono::milliseconds(1)); }

  // Returns what the connection has not taken.
  std::string_view Send(const Connection& connection, std::string_view bytes) {
    while (!bytes.empty() && connection->BytesWanted() > 0) {
      const std::string_view piece = bytes.substr(0, connection->BytesWanted());
      connection->Receive(piece);
      bytes.remove_prefix(piece.size());
      RunBriefly();
    }
    return bytes;
  }
  std::string ReadReplies(const Connection& connection) {
    std::string replies;
    while (!connection->IsIdle()) {
      replies += connection->output();
      connection->OnSent(connection->output().size());
      RunBriefly();
    }
    return replies;
  }
  std::string Ask(const Connection& connection, std::string_view bytes) {
    std::string replies;
    while (!bytes.empty()) {
      bytes = Send(connection, bytes);
      replies += ReadReplies(connection);
    }
    return replies;
  }
  static std::optional<Reply> Wait(const Connection& connection, int seconds) {
    std::optional<Reply> error;
    while (seconds-- > 0 && !error.has_value()) error = connection->Tick(false);
    return error;
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  NullLogger logger_;
  DeferredBackgroundPool hashing_;
  Guard guard_{clock_, executor_, hashing_, logger_, std::chrono::hours(1)};
  MetricsRegistry registry_;
  RequestMetrics metrics_{registry_};
  FakeNode node_;
  Gateway gateway_;
  InputBudget input_{kInputBytes};
  InlineSequences sequences_;
  Service service_{node_,
                   std::make_shared<ShardCaller>(node_, gateway_),
                   {.address = "node:6173", .input = &input_, .sequences = &sequences_}};
  std::string value_ = std::string(1000, 'v');
  Duration commit_time_{0};
  int lost_writes_ = 0;
  uint64_t increments_ = 0;
  size_t most_answer_bytes_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_TESTS_SERVER_CORE_REDIS_FIXTURE_H_
