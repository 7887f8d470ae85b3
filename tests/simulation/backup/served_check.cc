#include "tests/simulation/backup/served_check.h"

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/decimal.h"

namespace flotilla::simulation {

namespace {

// All wrong clocks together err by less.
constexpr std::chrono::milliseconds kClockErrorMax = std::chrono::hours(12);

// Returns the numbers and strings of a Redis reply.
std::vector<std::string> ItemsOf(const std::optional<kv::Row>& reply) {
  const std::string text = reply.value_or(kv::Row()).value;
  std::vector<std::string> items = absl::StrSplit(text, "\r\n", absl::SkipEmpty());
  std::erase_if(items, [](const std::string& item) { return item[0] == '*' || item[0] == '$'; });
  return items;
}

kv::CommandResult WriteUntilAnswered(FaultyCluster& cluster, const std::string& key,
                                     const kv::Command& command) {
  node::WriteReply reply;
  cluster.Repeat(key + " cannot be written", [&] {
    reply = cluster.Write(cluster.AnyNode(), command);
    if (reply.error.reason == node::Reason::kSessionUnknown ||
        reply.error.reason == node::Reason::kSessionOfParent) {
      cluster.record().Fail("lost session: " + key + ": " + reply.error.message);
    }
    return reply.error.ok();
  });
  return reply.result;
}

void CheckRetry(FaultyCluster& cluster, WriteLedger& ledger, const std::string& key,
                const std::string& count) {
  const std::vector<WriteLedger::Write>& writes = ledger.WritesOf(key);
  const WriteLedger::Write& last = writes.at(ParseDecimal(count).value() - 1);
  const kv::CommandResult again = WriteUntilAnswered(cluster, key, last.command);
  cluster.record().Mark("backup.write_retried");
  if (again.replayed && again.value == count) return;
  // The next write gives up this answer, even if a shard that has split then refuses it.
  if (again.code == kv::ResultCode::kSequenceForgotten && &last != &writes.back()) return;
  cluster.record().Fail(absl::StrCat("lost session: write ", count, " of ", key,
                                     " is answered with ", std::string(kv::ToString(again.code)),
                                     " and ", again.value.value_or("nothing")));
}

}  // namespace

std::optional<FoundKey> ReadServedKey(FaultyCluster& cluster, const std::string& key) {
  const node::ReadReply got = cluster.Read(cluster.AnyNode(), {.operation = kv::Get{key}});
  if (!got.error.ok() || got.result.wrong_shard) return std::nullopt;
  if (got.result.rows.empty() || !got.result.rows.front().has_value()) return FoundKey();
  const kv::Row& row = *got.result.rows.front();
  FoundKey found{{}, row.version, row.created_version, row.expire_unix_ms};
  const auto left = static_cast<int64_t>(row.expire_unix_ms) -
                    static_cast<int64_t>(kv::UnixMillis(cluster.true_clock().WallNow()));
  if (row.expire_unix_ms != 0 && left < kClockErrorMax.count()) return std::nullopt;

  kv::redis::ReadCall call;
  call.call.commands = {{"pttl", key}};
  const kv::redis::Words reads_by_type[] = {{},
                                            {"hgetall", key},
                                            {"lrange", key, "0", "-1"},
                                            {"sort_ro", key, "alpha"},
                                            {"zrange", key, "0", "-1", "withscores"},
                                            {"xrange", key, "-", "+"}};
  if (row.is_collection())
    call.call.commands.push_back(reads_by_type[static_cast<size_t>(row.type)]);
  const node::ReadReply more = cluster.Read(cluster.AnyNode(), {.operation = call});
  if (!more.error.ok() || more.result.wrong_shard) return std::nullopt;
  const int64_t ttl = ParseDecimal(ItemsOf(more.result.rows.at(0)).at(0).substr(1)).value_or(0);
  const std::chrono::milliseconds error(ttl - left);
  if (row.expire_unix_ms == 0 ? ttl != -1 : std::chrono::abs(error) > kClockErrorMax) {
    cluster.record().Fail(absl::StrCat("wrong contents: ", key, " has ", ttl, " ms to live"));
  }
  if (!row.is_collection()) {
    found.contents.value = row.value;
    return found;
  }
  const std::vector<std::string> items = ItemsOf(more.result.rows.at(1));
  for (size_t i = 0; i + 1 < items.size(); i += 2) found.contents.fields[items[i]] = items[i + 1];
  if (kv::IsTreeType(row.type)) found.contents = {.tree = row.type, .texts = items};
  return found;
}

void CheckServedKeys(FaultyCluster& cluster, WriteLedger& ledger,
                     const std::function<CopyBounds(const std::string& key)>& bounds_of) {
  for (const std::string& key : ledger.keys()) {
    std::optional<FoundKey> found;
    const auto read = [&] { return (found = ReadServedKey(cluster, key)).has_value(); };
    if (!cluster.Repeat(key + " cannot be read, or does not expire", read)) return;
    const CopyBounds bounds = bounds_of(key);
    const std::string wrong = ledger.Judge(key, *found, bounds);
    if (!wrong.empty()) return cluster.record().Fail(wrong);
    // After a gap, a counter's value does not tell which write was its last.
    if (WriteLedger::IsCounter(key) && found->contents.exists() && !bounds.may_have_gaps &&
        !bounds.may_lack_sessions) {
      CheckRetry(cluster, ledger, key, *found->contents.value);
    }
    const uint64_t highest = ledger.HighestVersion(key);
    const uint64_t version =
        WriteUntilAnswered(cluster, key, {.operation = kv::Put{key, "new"}}).version;
    if (version <= highest) {
      cluster.record().Fail(
          absl::StrCat("version given out twice: ", key, " gets ", version, " after ", highest));
    }
    ledger.NoteVersion(key, version);
  }
}

}  // namespace flotilla::simulation
