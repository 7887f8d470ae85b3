#include "tests/simulation/backup/write_ledger.h"

#include <algorithm>
#include <span>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/decimal.h"
#include "kv/rows/rows.h"

namespace flotilla::simulation {

namespace {

using LedgerWrite = WriteLedger::Write;

std::chrono::milliseconds DrawTtl(Random& random) {
  if (random.Chance(1, 2)) return {};
  return random.Chance(2, 3) ? WriteLedger::kLongTtl : WriteLedger::kShortTtl;
}

void DrawPlainWrite(const std::string& key, const std::string& number, Random& random,
                    LedgerWrite& write) {
  if (random.Chance(1, 5)) {
    write = {.command = {.operation = kv::Delete{key}}};
    return;
  }
  write.after.value = number;
  if (!key.starts_with(WriteLedger::kColdPrefix)) write.ttl = DrawTtl(random);
  write.command.operation = kv::Put{key, number, static_cast<uint64_t>(write.ttl.count())};
}

// Adds elements, whose names ascend, and removes the oldest ones.
void DrawTreeCommands(const std::string& key, const std::string& number, Random& random,
                      KeyContents& after, kv::redis::Call& call) {
  using enum kv::ValueType;
  const kv::ValueType type = std::map<char, kv::ValueType>{
      {'l', kList},
      {'s', kSet},
      {'z', kSortedSet},
      {'x', kStream}}.at(key[0]);
  kv::redis::Words add{type == kList ? "rpush" : key.substr(0, 1) + "add", key};
  std::vector<std::string> texts;
  for (uint64_t i = 0, count = type == kStream ? 1 : random.Between(1, 9); i < count; ++i) {
    texts = {absl::StrFormat("%5s.%d", number, i)};
    if (type == kSortedSet) texts.insert(texts.begin(), number);
    if (type == kStream) texts = {number + "-1", "f", number};
    add.insert(add.end(), texts.begin(), texts.end());
    if (type == kSortedSet) std::ranges::reverse(texts);
    after.texts.insert(after.texts.end(), texts.begin(), texts.end());
  }
  after.tree = type;
  call.commands.push_back(add);
  const size_t size = after.texts.size() / texts.size();
  if (size == 1 || random.Chance(4, 5)) return;
  const size_t removed = type == kSet ? 1 : random.Between(1, size - 1);
  const std::string kept = std::to_string(size - removed);
  if (type == kList) call.commands.push_back({"ltrim", key, "-" + kept, "-1"});
  if (type == kSet) call.commands.push_back({"srem", key, after.texts[0]});
  if (type == kSortedSet)
    call.commands.push_back({"zremrangebyrank", key, "0", absl::StrCat("-", size - removed + 1)});
  if (type == kStream) call.commands.push_back({"xtrim", key, "maxlen", kept});
  after.texts.erase(after.texts.begin(),
                    after.texts.begin() + static_cast<ptrdiff_t>(removed * texts.size()));
}

// A transaction changes several fields, so that half of one shows.
void DrawHashCommands(const std::string& key, const std::string& number, Random& random,
                      KeyContents& after, kv::redis::Call& call) {
  auto& fields = after.fields;
  const std::string added = absl::StrCat("f", random.Below(6));
  const std::string removed = absl::StrCat("f", random.Below(12));
  call.commands.push_back({"hset", key, added, number, "last", number});
  call.commands.push_back({"hdel", key, removed});
  fields[added] = number;
  fields["last"] = number;
  fields.erase(removed);
}

void DrawCollectionWrite(const std::string& key, const std::string& number, Random& random,
                         LedgerWrite& write) {
  const bool is_hash = key.starts_with('h');
  kv::redis::Call call;
  call.is_transaction = true;
  if (write.ttl == WriteLedger::kShortTtl || random.Chance(1, is_hash ? 6 : 40)) {
    call.commands.push_back({"del", key});
    write = {};
  }
  (is_hash ? DrawHashCommands : DrawTreeCommands)(key, number, random, write.after, call);
  if (const auto ttl = DrawTtl(random); ttl.count() > 0 && random.Chance(1, is_hash ? 2 : 8)) {
    call.commands.push_back({"pexpire", key, std::to_string(ttl.count())});
    write.ttl = ttl;
  }
  write.command.operation = std::move(call);
}

bool CanLeave(const LedgerWrite& write, const FoundKey& found) {
  if (!found.contents.exists()) return !write.after.exists() || write.ttl == WriteLedger::kShortTtl;
  return found.contents == write.after && (found.expire_unix_ms != 0) == (write.ttl.count() > 0);
}

// Each field of a hash must be from a write that set it, and none later than the one in "last".
bool CanLeaveWithGaps(const std::vector<LedgerWrite>& writes, size_t least, const FoundKey& found) {
  if (!found.contents.texts.empty()) {
    // Of another collection, only the newest element is known.
    return std::ranges::any_of(std::span(writes).subspan(std::min(least + 1, writes.size())),
                               [&found](const LedgerWrite& write) {
                                 return write.after.texts.back() == found.contents.texts.back();
                               });
  }
  const auto& fields = found.contents.fields;
  const auto number_of = [](const std::string& value) {
    return static_cast<size_t>(ParseDecimal(value).value_or(0));
  };
  const size_t last = fields.contains("last") ? number_of(fields.at("last")) : 0;
  if (last <= least + 1 || last > writes.size()) return false;
  return std::ranges::all_of(fields, [&](const auto& field) {
    const size_t number = number_of(field.second);
    if (number == 0 || number > last) return false;
    const auto& written = writes[number - 1].after.fields;
    return written.contains(field.first) && written.at(field.first) == field.second;
  });
}

std::string DescribeFound(const FoundKey& found) {
  if (!found.contents.exists()) return "nothing";
  return absl::StrCat(found.contents.value.value_or(""),
                      absl::StrJoin(found.contents.fields, " ", absl::PairFormatter("=")),
                      absl::StrJoin(found.contents.texts, " "), " of version ", found.version,
                      " and expiry ", found.expire_unix_ms);
}

}  // namespace

WriteLedger::WriteLedger(Random& random) {
  for (const char* kind : {"c", "p", "h"}) {
    for (int i = 0; i < 4; ++i) {
      keys_.push_back(absl::StrCat(kind, i, "-", random.Below(1'000)));
    }
  }
  for (const char* kind : {"l", "s", "z", "x"})
    keys_.push_back(absl::StrCat(kind, random.Below(1'000)));
  for (const std::string& key : keys_) writes_.try_emplace(key);
}

void WriteLedger::AddColdKeys(int count) {
  for (int i = 0; i < count; ++i) {
    keys_.push_back(std::string(kColdPrefix) + std::to_string(i));
    writes_.try_emplace(keys_.back());
  }
}

bool WriteLedger::IsFinished(const std::string& key) const {
  return key.starts_with(kColdPrefix) &&
         writes_.at(key).size() > static_cast<size_t>(key.back() % 3);
}

void WriteLedger::AddWrite(const std::string& key, Duration now, Random& random) {
  std::vector<Write>& writes = writes_.at(key);
  Write write =
      writes.empty() ? Write() : Write{.after = writes.back().after, .ttl = writes.back().ttl};
  const std::string number = std::to_string(writes.size() + 1);
  if (IsCounter(key)) {
    write.command.operation = kv::Increment{key, 1};
    write.after.value = number;
  } else if (key.starts_with('p')) {
    DrawPlainWrite(key, number, random, write);
  } else {
    DrawCollectionWrite(key, number, random, write);
  }
  write.sent = now;
  write.command.identity.sequence = writes.size() + 1;
  write.command.identity.acknowledged_below = writes.size() + 1;
  writes.push_back(std::move(write));
}

uint64_t WriteLedger::CountWrites(bool only_acknowledged) const {
  uint64_t count = 0;
  for (const auto& [key, writes] : writes_) {
    for (const Write& write : writes) {
      if (!only_acknowledged || write.acknowledged != Duration::max()) ++count;
    }
  }
  return count;
}

void WriteLedger::Witness(const storage::WriteBatch& batch) {
  const std::string prefix = kv::DataRowKey(0, "");
  for (const storage::WriteBatch::Operation& operation : batch.operations()) {
    if (!operation.key.starts_with(prefix) || !operation.value.has_value()) continue;
    const std::string key(kv::UserKey(operation.key));
    const absl::StatusOr<kv::DataRow> row = kv::DecodeDataRow(*operation.value);
    if (!writes_.contains(key) || !row.ok()) continue;
    rows_[{key, row->version}] = {{}, row->version, row->created_version, row->expiry.unix_ms};
    NoteVersion(key, row->version);
  }
}

void WriteLedger::NoteVersion(const std::string& key, uint64_t version) {
  highest_versions_[key] = std::max(highest_versions_[key], version);
}

std::string WriteLedger::Judge(const std::string& key, const FoundKey& found,
                               const CopyBounds& bounds) const {
  if (bounds.is_in_doubt || (bounds.may_be_missing && !found.contents.exists())) return "";
  const std::vector<Write>& writes = writes_.at(key);
  size_t least = 0;
  size_t most = 0;
  for (const Write& write : writes) {
    if (write.acknowledged < bounds.has_acknowledged_before) ++least;
    if (write.sent <= bounds.lacks_sent_after) ++most;
  }
  const auto fits = [&](size_t from, size_t to) {
    for (size_t count = from; count <= to; ++count) {
      if (count == 0 ? !found.contents.exists() : CanLeave(writes[count - 1], found)) return true;
    }
    return false;
  };
  if (fits(least, most)) return bounds.has_only_applied ? JudgeRow(key, found) : "";
  if (bounds.may_have_gaps && CanLeaveWithGaps(writes, least, found)) return "";
  const char* verdict = "wrong contents";
  if (fits(most, writes.size())) verdict = "write from the future";
  if (fits(0, least)) verdict = "lost write";
  return absl::StrCat(verdict, ": ", key, " has ", DescribeFound(found), ", and should have had ",
                      least, " to ", most, " writes");
}

std::string WriteLedger::JudgeRow(const std::string& key, const FoundKey& found) const {
  if (!found.contents.exists()) return "";
  const auto row = rows_.find({key, found.version});
  // A replica may write such a key and end it in one batch, which then shows no row.
  const auto is_short = [&found](const Write& one) {
    return one.ttl == kShortTtl && CanLeave(one, found);
  };
  if (row == rows_.end() && std::ranges::any_of(writes_.at(key), is_short)) return "";
  if (row != rows_.end() && row->second.created_version == found.created_version &&
      row->second.expire_unix_ms == found.expire_unix_ms) {
    return "";
  }
  return absl::StrCat("wrong contents: ", key, " never had ", DescribeFound(found));
}

}  // namespace flotilla::simulation
