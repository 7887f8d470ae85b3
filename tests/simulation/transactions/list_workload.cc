#include "tests/simulation/transactions/list_workload.h"

#include <chrono>
#include <limits>
#include <utility>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace flotilla::simulation {

namespace {

const kv::Row* FindRow(const RowsByKey& rows, const std::string& key) {
  const auto row = rows.find(key);
  return row == rows.end() ? nullptr : &row->second;
}

kv::Condition IsUnchanged(const std::string& key, const kv::Row* row) {
  return {.kind = kv::Condition::Kind::kVersion, .key = key, .version = row ? row->version : 0};
}

kv::RangeCount CountOfPrefix(const std::string& prefix, uint64_t count) {
  const kv::KeySpan span = SpanOfPrefix(prefix);
  return {span.from, span.to, count};
}

}  // namespace

Elements ParseList(const std::string& value) {
  Elements list;
  for (const absl::string_view text : absl::StrSplit(value, ' ', absl::SkipEmpty())) {
    if (!absl::SimpleAtoi(text, &list.emplace_back())) list.back() = 0;
  }
  return list;
}

ListWorkload::ListWorkload(ClusterRun& run)
    : run_(run),
      random_(run.world.Stream("list workload")),
      elements_per_prefix_(random_.Between(8, 60)) {}

std::string ListWorkload::Prefix() const {
  return absl::StrCat(kListPrefix, elements_ / elements_per_prefix_, "/");
}

std::string ListWorkload::DrawList() { return absl::StrCat(Prefix(), "{", DrawTag(), "}"); }

std::vector<std::string> ListWorkload::AllKeys() const {
  std::vector<std::string> keys;
  for (const KeyGroup& group : run_.options.client.workload.groups) {
    for (const char* name : {"", "p"}) keys.push_back(Prefix() + group.Key(name));
  }
  return keys;
}

std::string ListWorkload::NewElement() { return absl::StrCat(++elements_, " "); }

void ListWorkload::AddOperations(Plan& plan, uint64_t count) {
  for (; count > 0; --count) {
    std::string key = DrawList();
    if (random_.Chance(2, 3)) {
      plan.body.operations.emplace_back(kv::Append{std::move(key), NewElement()});
    } else {
      plan.body.operations.emplace_back(kv::ReadKey{key + (random_.Chance(1, 4) ? "p" : "")});
    }
  }
}

void ListWorkload::UseLists(TxnCaller& caller, const Done& done) {
  const auto ignore_rows = [done](const auto&) { done(); };
  const uint64_t choice = random_.Below(20);
  if (choice < 4) return Get(caller, DrawList() + (choice == 0 ? "p" : ""), ignore_rows);
  if (choice < 5) return Scan(caller, ignore_rows);
  if (choice < 6) return Snapshot(caller, done);
  if (choice < 10) return WriteInOneSlot(caller, done);
  if (choice < 12) return WriteAfterGet(caller, done);
  if (choice < 13) return WriteAfterScan(caller, done);
  if (choice < 15) return WriteIfEmpty(caller, done);
  Plan plan;
  AddOperations(plan, random_.Between(2, 5));
  if (random_.Chance(1, 10)) {
    // The second increment overflows, which undoes everything.
    const kv::Increment most{"n/{" + DrawTag() + "}", std::numeric_limits<int64_t>::max()};
    plan.body.operations.insert(plan.body.operations.end(), 2, most);
  }
  Transact(caller, std::move(plan), done);
}

void ListWorkload::Get(TxnCaller& caller, const std::string& key, const TxnCaller::OnRows& done) {
  caller.Get(key, [this, key, done, invoked = run_.world.now()](const auto& rows) {
    if (rows.has_value()) RecordReads(invoked, {key}, *rows);
    done(rows);
  });
}

// Each page comes from one view, and so is a call of its own.
void ListWorkload::Scan(TxnCaller& caller, const TxnCaller::OnRows& done) {
  const auto on_page = [this, all = AllKeys()](const ScannedPage& page) {
    std::vector<std::string> keys = all;
    std::erase_if(keys, [&page](const std::string& key) { return !page.Covers(key); });
    RecordReads(page.invoked, keys, page.rows);
  };
  caller.Scan(SpanOfPrefix(Prefix()), on_page, done);
}

void ListWorkload::Snapshot(TxnCaller& caller, const Done& done) {
  std::vector<std::string> keys = AllKeys();
  std::vector<kv::KeySpan> ranges = {SpanOfPrefix(Prefix())};
  for (const MortalKey& mortal : newest_) {
    keys.push_back(mortal.key);
    ranges.push_back(SpanOfPrefix(mortal.prefix));
  }
  const auto record = [this, keys, done, invoked = run_.world.now()](const auto& rows) {
    if (rows.has_value()) RecordReads(invoked, keys, *rows);
    done();
  };
  if (random_.Chance(1, 3)) return caller.SnapshotOfKeys(keys, record);
  caller.SnapshotOfRanges(ranges, record);
}

void ListWorkload::WriteInOneSlot(TxnCaller& caller, const Done& done) {
  const std::string key = DrawList();
  Plan plan;
  kv::Operation operation;
  if (random_.Chance(1, 2) && put_keys_.insert(key + "p").second) {
    const kv::Put put{key + "p", NewElement()};
    plan.body.operations = {put};
    operation = put;
  } else if (const kv::Append append{key, NewElement()}; random_.Chance(1, 2)) {
    plan.body.operations = {append};
    operation = append;
  } else {
    plan.body.operations = {append, kv::ReadKey{key}, kv::ReadKey{key + "p"},
                            kv::Append{key, NewElement()}};
    operation = kv::Batch{plan.body.operations};
  }
  caller.Write(operation, [this, plan, done, invoked = run_.world.now()](WriteEnd end) {
    if (end.answer.has_value()) end.answer->conditions_held = true;
    RecordWrite(invoked, plan, end);
    done();
  });
}

// As Transact does in the client library. Without locks on conditions, this gives write skew.
void ListWorkload::WriteAfterGet(TxnCaller& caller, const Done& done) {
  const std::string key = DrawList();
  Get(caller, key, [this, &caller, key, done](const std::optional<RowsByKey>& rows) {
    if (!rows.has_value()) return done();
    const kv::Row* const row = FindRow(*rows, key);
    Plan plan{.body = {.conditions = {IsUnchanged(key, row)}}, .if_held = {ReadOf(key, row)}};
    AddOperations(plan, random_.Between(1, 2));
    Transact(caller, std::move(plan), done);
  });
}

// Only the count tells that the keys which the scan has not found are still absent.
void ListWorkload::WriteAfterScan(TxnCaller& caller, const Done& done) {
  Scan(caller, [this, &caller, done, prefix = Prefix(), keys = AllKeys()](const auto& rows) {
    if (!rows.has_value()) return done();
    Plan plan{.body = {.ranges = {CountOfPrefix(prefix, rows->size())}}};
    for (const std::string& key : keys) {
      const kv::Row* const row = FindRow(*rows, key);
      if (row != nullptr) plan.body.conditions.push_back(IsUnchanged(key, row));
      plan.if_held.push_back(ReadOf(key, row));
    }
    AddOperations(plan, random_.Between(0, 2));
    Transact(caller, std::move(plan), done);
  });
}

// The range has only a key that a blind put may create. It begins before the key's tag ends, and so
// has all slots.
void ListWorkload::WriteIfEmpty(TxnCaller& caller, const Done& done) {
  const std::string list = DrawList();
  const kv::RangeCount range{list + "p", list.substr(0, list.size() - 1) + "~", 0};
  const std::string other = DrawList();
  Transact(caller,
           {.body = {.ranges = {range}, .operations = {kv::Append{other, NewElement()}}},
            .if_held = {ReadOf(range.from, nullptr)}},
           done);
  if (!put_keys_.insert(range.from).second) return;
  // If the put follows the count, a get after it must see the append.
  const auto race = [this, &caller, other, put = kv::Put{range.from, NewElement()}] {
    caller.WriteOnce(put, [=, this, &caller, invoked = run_.world.now()](WriteEnd end) {
      if (end.answer.has_value()) end.answer->conditions_held = true;
      RecordWrite(invoked, {.body = {.operations = {put}}}, end);
      Get(caller, other, [](const auto&) {});
    });
  };
  run_.After(random_.Exponential(std::chrono::milliseconds(10)), race);
}

void ListWorkload::Transact(TxnCaller& caller, Plan plan, const Done& done) {
  kv::BeginTxn begin{plan.body};
  caller.Write(std::move(begin), [this, &caller, done, plan = std::move(plan),
                                  invoked = run_.world.now()](const WriteEnd& end) {
    RecordWrite(invoked, plan, end);
    if (plan.body.operations.empty() || random_.Chance(1, 2)) return done();
    // The other shards have yet to finish.
    const std::string& key = kv::KeyOf(random_.Pick(plan.body.operations));
    if (!key.starts_with(kListPrefix) && !ends_.contains(key)) return done();
    Get(caller, key, [done](const auto&) { done(); });
  });
}

void ListWorkload::UseMortalKeys(TxnCaller& caller, const Done& done) {
  const uint64_t choice = random_.Below(20);
  if (newest_.empty() || (newest_.size() < 3 && choice > 13)) return CreateMortalKey(caller, done);
  const MortalKey mortal = newest_[random_.Below(newest_.size())];
  if (choice < 1) return Remove(caller, mortal, done);
  if (choice < 11) {
    // It aims at the moment at which the key expires, if that is near.
    const Duration left = mortal.expires_at - run_.world.now() -
                          random_.Exponential(std::chrono::milliseconds(random_.Between(1, 20)));
    const bool is_near = left > Duration::zero() && left < std::chrono::milliseconds(150);
    return run_.After(is_near ? left : Duration::zero(),
                      [this, &caller, mortal, done] { DependOn(caller, mortal, done); });
  }
  Get(caller, mortal.key, [this, done, key = mortal.key](const auto& rows) {
    if (rows.has_value() && rows->empty()) Retire(key);
    done();
  });
}

// A second attempt could create the key again, so it makes only one.
void ListWorkload::CreateMortalKey(TxnCaller& caller, const Done& done) {
  MortalKey mortal{.prefix = absl::StrCat(kMortalPrefix, ++mortal_keys_, "/")};
  mortal.key = absl::StrCat(mortal.prefix, "{", DrawTag(), "}");
  const auto create = [this, &caller, done](kv::Operation operation, MortalKey created) {
    caller.WriteOnce(std::move(operation), [this, done, created](const WriteEnd& end) mutable {
      if (!end.answer.has_value() || end.answer->code != kv::ResultCode::kOk) return done();
      created.created_version = end.answer->version;
      ExpectEndOf(created.key);
      newest_.push_back(created);
      if (newest_.size() > 3) newest_.pop_front();
      done();
    });
  };
  const bool is_leased = random_.Chance(1, 3);
  const uint64_t ttl_ms = is_leased ? kv::kMinLeaseTtlMs : DrawTtl();
  mortal.expires_at = run_.world.now() + std::chrono::milliseconds(ttl_ms);
  if (!is_leased) return create(kv::Put{mortal.key, "", ttl_ms}, mortal);
  const kv::GrantLease grant{mortal.key, ttl_ms};
  caller.WriteOnce(grant, [create, mortal, done](const WriteEnd& end) mutable {
    if (!end.answer.has_value()) return done();
    mortal.lease = {sharding::SlotOf(mortal.key), end.answer->version};
    create(kv::Lock{.lease = *mortal.lease, .key = mortal.key, .value = ""}, mortal);
  });
}

void ListWorkload::ExpectEndOf(const std::string& key) {
  ends_[key] = ++elements_;
  calls_.push_back({.fate = CallFate::kUnknown, .steps = {ListStep::Append(key, ends_[key])}});
}

void ListWorkload::DependOn(TxnCaller& caller, const MortalKey& mortal, const Done& done) {
  const ListStep exists = ListStep::Read(mortal.key, {});
  Plan plan;
  const uint64_t choice = random_.Below(10);
  if (choice < 6) plan = {.if_held = {exists}, .if_not_held = {ReadOf(mortal.key, nullptr)}};
  if (choice < 4) {
    const auto kind = mortal.lease.has_value() ? kv::Condition::Kind::kCreatedVersion
                                               : kv::Condition::Kind::kExists;
    plan.body.conditions = {{.kind = kind, .key = mortal.key, .version = mortal.created_version}};
  } else if (choice < 6) {
    plan.body.ranges = {CountOfPrefix(mortal.prefix, 1)};
  } else if (choice < 7) {
    plan.body.operations = {kv::ReadKey{mortal.key}};
  } else {
    plan.body.operations = {kv::Expire{mortal.key, DrawTtl()}};
  }
  AddOperations(plan, random_.Between(0, 2));
  const std::string list = DrawList();
  plan.body.operations.emplace_back(kv::Append{list, NewElement()});
  Transact(caller, std::move(plan), done);
  if (mortal.expires_at < run_.world.now() + std::chrono::milliseconds(100)) {
    ReadAfterEnd(caller, mortal.key, list, /*tries=*/6);
  }
}

// Whoever sees that the key is gone must then see the writes of every transaction that found it.
void ListWorkload::ReadAfterEnd(TxnCaller& caller, const std::string& mortal,
                                const std::string& list, int tries) {
  Get(caller, mortal, [=, this, &caller](const std::optional<RowsByKey>& rows) {
    if (!rows.has_value()) return;
    if (rows->empty()) {
      Retire(mortal);
      return Get(caller, list, [](const auto&) {});
    }
    if (tries == 1) return;
    run_.After(random_.Exponential(std::chrono::milliseconds(60) / (tries * tries)),
               [=, this, &caller] { ReadAfterEnd(caller, mortal, list, tries - 1); });
  });
}

void ListWorkload::Remove(TxnCaller& caller, const MortalKey& mortal, const Done& done) {
  if (random_.Chance(1, 3)) {
    Plan plan{.body = {.operations = {kv::Delete{mortal.key}}}};
    AddOperations(plan, 1);
    return Transact(caller, std::move(plan), done);
  }
  const kv::KeySpan range = SpanOfPrefix(random_.Chance(1, 2) ? mortal.prefix : kMortalPrefix);
  kv::Operation operation = kv::DeleteRange{
      .from = range.from, .to = range.to, .limit = 100, .slot = sharding::SlotOf(mortal.key)};
  if (mortal.lease.has_value() && random_.Chance(2, 3)) operation = kv::RevokeLease{*mortal.lease};
  caller.Write(operation, [this, done, key = mortal.key, invoked = run_.world.now()](auto& end) {
    if (end.answer.has_value() && end.answer->next_key.empty()) RecordReads(invoked, {key}, {});
    done();
  });
}

void ListWorkload::Retire(const std::string& key) {
  std::erase_if(newest_, [&key](const MortalKey& mortal) { return mortal.key == key; });
}

ListStep ListWorkload::ReadOf(const std::string& key, const kv::Row* row) const {
  if (row != nullptr) return ListStep::Read(key, ParseList(row->value));
  const auto end = ends_.find(key);
  return ListStep::Read(key, end == ends_.end() ? Elements() : Elements{end->second});
}

void ListWorkload::RecordReads(Duration invoked, const std::vector<std::string>& keys,
                               const RowsByKey& rows) {
  ListCall call{invoked, run_.world.now()};
  for (const std::string& key : keys) call.steps.push_back(ReadOf(key, FindRow(rows, key)));
  calls_.push_back(std::move(call));
}

void ListWorkload::RecordWrite(Duration invoked, const Plan& plan, const WriteEnd& end) {
  ListCall call{invoked, run_.world.now(), end.FateOfTxn(), plan.if_held};
  if (end.answer.has_value() && !end.answer->conditions_held) {
    calls_.push_back({invoked, call.completed, CallFate::kCommitted, plan.if_not_held});
  }
  for (size_t i = 0; i < plan.body.operations.size(); ++i) {
    const kv::SimpleOperation& operation = plan.body.operations[i];
    const std::string& key = kv::KeyOf(operation);
    if (const auto* append = std::get_if<kv::Append>(&operation)) {
      call.steps.push_back(ListStep::Append(key, ParseList(append->value).front()));
    } else if (const auto* put = std::get_if<kv::Put>(&operation)) {
      call.steps.push_back(ListStep::Append(key, ParseList(put->value).front()));
    } else if (call.fate == CallFate::kCommitted) {
      // A renewal or a delete tells whether the key existed.
      const kv::CommandResult& result = end.answer->nested.at(i);
      const kv::Row row = result.rows.empty() ? kv::Row() : result.rows.front();
      call.steps.push_back(ReadOf(key, result.code == kv::ResultCode::kOk ? &row : nullptr));
      if (std::holds_alternative<kv::Delete>(operation)) RecordReads(invoked, {key}, {});
    }
  }
  calls_.push_back(std::move(call));
}

ListHistory ListWorkload::HistoryUpTo(const ValuesByKey& values) const {
  ListHistory history{.calls = calls_, .final_lists = {}};
  for (const auto& [key, value] : values) {
    if (key.starts_with(kListPrefix)) history.final_lists[key] = ParseList(value);
  }
  for (const auto& [key, end] : ends_) history.final_lists[key] = {end};
  return history;
}

}  // namespace flotilla::simulation
