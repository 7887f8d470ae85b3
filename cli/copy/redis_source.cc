#include "cli/copy/redis_source.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "backup/hint.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "cli/copy/redis_primaries.h"
#include "cli/io/context.h"

namespace flotilla::cli::copy {

namespace {

constexpr size_t kRedisReadKeys = 1000;
// A collection of up to this size in Redis's memory is read with one command, and so atomically.
constexpr size_t kSmallCollectionBytes = 256 << 10;

Item ItemOfType(const std::string& name) {
  using enum kv::ValueType;
  if (name == "none") return Item();
  if (name == "string") return {Item::Kind::kString};
  for (const kv::ValueType type : {kHash, kList, kSet, kSortedSet, kStream}) {
    if (name == kv::RedisName(type)) return {.kind = Item::Kind::kCollection, .type = type};
  }
  return Item::Unsupported("of type " + name);
}

// Nothing is known about the sizes of a large collection's elements.
backup::CollectionReader ReaderOf(const std::string& key, kv::ValueType type, Item::Kind kind) {
  return backup::CollectionReader(key, type, kind == Item::Kind::kCollection ? 20'000 : 1);
}

std::vector<std::string> AbsentOf(Keys keys, const std::vector<Item>& items) {
  std::vector<std::string> absent;
  for (size_t i = 0; i < items.size(); ++i) {
    if (items[i].kind == Item::Kind::kAbsent) absent.push_back(keys[i]);
  }
  return absent;
}

std::string PatternOf(std::string_view prefix) {
  std::string pattern;
  for (const char c : prefix) pattern.append({'\\', c});
  return pattern + "*";
}

// Finds a number in a line such as "db0:keys=5,expires=0".
uint64_t NumberAfter(std::string_view line, std::string_view label) {
  const size_t start = line.find(label);
  if (start == std::string_view::npos) return 0;
  line.remove_prefix(start + label.size());
  return ParseNumber<uint64_t>(line.substr(0, line.find(','))).value_or(0);
}

// The server counts its changes only until it saves a snapshot.
uint64_t ChangesSinceStart(std::string_view info) {
  const auto number = [&](const char* name) {
    return ParseNumber<uint64_t>(InfoField(info, name)).value_or(0);
  };
  const uint64_t started = number("server_time_usec") / 1'000'000 - number("uptime_in_seconds");
  const bool has_saved = InfoField(info, "rdb_saves").empty()
                             ? number("rdb_last_save_time") > started + 1
                             : number("rdb_saves") != 0;
  if (has_saved) return UINT32_MAX;
  return number("rdb_changes_since_last_save") + number("expired_keys") + number("evicted_keys");
}

// A server that has shut down may have reported deletions just before.
uint64_t CountReceivedKeys(RedisConnection& feed) {
  constexpr int kMaxMessages = 10'000;
  feed.StopWaiting();
  uint64_t keys = 0;
  for (int count = 0; count < kMaxMessages; ++count) {
    const absl::StatusOr<Reply> message = feed.Receive();
    if (!message.ok()) break;
    if (message->elements.size() == 3) keys += message->elements[2].elements.size();
  }
  return keys;
}

absl::Status StrayKey(const std::string& key) {
  return absl::AbortedError(
      "a Redis node has the key " + Quoted(key) +
      ", but the owner of its slot does not redirect to it. If this lasts, run redis-cli --cluster "
      "fix with --cluster-search-multiple-owners");
}

// Redis expires keys by its wall clock, so a jump of that clock changes all their TTLs.
class ClockJumpDetector {
 public:
  // `info` is a reply to INFO. Its time lies between `asked` and `answered`.
  bool HasJumped(std::string_view info, MonoTime asked, MonoTime answered) {
    constexpr Millis kTolerance{1000};
    const auto micros = ParseNumber<int64_t>(InfoField(info, "server_time_usec"));
    if (!micros.has_value()) return false;
    const Millis time(*micros / 1000);
    const Millis least = time - std::chrono::ceil<Millis>(answered.time_since_epoch());
    const Millis most = time - std::chrono::floor<Millis>(asked.time_since_epoch());
    least_ = std::max(least_, least);
    most_ = std::min(most_, most);
    if (least_ - most_ <= kTolerance) return false;
    least_ = least;
    most_ = most;
    return true;
  }

 private:
  // How far the server's clock is ahead of the copier's, by all replies since the last jump.
  Millis least_ = Millis::min();
  Millis most_ = Millis::max();
};

class RedisSource final : public Source {
 public:
  RedisSource(SourceOptions options, const Clock& clock)
      : options_(std::move(options)),
        clock_(clock),
        database_(absl::StrCat("db", options_.url.database.value_or(0), ":")) {}

  absl::StatusOr<KeyPage> List(const std::string& cursor) override {
    FLOTILLA_RETURN_IF_ERROR(Connect());
    const size_t node = ParseNumber<size_t>(cursor.substr(0, cursor.find(' '))).value_or(0);
    FLOTILLA_ASSIGN_OR_RETURN(KeyPage page, CloseOnError(ScanPage(node, cursor)));
    FLOTILLA_RETURN_IF_ERROR(CheckServed(node, cursor, page.keys));
    return page;
  }

  absl::StatusOr<std::vector<Item>> Read(Keys keys) override {
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<Item> items,
                              Classify(keys.first(std::min(keys.size(), kRedisReadKeys))));
    FLOTILLA_RETURN_IF_ERROR(LimitSizes(keys, items));
    FLOTILLA_RETURN_IF_ERROR(Fetch(keys, items));
    FLOTILLA_RETURN_IF_ERROR(ConfirmAbsent(AbsentOf(keys, items)));
    return items;
  }

  absl::Status ReadElements(const std::string& key, kv::ValueType type,
                            const ElementVisitor& visit) override {
    if (type == kv::ValueType::kList) return ReadList(key, visit);
    std::optional<size_t> node;
    const auto run = [&](const Commands& commands) -> absl::StatusOr<std::vector<Reply>> {
      Requests requests;
      AddRequests(key, commands, requests);
      FLOTILLA_ASSIGN_OR_RETURN(std::vector<Reply> replies, Run(requests));
      // A cursor has no meaning on another node.
      if (node.value_or(primaries_->answering_node()) != primaries_->answering_node())
        return absl::AbortedError("a large collection has moved to another node while it was read");
      node = primaries_->answering_node();
      return replies;
    };
    return ReaderOf(key, type, Item::Kind::kLargeCollection).ReadRest(run, visit);
  }

  absl::StatusOr<std::vector<std::string>> FindAbsent(Keys keys) override {
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Item> items, Classify(keys));
    std::vector<std::string> absent = AbsentOf(keys, items);
    FLOTILLA_RETURN_IF_ERROR(ConfirmAbsent(absent));
    return absent;
  }

  // Redis keeps no history, so a position only identifies the database, the server processes, and
  // their replication ids, which change when a server takes over another's data.
  absl::StatusOr<Subscribed> Subscribe(const std::string& position) override {
    Close();
    is_following_ = true;
    identity_.clear();
    clocks_.clear();
    FLOTILLA_RETURN_IF_ERROR(Connect());
    for (const RedisPrimaries::Node& node : primaries_->nodes()) {
      FLOTILLA_ASSIGN_OR_RETURN(auto feed, CloseOnError(OpenFeed(node.member.endpoint)));
      feeds_.push_back(std::move(feed));
    }
    FLOTILLA_ASSIGN_OR_RETURN(swaps_, CloseOnError(CountSwaps()));
    const std::string now = identity_ + replication_ids_;
    // Release 0.4.0 stored no replication ids.
    if (position.empty() || position == now || position == identity_)
      return Subscribed{Continuity::kMissed, now};
    const bool is_same_database = position.starts_with(database_);
    return Subscribed{is_same_database ? Continuity::kRestarted : Continuity::kReplaced, now};
  }

  bool subscribed() const override { return !feeds_.empty(); }

  absl::StatusOr<Changes> Poll(Millis wait) override {
    if (unanswered_pings_ == 0) std::this_thread::sleep_for(pinged_at_ + wait - clock_.Now());
    return CloseOnError(Collect());
  }

  std::vector<Omission> omissions() const override { return omissions_; }

  absl::StatusOr<uint64_t> MostDeletedSinceRestart() override {
    FLOTILLA_RETURN_IF_ERROR(Connect());
    uint64_t changes = unapplied_changes_;
    for (const RedisPrimaries::Node& node : primaries_->nodes()) {
      FLOTILLA_ASSIGN_OR_RETURN(const Reply info, CloseOnError(node.connection->Call({"INFO"})));
      changes += ChangesSinceStart(info.text);
    }
    return changes;
  }

 private:
  using Requests = std::vector<RedisPrimaries::Request>;
  using Commands = backup::CollectionReader::Commands;

  // The requests refer to the strings of the arguments.
  static void AddRequests(const std::string& key, const Commands& commands, Requests& requests) {
    for (const auto& words : commands)
      requests.push_back({key, RedisCommand(words.begin(), words.end())});
  }

  absl::Status Connect() {
    if (primaries_.has_value()) return absl::OkStatus();
    std::vector<std::string> seeds = options_.url.endpoints;
    seeds.insert(seeds.end(), discovered_.begin(), discovered_.end());
    absl::Status failed;
    for (const std::string& seed : seeds) {
      const absl::Status status = ConnectThrough(seed);
      if (status.ok()) return absl::OkStatus();
      Close();
      failed.Update(status);
    }
    return failed;
  }

  absl::Status ConnectThrough(const std::string& seed) {
    FLOTILLA_ASSIGN_OR_RETURN(primaries_, RedisPrimaries::Discover(seed, options_));
    FLOTILLA_RETURN_IF_ERROR(Inspect());
    const std::string identity = database_ + primaries_->run_ids();
    if (identity_.empty()) identity_ = identity;
    if (identity != identity_) return absl::DataLossError("Redis has restarted or failed over");
    discovered_.clear();
    for (const RedisPrimaries::Node& node : primaries_->nodes()) {
      if (node.member.endpoint != seed) discovered_.push_back(node.member.endpoint);
    }
    return absl::OkStatus();
  }

  void Close() {
    // The next connection would not notice the slots that have moved so far.
    if (primaries_.has_value() && !discovered_.empty()) has_left_cluster_ = true;
    primaries_.reset();
    for (const auto& feed : feeds_) unapplied_changes_ += CountReceivedKeys(*feed);
    feeds_.clear();
    unanswered_pings_ = 0;
  }

  template <typename Result>
  Result CloseOnError(Result result) {
    if (!result.ok()) Close();
    return result;
  }

  absl::StatusOr<std::vector<Reply>> Run(const Requests& requests,
                                         const RespReader::Sink& sink = nullptr) {
    FLOTILLA_RETURN_IF_ERROR(Connect());
    return CloseOnError(primaries_->Run(requests, sink));
  }

  // Redis has no snapshots, so only a single command sees a list at one moment.
  absl::Status ReadList(const std::string& key, const ElementVisitor& visit) {
    std::optional<absl::Status> visited;
    // After an error the rest is still received, because closing would end the subscription.
    const auto take = [&](Reply element) {
      if (!visited.has_value() || visited->ok()) visited = visit({std::move(element.text)});
    };
    FLOTILLA_RETURN_IF_ERROR(Run({{key, {"LRANGE", key, "0", "-1"}}}, take).status());
    return visited.value_or(backup::CollectionReplaced());
  }

  // Checks the servers' roles, and notes what they hold besides the keys that can be listed.
  absl::Status Inspect() {
    std::vector<Omission> found;
    replication_ids_.clear();
    for (const RedisPrimaries::Node& node : primaries_->nodes()) {
      const MonoTime asked = clock_.Now();
      FLOTILLA_ASSIGN_OR_RETURN(const Reply info, node.connection->Call({"INFO"}));
      has_clock_jumped_ |= clocks_[node.member.endpoint].HasJumped(info.text, asked, clock_.Now());
      replication_ids_ += InfoField(info.text, "master_replid");
      // A replica cannot say how far behind it is.
      if (InfoField(info.text, "role") != "master" &&
          (is_following_ || InfoField(info.text, "master_link_status") != "up")) {
        const std::string why = "Redis at " + node.member.endpoint + " is not a primary";
        // The other nodes of a cluster will hear of that soon.
        if (primaries_->is_cluster()) return absl::AbortedError(why);
        return backup::WithHint(absl::UnavailableError(why),
                                "name the primary in --from, or all servers with commas");
      }
      for (const absl::string_view line : absl::StrSplit(info.text, "\r\n")) {
        if (StdView(line).starts_with("db")) NoteDatabase(StdView(line), found);
      }
    }
    std::erase_if(found, [](const Omission& omission) { return omission.keys == 0; });
    omissions_ = std::move(found);
    return primaries_->is_cluster() ? absl::OkStatus() : CheckOtherServers();
  }

  // After a failover by Sentinel, the former primary keeps its role for a while.
  absl::Status CheckOtherServers() {
    const std::string& own = primaries_->nodes().front().member.endpoint;
    for (const std::string& endpoint : options_.url.endpoints) {
      if (endpoint == own) continue;
      std::unique_ptr<RedisConnection>& other = others_[endpoint];
      if (other == nullptr) {
        // A server that is down must not hold up the copy for long.
        SourceOptions brief = options_;
        brief.timeout = Millis(500);
        other = RedisConnection::Open(endpoint, brief).value_or(nullptr);
        if (other == nullptr) continue;
      }
      const std::string info = other->Call({"INFO"}).value_or(Reply()).text;
      if (info.empty()) other.reset();
      if (InfoField(info, "role") == "master" &&
          !primaries_->run_ids().starts_with(InfoField(info, "run_id"))) {
        return backup::WithHint(
            absl::UnavailableError("Redis at " + endpoint + " is another primary than " + own),
            "list only one primary and its replicas");
      }
    }
    return absl::OkStatus();
  }

  void NoteDatabase(std::string_view line, std::vector<Omission>& found) const {
    if (line.starts_with(database_)) {
      found.push_back({"TTLs of hash fields", NumberAfter(line, "subexpiry=")});
      return;
    }
    const auto database = ParseNumber<uint32_t>(line.substr(2, line.find(':') - 2));
    if (database.has_value())
      found.push_back(Omission::OfDatabase(*database, NumberAfter(line, "keys=")));
  }

  // The cursor is a node's index and that node's own cursor.
  absl::StatusOr<KeyPage> ScanPage(size_t node, const std::string& cursor) {
    const std::string from = cursor.empty() ? "0" : cursor.substr(cursor.find(' ') + 1);
    const std::string pattern = PatternOf(options_.prefix);
    const RedisCommand scan = {"SCAN", from, "MATCH", pattern, "COUNT", "4000"};
    FLOTILLA_ASSIGN_OR_RETURN(Reply reply, primaries_->nodes()[node].connection->Call(scan));
    if (reply.elements.size() != 2) return absl::UnavailableError("SCAN's reply is malformed");
    KeyPage page;
    for (Reply& key : reply.elements[1].elements) page.keys.push_back(std::move(key.text));
    std::ranges::sort(page.keys);
    page.keys.erase(std::unique(page.keys.begin(), page.keys.end()), page.keys.end());
    if (reply.elements[0].text == "0") ++node;
    if (node < primaries_->nodes().size())
      page.cursor = absl::StrCat(node, " ", reply.elements[0].text);
    // A key that moves can escape the scan, but a subscription reports it as a change.
    if (!page.cursor.empty() || is_following_) return page;
    FLOTILLA_ASSIGN_OR_RETURN(const bool have_moved, primaries_->HaveSlotsMoved());
    if (!have_moved && !has_left_cluster_) return page;
    return absl::DataLossError("the Redis cluster was resharded or interrupted during the scan");
  }

  // After an interrupted move of a slot, a node may list keys that no command reaches.
  absl::Status CheckServed(size_t node, const std::string& cursor, Keys listed) {
    std::vector<std::string> foreign;
    std::ranges::copy_if(listed, std::back_inserter(foreign),
                         [&](const std::string& key) { return primaries_->OwnerOf(key) != node; });
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Item> items, Classify(foreign));
    const std::vector<std::string> absent = AbsentOf(foreign, items);
    if (absent.empty()) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(const KeyPage again, CloseOnError(ScanPage(node, cursor)));
    const auto stray = std::ranges::find_first_of(absent, again.keys);
    return stray == absent.end() ? absl::OkStatus() : StrayKey(*stray);
  }

  // A key that one node lacks may still exist. The node may have become a replica and dropped its
  // data, or have forgotten that the key's slot is moving.
  absl::Status ConfirmAbsent(Keys absent) {
    if (absent.empty()) return absl::OkStatus();
    if (!primaries_->is_cluster()) return CloseOnError(Inspect());
    FLOTILLA_ASSIGN_OR_RETURN(const auto imported, CloseOnError(primaries_->FindImported(absent)));
    return imported.empty() ? absl::OkStatus() : StrayKey(imported.front());
  }

  absl::StatusOr<std::vector<Item>> Classify(Keys keys) {
    Requests requests;
    for (const std::string& key : keys) requests.push_back({key, {"TYPE", key}});
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Reply> types, Run(requests));
    std::vector<Item> items;
    items.reserve(types.size());
    for (const Reply& type : types) items.push_back(ItemOfType(type.text));
    return items;
  }

  // Cuts the items to a page before any value costs memory, here or in Redis's output buffer.
  absl::Status LimitSizes(Keys keys, std::vector<Item>& items) {
    Requests requests;
    for (size_t i = 0; i < items.size(); ++i) {
      const std::string& key = keys[i];
      if (items[i].kind == Item::Kind::kString) requests.push_back({key, {"STRLEN", key}});
      if (items[i].kind == Item::Kind::kCollection) {
        requests.push_back({key, {"MEMORY", "USAGE", key, "SAMPLES", "5000"}});
      }
    }
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Reply> sizes, Run(requests));
    size_t count = 0;
    for (size_t bytes = 0, next = 0; count < items.size() && bytes < kPageBytes; ++count) {
      Item& item = items[count];
      if (!item.has_data()) continue;
      const auto size = static_cast<size_t>(sizes[next++].number);
      if (item.kind == Item::Kind::kString && size > options_.max_value_bytes) {
        item = Item::Unsupported(kLargeValueReason);
      } else if (item.kind == Item::Kind::kCollection && size > kSmallCollectionBytes) {
        item.kind = Item::Kind::kLargeCollection;
        bytes += kSmallCollectionBytes;
      } else {
        bytes += size;
      }
    }
    items.resize(count);
    return absl::OkStatus();
  }

  // Cuts the items before a key that has changed its type. It uses no MULTI, which a Redis at its
  // memory limit refuses. The TTL comes last, so a key that expires in between counts as absent.
  absl::Status Fetch(Keys keys, std::vector<Item>& items) {
    std::vector<Commands> commands(items.size());
    Requests requests;
    for (size_t i = 0; i < items.size(); ++i) {
      if (items[i].kind == Item::Kind::kString) {
        requests.push_back({keys[i], {"GET", keys[i]}});
        requests.push_back({keys[i], {"PTTL", keys[i]}});
      } else if (items[i].has_data()) {
        commands[i] = ReaderOf(keys[i], items[i].type, items[i].kind).NextCommands();
        AddRequests(keys[i], commands[i], requests);
      }
    }
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<Reply> replies, Run(requests));
    for (size_t i = 0, next = 0; i < items.size(); ++i) {
      if (!items[i].has_data()) continue;
      const auto own =
          std::span(replies).subspan(next, commands[i].empty() ? 2 : commands[i].size());
      next += own.size();
      FLOTILLA_ASSIGN_OR_RETURN(const bool is_same, TakeReplies(keys[i], own, items[i]));
      if (!is_same) items.resize(i);
    }
    return absl::OkStatus();
  }

  // Returns false if the key has changed its type.
  absl::StatusOr<bool> TakeReplies(const std::string& key, std::span<Reply> replies,
                                   Item& item) const {
    if (item.kind != Item::Kind::kString) {
      return item.TakeFirstPage(ReaderOf(key, item.type, item.kind).TakeReplies(replies), clock_);
    }
    const int64_t ttl_ms = replies[1].number;
    item.value = std::move(replies[0].text);
    if (ttl_ms >= 0) item.expiry = ExpiryAfter(clock_, ttl_ms);
    if (ttl_ms == backup::kTtlOfAbsentKey || replies[0].kind == Reply::Kind::kNull) item = Item();
    return !replies[0].is_error();
  }

  // Redis limits the output buffer of a subscriber, so a stalled copier cannot fill its memory.
  absl::StatusOr<std::unique_ptr<RedisConnection>> OpenFeed(const std::string& endpoint) const {
    FLOTILLA_ASSIGN_OR_RETURN(auto feed, RedisConnection::Open(endpoint, options_));
    FLOTILLA_ASSIGN_OR_RETURN(const Reply id, feed->Call({"CLIENT", "ID"}));
    const auto tracking =
        feed->Call({"CLIENT", "TRACKING", "ON", "REDIRECT", std::to_string(id.number), "BCAST",
                    "PREFIX", options_.prefix});
    FLOTILLA_RETURN_IF_ERROR(backup::WithHint(
        tracking.status(),
        "--follow needs Redis 6.2 or later, and the right to run CLIENT TRACKING"));
    FLOTILLA_RETURN_IF_ERROR(feed->Call({"SUBSCRIBE", "__redis__:invalidate"}).status());
    return feed;
  }

  // SWAPDB changes all keys without reporting any. A cluster does not have it.
  absl::StatusOr<uint64_t> CountSwaps() {
    RedisConnection& connection = *primaries_->nodes().front().connection;
    FLOTILLA_ASSIGN_OR_RETURN(const Reply info, connection.Call({"INFO", "commandstats"}));
    return NumberAfter(InfoField(info.text, "cmdstat_swapdb"), "calls=");
  }

  // Redis sends invalidations at the end of each pass of its event loop. After Inspect's round
  // trip, those of all earlier writes are therefore ahead of the answer to a PING.
  absl::Status Ping() {
    pinged_at_ = clock_.Now();
    FLOTILLA_RETURN_IF_ERROR(Inspect());
    FLOTILLA_RETURN_IF_ERROR(primaries_->CheckMembers());
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t swaps, CountSwaps());
    if (swaps != swaps_) Close();
    for (const auto& feed : feeds_) feed->Queue({"PING"});
    unanswered_pings_ = feeds_.size();
    return absl::OkStatus();
  }

  absl::StatusOr<Changes> Collect() {
    if (unanswered_pings_ == 0) FLOTILLA_RETURN_IF_ERROR(Ping());
    Changes changes{.position = identity_ + replication_ids_,
                    .may_have_shifted_ttls = std::exchange(has_clock_jumped_, false)};
    unapplied_changes_ = 0;
    while (unanswered_pings_ > 0 && !changes.full()) {
      RedisConnection& feed = *feeds_[unanswered_pings_ - 1];
      FLOTILLA_ASSIGN_OR_RETURN(const Reply message, feed.Receive());
      if (message.is_error()) return feed.ErrorOf(message);
      const std::vector<Reply>& parts = message.elements;
      if (parts.size() == 2 && parts[0].text == "pong") {
        --unanswered_pings_;
      } else if (parts.size() == 3 && parts[2].kind == Reply::Kind::kArray) {
        unapplied_changes_ += parts[2].elements.size();
        for (const Reply& key : parts[2].elements) {
          if (key.text.starts_with(options_.prefix)) changes.Add(key.text);
        }
      } else {
        Close();  // FLUSHDB and FLUSHALL name no keys
      }
    }
    if (unanswered_pings_ == 0) changes.complete_at = pinged_at_;
    return changes;
  }

  const SourceOptions options_;
  const Clock& clock_;
  const std::string database_;  // as in INFO: "db0:"
  std::optional<RedisPrimaries> primaries_;
  std::vector<std::string> discovered_;
  std::map<std::string, std::unique_ptr<RedisConnection>> others_;  // that the URL lists
  std::string identity_;
  std::string replication_ids_;
  std::vector<Omission> omissions_;
  std::map<std::string, ClockJumpDetector> clocks_;  // by endpoint
  bool has_clock_jumped_ = false;
  bool is_following_ = false;
  bool has_left_cluster_ = false;
  uint64_t unapplied_changes_ = 0;  // at most, when the latest subscription ended
  std::vector<std::unique_ptr<RedisConnection>> feeds_;
  uint64_t swaps_ = 0;
  MonoTime pinged_at_;
  size_t unanswered_pings_ = 0;  // of this many leading feeds
};

}  // namespace

std::unique_ptr<Source> MakeRedisSource(SourceOptions options, const Clock& clock) {
  return std::make_unique<RedisSource>(std::move(options), clock);
}

}  // namespace flotilla::cli::copy
