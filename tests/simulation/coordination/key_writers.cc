#include "tests/simulation/coordination/key_writers.h"

#include <chrono>
#include <vector>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/kv.pb.h"

namespace flotilla::simulation {

std::string DrawKey(Random& random, KeyFamily family, const std::string& tag) {
  const bool has_one_key = family == KeyFamily::kLock || family == KeyFamily::kResource;
  return absl::StrCat(std::string(1, static_cast<char>(family)), "/{", tag, "}",
                      has_one_key ? 0 : random.Below(3));
}

const std::string& DrawTag(Random& random, const ClusterRun& run) {
  return random.Pick(run.options.client.workload.groups).tag;
}

KeyWriters::KeyWriters(ClusterRun& run, CoordinationPorts& ports)
    : run_(run),
      ports_(ports),
      random_(run.world.Stream("key writers")),
      think_mean_(std::chrono::milliseconds(random_.Between(20, 200))) {}

void KeyWriters::Start() {
  for (auto writer = static_cast<int>(random_.Between(1, 4)); writer > 0; --writer) {
    WriteLater(writer);
  }
}

void KeyWriters::WriteLater(int writer) {
  run_.After(random_.Exponential(think_mean_), [this, writer] { Write(writer); });
}

void KeyWriters::Write(int writer) {
  if (is_stopped_) return;
  const std::string& tag = DrawTag(random_, run_);
  v1::RequestHeader header;
  header.set_timeout_ms(static_cast<uint32_t>(random_.Between(200, 1'500)));
  v1::PipelineOperation operation = DrawWrite(tag);
  if (operation.has_delete_range() || random_.Chance(1, 2)) {
    return ports_.Call(header, operation, [this, writer](const auto&) { WriteLater(writer); });
  }
  Session& session = sessions_[writer][tag];
  if (session.token.empty()) {
    operation.mutable_open_session()->set_key(DrawKey(random_, KeyFamily::kData, tag));
    return ports_.Call(header, operation, [this, writer, &session](const auto& result) {
      session = {.token = result.open_session().session_token()};
      WriteLater(writer);
    });
  }
  header.set_session_token(session.token);
  header.set_sequence(++session.sequence);
  header.set_acknowledged_below(session.sequence);
  Send(writer, tag, header, operation);
}

// A repeat in the session must not give a second event.
void KeyWriters::Send(int writer, const std::string& tag, const v1::RequestHeader& header,
                      const v1::PipelineOperation& operation) {
  ports_.Call(header, operation, [this, writer, tag, header, operation](const auto& result) {
    const v1::Reason reason = result.error().reason();
    if (reason == v1::REASON_SESSION_UNKNOWN || reason == v1::REASON_SESSION_OF_PARENT) {
      sessions_[writer].erase(tag);
    } else if (!is_stopped_ && random_.Chance(1, result.has_error() ? 2 : 10)) {
      return Send(writer, tag, header, operation);
    }
    WriteLater(writer);
  });
}

std::string KeyWriters::DrawAnyKey(const std::string& tag) {
  const uint64_t choice = random_.Below(40);
  if (choice == 0) return DrawKey(random_, KeyFamily::kLock, tag);
  return DrawKey(random_, choice < 10 ? KeyFamily::kService : KeyFamily::kData, tag);
}

v1::PipelineOperation KeyWriters::DrawWrite(const std::string& tag) {
  v1::PipelineOperation operation;
  const std::string key = DrawAnyKey(tag);
  const uint64_t choice = random_.Below(20);
  if (choice < 7) {
    operation.mutable_put()->set_key(key);
    operation.mutable_put()->set_value(NewValue());
    if (choice < 4) operation.mutable_put()->set_ttl_ms(DrawTtl());
  } else if (choice < 9) {
    operation.mutable_delete_()->set_key(key);
  } else if (choice == 9) {
    operation.mutable_increment()->set_key(key);
    operation.mutable_increment()->set_delta(1);
  } else if (choice == 10) {
    operation.mutable_append()->set_key(key);
    operation.mutable_append()->set_value("0");
  } else if (choice == 11) {
    operation.mutable_expire()->set_key(key);
    operation.mutable_expire()->set_ttl_ms(DrawTtl());
  } else if (choice == 12) {
    operation.mutable_compare_and_swap()->mutable_condition()->set_key(key);
    operation.mutable_compare_and_swap()->mutable_condition()->set_exists(true);
    operation.mutable_compare_and_swap()->set_value(NewValue());
  } else if (choice == 13) {
    operation.mutable_delete_range()->set_start_key(random_.Chance(1, 2) ? "d/" : key.substr(0, 5));
    operation.mutable_delete_range()->set_end_key(key.substr(0, 1) +
                                                  (random_.Chance(1, 2) ? "0" : "/{" + tag + "}9"));
  } else if (choice < 17) {
    DrawBatch(tag, operation);
  } else {
    DrawRedisWrite(tag, operation);
  }
  return operation;
}

void KeyWriters::DrawBatch(const std::string& tag, v1::PipelineOperation& operation) {
  v1::BatchRequest& batch = *operation.mutable_batch();
  const auto put = [&batch](const std::string& key, const std::string& value) {
    v1::WriteOperation::Put& one = *batch.add_operations()->mutable_put();
    one.set_key(key);
    one.set_value(value);
  };
  // A batch often writes a key twice.
  for (uint64_t left = random_.Between(1, 4); left > 0; --left) {
    const std::string key = DrawKey(random_, KeyFamily::kData, tag);
    if (random_.Chance(1, 3)) {
      batch.add_operations()->mutable_delete_()->set_key(key);
    } else {
      put(key, NewValue());
    }
  }
  const std::string last = DrawKey(random_, KeyFamily::kService, tag);
  if (random_.Chance(1, 3)) {
    put(last, "no number");
    batch.add_operations()->mutable_increment()->set_key(last);
  } else if (random_.Chance(1, 3)) {
    v1::WriteOperation::SetValue& set = *batch.add_operations()->mutable_set_value();
    set.set_key(last);
    set.set_value(NewValue());
  }
}

void KeyWriters::DrawRedisWrite(const std::string& tag, v1::PipelineOperation& operation) {
  const std::string hash = DrawKey(random_, KeyFamily::kHash, tag);
  const std::string field = absl::StrCat("f", random_.Below(2));
  const std::vector<std::vector<std::string>> commands = {
      {"HSET", hash, field, NewValue()},
      {"HSET", hash, "f0", NewValue(), "f1", NewValue()},
      {"HDEL", hash, field},
      {"PEXPIRE", hash, absl::StrCat(DrawTtl())},
      {"RENAME", hash, DrawKey(random_, KeyFamily::kHash, tag)},
      {"RENAME", DrawAnyKey(tag), DrawAnyKey(tag)},
      {"COPY", DrawAnyKey(tag), DrawAnyKey(tag), "REPLACE"}};
  v1::RedisCommand& command = *operation.mutable_redis_write()->add_commands();
  for (const std::string& word : random_.Pick(commands)) command.add_words(word);
}

}  // namespace flotilla::simulation
