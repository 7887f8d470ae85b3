#include "tests/simulation/transactions/txn_caller.h"

#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "kv/history.h"

namespace flotilla::simulation {

namespace {

const std::string& KeyWithSlot(sharding::Slot slot) {
  static const std::vector<std::string> kKeys = [] {
    std::vector<std::string> keys(sharding::kSlotCount);
    for (uint32_t number = 0, found = 0; found < keys.size(); ++number) {
      std::string key = absl::StrCat(number);
      std::string& known = keys[sharding::SlotOf(key).value];
      if (known.empty()) ++found;
      known = std::move(key);
    }
    return keys;
  }();
  return kKeys[slot.value];
}

}  // namespace

kv::KeySpan SpanOfPrefix(const std::string& prefix) {
  kv::KeySpan span{prefix, prefix};
  ++span.to.back();
  return span;
}

CallFate WriteEnd::FateOfTxn() const {
  if (!answer.has_value()) return may_have_applied ? CallFate::kUnknown : CallFate::kAborted;
  const bool has_run = answer->code == kv::ResultCode::kOk && answer->conditions_held;
  return has_run ? CallFate::kCommitted : CallFate::kAborted;
}

bool ScannedPage::Covers(const std::string& key) const {
  return kv::IsInRange(key, range.from, range.to) && slots.Contains(sharding::SlotOf(key));
}

ShardId TxnCaller::ShardOf(sharding::Slot slot) const { return shards_.ShardOf(KeyWithSlot(slot)); }

void TxnCaller::Write(kv::Operation operation, OnWrite done) {
  if (random_.Chance(1, 6)) return WriteOnce(std::move(operation), std::move(done));
  kv::Command command{.operation = std::move(operation)};
  const auto* const range = std::get_if<kv::DeleteRange>(&command.operation);
  const sharding::Slot slot = (range != nullptr ? range->slot : kv::SlotOf(command)).value();
  const auto found = sessions_.find(ShardOf(slot));
  if (found == sessions_.end()) {
    return OpenSession(slot, std::move(command.operation), std::move(done));
  }
  const uint64_t sequence = ++found->second.sequence;
  command.identity = {found->second.token, sequence, /*acknowledged_below=*/sequence};
  const auto call = std::make_shared<Call>(Call{std::move(command), std::move(done)});
  Attempt(call);
  if (run_.safety_phase && random_.Chance(1, 5)) {
    const std::chrono::milliseconds patience(random_.Pick<int>({1, 10, 100}));
    run_.After(random_.Exponential(patience), [this, call] { Attempt(call); });
  }
}

void TxnCaller::WriteOnce(kv::Operation operation, OnWrite done) {
  Attempt(std::make_shared<Call>(Call{{.operation = std::move(operation)}, std::move(done)}));
}

void TxnCaller::OpenSession(sharding::Slot slot, kv::Operation operation, OnWrite done) {
  WriteOnce(kv::OpenSession{KeyWithSlot(slot)}, [this, slot, waiting = std::move(operation),
                                                 done = std::move(done)](const auto& end) {
    if (!end.answer.has_value()) return done({});
    sessions_[ShardOf(slot)] = {kv::DecodeSessionToken(end.answer->session_token).value()};
    Write(waiting, done);
  });
}

void TxnCaller::Attempt(const std::shared_ptr<Call>& call) {
  // The caller has already reported that the write did not happen.
  if (call->done == nullptr && !call->end.answer && !call->end.may_have_applied) return;
  ++call->unanswered;
  port_.Write(call->command, [this, call](const node::WriteReply& reply) {
    --call->unanswered;
    OnReply(call, reply);
  });
}

void TxnCaller::OnReply(const std::shared_ptr<Call>& call, const node::WriteReply& reply) {
  const node::Error& error = reply.error;
  if (error.ok()) return OnAnswer(*call, reply.result);
  CheckError(error);
  if (call->done == nullptr) return;
  call->end.may_have_applied |= error.outcome != node::Outcome::kNotApplied;
  const std::optional<kv::SessionToken>& token = call->command.identity.session;
  if (error.reason == node::Reason::kSessionUnknown ||
      error.reason == node::Reason::kSessionOfParent) {
    std::erase_if(sessions_, [&token](const auto& entry) { return entry.second.token == token; });
  } else if (token.has_value() && random_.Chance(2, 3)) {
    if (call->unanswered > 0) return;
    return run_.After(random_.Exponential(std::chrono::milliseconds(20)),
                      [this, call] { Attempt(call); });
  }
  call->end.may_have_applied |= call->unanswered > 0;
  std::exchange(call->done, nullptr)(call->end);
}

void TxnCaller::OnAnswer(Call& call, kv::CommandResult answer) {
  if (answer.code == kv::ResultCode::kSequenceForgotten && call.done == nullptr) return;
  if (!kv::IsRecorded(answer.code)) {
    return run_.record.Fail("answer: a caller gets " + std::string(ToString(answer.code)));
  }
  answer.replayed = false;
  if (call.end.answer.value_or(answer) != answer) {
    return run_.record.Fail("answer: a call and its retry get different ones");
  }
  call.end.answer = std::move(answer);
  if (call.done == nullptr) return;
  if (std::holds_alternative<kv::BeginTxn>(call.command.operation)) ++transactions_;
  std::exchange(call.done, nullptr)(call.end);
}

void TxnCaller::CheckError(const node::Error& error) {
  if (run_.record.tracing()) run_.record.Trace("a call fails: " + error.message);
  if (error.reason == node::Reason::kInvalidRequest) run_.record.Fail("answer: " + error.message);
  if (error.reason == node::Reason::kDiskFull) run_.record.Mark("txn.disk_was_full");
  if (error.reason == node::Reason::kSnapshotLost) run_.record.Mark("snapshot.lost");
  if (error.reason != node::Reason::kTxnConflict) return;
  run_.record.Mark("txn.conflict");
  if (error.outcome != node::Outcome::kNotApplied) {
    run_.record.Fail("answer: a conflict may have been applied");
  }
}

void TxnCaller::Get(const std::string& key, OnRows done) {
  port_.Read(kv::Get{key}, [this, done = std::move(done)](const node::ReadReply& reply) {
    if (!reply.error.ok()) {
      CheckError(reply.error);
      return done(std::nullopt);
    }
    RowsByKey rows;
    for (const std::optional<kv::Row>& row : reply.result.rows) rows[row->key] = *row;
    done(rows);
  });
}

void TxnCaller::SnapshotOfKeys(const std::vector<std::string>& keys, OnRows done) {
  kv::BeginTxn begin;
  for (const std::string& key : keys) begin.body.operations.emplace_back(kv::ReadKey{key});
  Write(std::move(begin), [done = std::move(done)](const WriteEnd& end) {
    if (end.FateOfTxn() != CallFate::kCommitted) return done(std::nullopt);
    RowsByKey rows;
    for (const kv::CommandResult& read : end.answer->nested) {
      for (const kv::Row& row : read.rows) rows[row.key] = row;
    }
    done(rows);
  });
}

kv::ScanPage TxnCaller::DrawPage(const kv::KeySpan& range, const sharding::Arc& slots) {
  return {.from = range.from,
          .to = range.to,
          .max_rows = random_.Pick<uint32_t>({2, 100, 100}),
          .reverse = random_.Chance(1, 3),
          .slots = slots};
}

void TxnCaller::Scan(const kv::KeySpan& range, OnPage on_page, OnRows done) {
  ReadPage(std::make_shared<Paging>(Paging{
      .left = {DrawPage(range, {})}, .on_page = std::move(on_page), .done = std::move(done)}));
}

void TxnCaller::SnapshotOfRanges(const std::vector<kv::KeySpan>& ranges, const OnRows& done) {
  port_.Read(kv::OpenSnapshot{ranges}, [this, ranges, done](const node::ReadReply& reply) {
    if (!reply.error.ok()) {
      CheckError(reply.error);
      return done(std::nullopt);
    }
    const auto end = [this, done, opened = reply.result](const std::optional<RowsByKey>& rows) {
      for (const sharding::Arc& arc : opened.view_arcs) {
        port_.Write({.operation = kv::DropView{arc.first, opened.count}}, [](const auto&) {});
      }
      if (rows.has_value()) ++snapshots_;
      done(rows);
    };
    const auto paging = std::make_shared<Paging>(
        Paging{.view = reply.result.count, .on_page = [](const ScannedPage&) {}, .done = end});
    for (const kv::KeySpan& range : ranges) {
      for (const sharding::Arc& arc : reply.result.view_arcs) {
        paging->left.push_back(DrawPage(range, arc));
      }
    }
    // A slow reader's views must outlast writes, splits and changes of leader.
    const bool is_slow = run_.safety_phase && random_.Chance(1, 8);
    run_.After(is_slow ? random_.Exponential(std::chrono::milliseconds(500)) : Duration::zero(),
               [this, paging] { ReadPage(paging); });
  });
}

void TxnCaller::ReadPage(const std::shared_ptr<Paging>& paging) {
  if (paging->left.empty()) return paging->done(paging->rows);
  kv::ReadOperation read = paging->left.back();
  if (paging->view != 0) read = kv::ScanView{paging->view, paging->left.back()};
  port_.Read(read, [this, paging, invoked = run_.world.now()](const node::ReadReply& reply) {
    if (reply.error.ok()) {
      TakePage(*paging, reply.result, invoked);
    } else {
      CheckError(reply.error);
      if (random_.Chance(1, 2)) return paging->done(std::nullopt);
    }
    ReadPage(paging);
  });
}

void TxnCaller::TakePage(Paging& paging, const kv::ReadResult& result, Duration invoked) {
  kv::ScanPage asked = std::move(paging.left.back());
  paging.left.pop_back();
  if (const sharding::Slot last = result.arc.value().last; last < asked.slots->last) {
    paging.left.push_back(asked);
    paging.left.back().slots->first.value = last.value + 1;
    asked.slots->last = last;
  }
  ScannedPage page{invoked, {asked.from, asked.to}, *asked.slots};
  if (result.resume_key.has_value()) {
    (asked.reverse ? page.range.from : page.range.to) = *result.resume_key;
    (asked.reverse ? asked.to : asked.from) = *result.resume_key;
    if (result.rows.size() < asked.max_rows) run_.record.Mark("txn.page_ended_at_lock");
    paging.left.push_back(std::move(asked));
  }
  for (const std::optional<kv::Row>& row : result.rows) {
    if (!page.Covers(row->key) || !paging.rows.emplace(row->key, *row).second) {
      run_.record.Fail("answer: a page should not have " + row->key);
    }
    page.rows[row->key] = *row;
  }
  paging.on_page(page);
}

}  // namespace flotilla::simulation
