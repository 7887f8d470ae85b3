// Commands on all keys of a database.
#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "node/api/errors.h"
#include "server/core/access/key_set.h"
#include "server/core/gateway/key_walk.h"
#include "server/core/redis/login.h"
#include "server/core/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

using kv::redis::ScanOptions;

// All keys, or for a client that follows MOVED, those of this node's slots.
WalkPosition AllKeysOf(const Client& client) {
  if (!client.redirect) return WalkPosition(1);
  WalkPosition position;
  for (const ShardRange& range : client.service.topology.ranges()) {
    if (client.Covers(range)) position.push_back({.slots = range.slot_range});
  }
  return position;
}

// One command's walk. It lives in a shared_ptr, which the call under way holds.
class KeyspaceWalk : public KeyWalk, public std::enable_shared_from_this<KeyspaceWalk> {
 public:
  KeyspaceWalk(Client& client, ReplyTo done) : client_(client), done_(std::move(done)) {}

  // Leaves out what the literal start of `pattern` rules out.
  void Begin(WalkPosition position, const std::string& pattern = "*") {
    form_.from = pattern.substr(0, std::min(pattern.find_first_of("*?[\\\xff"),
                                            client_.service.options.limits->max_key_bytes));
    form_.to = EndOfPrefix(form_.from);
    Walk(form_, std::move(position));
  }

 protected:
  // The reply after the last page.
  virtual Reply Result() = 0;
  virtual Reply Failure(const node::Error& error) { return ToReply(error); }

  Caller caller() const {
    Caller caller = client_.AsCaller(admission_);
    caller.keyspace = database_;
    return caller;
  }
  void OnDone(const node::Error& error) override {
    Respond(error.ok() ? Result() : Failure(error));
  }
  void Respond(Reply reply) {
    account_.Release(account_.held());
    done_(std::move(reply));
  }

  Client& client_;
  uint32_t database_ = client_.database;
  // Counts the keys that the walk holds, so the gateway refuses pages when many walks hold many.
  AnswerAccount account_{client_.service.gateway.budget()};
  kv::ScanPage form_{.keys_only = true};

 private:
  void Read(kv::ScanPage page) final {
    client_.service.shards->Read(
        caller(), {.operation = std::move(page)}, node::ReadLevel::kLinearizable,
        [self = shared_from_this()](node::ReadReply reply) { self->OnReply(std::move(reply)); });
  }

  const std::shared_ptr<JointAdmission> admission_ = std::make_shared<JointAdmission>();
  ReplyTo done_;
};

class Listing final : public KeyspaceWalk {
 public:
  Listing(Client& client, ReplyTo done, ScanOptions options, bool has_cursor)
      : KeyspaceWalk(client, std::move(done)),
        options_(std::move(options)),
        has_cursor_(has_cursor) {
    // A page is matched in one step, so a costly pattern gets smaller ones.
    form_.max_rows =
        std::clamp<uint64_t>(form_.max_rows / glob_.steps_per_byte(), 1, options_.count);
  }

 private:
  // The pages of many connections can arrive together.
  void OnPage(kv::ReadResult page) override {
    for (const std::optional<kv::Row>& row : page.rows) account_.Take(row->key.size());
    client_.service.turns.Run(client_.auth->user(), [this, self = shared_from_this(),
                                                     read = std::move(page)] { Filter(read); });
  }

  void Filter(const kv::ReadResult& page) {
    for (const std::optional<kv::Row>& row : page.rows) {
      account_.Release(row->key.size());
      if (options_.type.has_value() && !Is(*options_.type, kv::RedisName(row->type))) continue;
      if (!glob_.Matches(row->key)) continue;
      keys_ += Bulk(row->key);
      ++found_;
    }
    account_.Take(keys_.size() - account_.held());
    seen_ += page.rows.size();
    if (seen_ < options_.count && keys_.size() < kv::redis::kReplyBytesMax) return Continue();
    Respond(has_cursor_ ? Result() : Error("ERR the keys exceed 10 MiB; use SCAN"));
  }

  Reply Result() override {
    if (!has_cursor_) return ArrayHead(found_) + keys_;
    return kv::redis::ScanReply(position().empty() ? 0 : client_.service.cursors.Add(position()),
                                found_, keys_);
  }

  const ScanOptions options_;
  const Glob glob_{options_.pattern};
  const bool has_cursor_;
  Reply keys_;
  size_t found_ = 0;
  size_t seen_ = 0;
};

class Counting final : public KeyspaceWalk {
 public:
  Counting(Client& client, ReplyTo done) : KeyspaceWalk(client, std::move(done)) {
    form_.count_only = true;
  }

 private:
  void OnPage(kv::ReadResult page) override {
    count_ += page.count;
    Continue();
  }
  Reply Result() override { return Count(count_); }

  uint64_t count_ = 0;
};

class Drawing final : public KeyspaceWalk {
 public:
  using KeyspaceWalk::KeyspaceWalk;

 private:
  void OnPage(kv::ReadResult page) override {
    if (page.rows.empty()) return Continue();
    Respond(Bulk(page.rows[client_.service.random.Below(page.rows.size())]->key));
  }
  Reply Result() override { return Null(client_.resp3); }
};

class Flushing final : public KeyspaceWalk {
 public:
  Flushing(Client& client, ReplyTo done, std::deque<uint32_t> databases)
      : KeyspaceWalk(client, std::move(done)), databases_(std::move(databases)) {}

  void BeginNextDatabase() {
    database_ = databases_.front();
    databases_.pop_front();
    Begin(keys_);
  }

 private:
  void OnDone(const node::Error& error) override {
    if (error.ok() && !databases_.empty()) return BeginNextDatabase();
    // For FLUSHALL, the databases that the cluster's version lacks are empty.
    const bool is_missing = error.code == absl::StatusCode::kUnimplemented && !databases_.empty();
    KeyspaceWalk::OnDone(is_missing ? node::Error() : error);
  }
  void OnPage(kv::ReadResult page) override {
    deletes_left_ = page.rows.size();
    if (deletes_left_ == 0) return Continue();
    for (const std::optional<kv::Row>& row : page.rows) {
      account_.Take(kCallBytes + row->key.size());
      client_.service.shards->Write(caller(), sharding::SlotOf(row->key), kv::Delete{row->key},
                                    [this, self = shared_from_this()](
                                        const node::WriteReply& reply) { OnDeleted(reply.error); });
    }
  }
  void OnDeleted(const node::Error& error) {
    has_begun_ |= error.ok() || error.outcome != node::Outcome::kNotApplied;
    if (!error.ok()) error_ = error;
    if (--deletes_left_ > 0) return;
    account_.Release(account_.held());
    Continue(error_);
  }
  Reply Result() override { return kOk; }
  Reply Failure(const node::Error& error) override {
    if (!has_begun_) return ToReply(error);
    return Error("UNKNOWN some keys may be left: " + error.message);
  }

  const WalkPosition keys_ = AllKeysOf(client_);
  std::deque<uint32_t> databases_;  // after the current one
  bool has_begun_ = false;
  size_t deletes_left_ = 0;
  node::Error error_;
};

void Scan(Client& client, const Words& words, ReplyTo done) {
  ScanOptions options;
  if (auto error = ParseScanOptions(std::span(words).subspan(1), options)) return done(*error);
  std::optional<WalkPosition> position =
      options.cursor == 0 ? AllKeysOf(client) : client.service.cursors.Find(options.cursor);
  if (!position.has_value()) return done(kv::redis::kInvalidCursor);
  std::make_shared<Listing>(client, std::move(done), options, /*has_cursor=*/true)
      ->Begin(*std::move(position), options.pattern);
}

void Keys(Client& client, const Words& words, ReplyTo done) {
  if (words[1].size() > kv::redis::kPatternBytesMax) return done(kv::redis::kPatternTooLong);
  const ScanOptions options{.count = UINT64_MAX, .pattern = words[1]};
  std::make_shared<Listing>(client, std::move(done), options, /*has_cursor=*/false)
      ->Begin(AllKeysOf(client), options.pattern);
}

void Size(Client& client, const Words& /*words*/, ReplyTo done) {
  std::make_shared<Counting>(client, std::move(done))->Begin(AllKeysOf(client));
}

// Draws from the first page of a shard, and tries the shards in a random order.
void RandomKey(Client& client, const Words& /*words*/, ReplyTo done) {
  WalkPosition position;
  for (const ShardRange& range : client.service.topology.ranges()) {
    position.push_back({.slots = range.slot_range});
    std::swap(position.back(), position[client.service.random.Below(position.size())]);
  }
  std::make_shared<Drawing>(client, std::move(done))->Begin(std::move(position));
}

// FLUSHALL leaves out the other databases in which the user may write nothing.
std::deque<uint32_t> DatabasesToFlush(const Client& client, bool all) {
  if (!all) return {client.database};
  const Guard* const guard = client.service.gateway.guard();
  const Account* const account =
      guard != nullptr && guard->is_enabled() ? guard->policy().Find(client.auth->user()) : nullptr;
  std::deque<uint32_t> databases;
  for (uint32_t database = 0; database < kv::kDatabaseCount; ++database) {
    if (database == client.database || account == nullptr ||
        !account->KeysTo(node::Action::kWrite, database).ranges().empty())
      databases.push_back(database);
  }
  return databases;
}

void Flush(Client& client, const Words& words, ReplyTo done) {
  if (words.size() > 2 || (words.size() == 2 && !Is(words[1], "sync") && !Is(words[1], "async")))
    return done(kSyntaxError);
  if (std::optional<Reply> refusal = RefuseUnconfirmed(client)) return done(*std::move(refusal));
  std::deque<uint32_t> databases = DatabasesToFlush(client, /*all=*/words[0] == "flushall");
  // Each delete is checked as well, but a refusal among them would come too late for the others.
  if (Guard* const guard = client.service.gateway.guard(); guard != nullptr) {
    for (const uint32_t database : databases) {
      const absl::Status allowed =
          guard->Authorize(client.auth->user(), node::Action::kWrite, {.keyspace = database});
      if (absl::IsPermissionDenied(allowed)) return done(ToReply(node::NotAuthorized(allowed)));
    }
  }
  std::make_shared<Flushing>(client, std::move(done), std::move(databases))->BeginNextDatabase();
}

constexpr NodeCommand kKeyspaceCommands[] = {
    {"scan", -2, nullptr, Scan},     {"keys", 2, nullptr, Keys},
    {"dbsize", 1, nullptr, Size},    {"randomkey", 1, nullptr, RandomKey},
    {"flushdb", -1, nullptr, Flush}, {"flushall", -1, nullptr, Flush},
};

}  // namespace

std::span<const NodeCommand> KeyspaceCommands() { return kKeyspaceCommands; }

}  // namespace flotilla::server::redis
