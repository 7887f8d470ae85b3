#include "kv/sessions/sessions.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

// One entry deletes about this many rows of expired sessions; after an outage thousands may be due.
// The number is part of the log's meaning, so all replicas must agree on it.
FLOTILLA_LIMIT(size_t, kExpiredRowsPerEntry, 1000, 100);

template <typename Answers>
auto FindSequence(Answers& answers, uint64_t sequence) {
  // Nearly every write is newer than all before it.
  if (answers.empty() || answers.back().sequence < sequence) return answers.end();
  return std::lower_bound(
      answers.begin(), answers.end(), sequence,
      [](const auto& answer, uint64_t wanted) { return answer.sequence < wanted; });
}

// The session's row for the entry, which must exist.
auto FindRow(auto& rows, LogIndex entry) {
  const auto row = std::ranges::lower_bound(rows, entry, {}, [](auto& held) { return held.entry; });
  FLOTILLA_CHECK(row != rows.end() && row->entry == entry);
  return row;
}

}  // namespace

void Sessions::BeginEntry(LogIndex entry, Duration time, PendingRows& rows) {
  FLOTILLA_CHECK_GT(entry, entry_);
  FLOTILLA_CHECK(time >= time_);
  entry_ = entry;
  time_ = time;
  size_t deleted = 0;
  while (!by_use_.empty() && Expired(by_use_.front()) && deleted < kExpiredRowsPerEntry) {
    deleted += Forget(by_use_.begin(), rows);
  }
}

void Sessions::EndEntry(PendingRows& rows) {
  for (auto at = by_use_.rbegin(); at != by_use_.rend() && at->used_entry_ == entry_; ++at) {
    Session& session = *at;
    FLOTILLA_CHECK(!session.rows_.empty() && session.rows_.back().entry == entry_);
    std::string row = EncodeSessionRow({.position = session.used_position_,
                                        .time = session.used_time_,
                                        .acknowledged_below = session.acknowledged_below_,
                                        .answers = session.new_answers_,
                                        .user = UnlessAnonymous(session.user_)});
    // Its memory goes as well: there may be thousands of sessions.
    session.new_answers_ = std::string();
    session.rows_.back().bytes = row.size();
    session.bytes_ += row.size();
    usage_.Add(session.user_, {.bytes = row.size()});
    session.rows_.back().unwritten = std::move(row);
  }
  while (usage_.total().bytes > limits_.max_bytes && by_use_.size() > 1) Evict(&Usage::bytes, rows);
  read_row_key_.clear();
  read_row_.clear();
}

void Sessions::EndBatch(PendingRows& rows) {
  // The sessions that the batch has used come last, and so do their new rows.
  for (auto session = by_use_.rbegin();
       session != by_use_.rend() && !session->rows_.back().unwritten.empty(); ++session) {
    auto& held = session->rows_;
    for (auto row = held.rbegin(); row != held.rend() && !row->unwritten.empty(); ++row) {
      rows.Put(SessionRowKey(session->token_, row->entry), std::exchange(row->unwritten, {}));
    }
  }
}

void Sessions::Open(const SessionToken& token, uint32_t position, PendingRows& rows,
                    std::string_view user) {
  while (!by_use_.empty() && by_use_.size() >= limits_.max_sessions) Evict(&Usage::count, rows);
  by_use_.emplace_back();
  by_use_.back().token_ = token;
  by_use_.back().user_ = user;
  usage_.Add(by_use_.back().user_, {.count = 1});
  const auto session = std::prev(by_use_.end());
  by_token_.emplace(token, session);
  MarkUsed(session, position, rows);
}

bool Sessions::IsNew(const SessionToken& token) const {
  if (!token.is_cluster_wide() || by_token_.contains(token)) return false;
  const auto is_above = [&](uint8_t user_hash) {
    const auto watermark = watermarks_.find({token.shard, user_hash});
    return watermark == watermarks_.end() || token.index > watermark->second;
  };
  return is_above(0) && is_above(token.user_hash());
}

absl::Status Sessions::Adopt(const SessionToken& token, uint32_t position,
                             uint64_t acknowledged_below, std::string_view answers,
                             PendingRows& rows) {
  if (by_token_.contains(token)) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<StoredAnswer> listed, ListAnswers(answers));
  Open(token, position, rows);
  Session* const session = Use(token, position, acknowledged_below, rows);
  for (const StoredAnswer& answer : listed) {
    if (answer.sequence < acknowledged_below || HoldsAnswer({token, answer.sequence})) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const CommandResult result, DecodeAnswer(answers, answer));
    Record(session, answer.sequence, result);
  }
  return absl::OkStatus();
}

Session* Sessions::Use(const SessionToken& token, uint32_t position, uint64_t acknowledged_below,
                       PendingRows& rows) {
  const auto found = by_token_.find(token);
  if (found == by_token_.end() || Expired(*found->second)) return nullptr;
  const ByUse::iterator session = found->second;
  if (session->used_entry_ != entry_) MarkUsed(session, position, rows);
  Acknowledge(&*session, acknowledged_below, rows);
  return &*session;
}

Session* Sessions::UseOrOpen(const SessionToken& token, uint32_t position,
                             uint64_t acknowledged_below, PendingRows& rows,
                             std::string_view user) {
  if (IsNew(token)) Open(token, position, rows, user);
  return Use(token, position, acknowledged_below, rows);
}

void Sessions::Close(Session* session, PendingRows& rows) {
  Forget(by_token_.at(session->token_), rows);
}

bool Sessions::Expired(const Session& session) const {
  return time_ - session.used_time_ > limits_.idle_expiry;
}

void Sessions::MarkUsed(ByUse::iterator session, uint32_t position, PendingRows& rows) {
  FLOTILLA_DCHECK(session->new_answers_.empty());
  session->used_entry_ = entry_;
  session->used_position_ = position;
  session->used_time_ = time_;
  by_use_.splice(by_use_.end(), by_use_, session);
  // A row without answers was only there to be the newest.
  auto& held = session->rows_;
  if (!held.empty() && held.back().unacknowledged == 0) {
    DropRow(&*session, std::prev(held.end()), rows);
  }
  held.push_back({.entry = entry_});
}

void Sessions::Acknowledge(Session* session, uint64_t below, PendingRows& rows) {
  // An older request may come late.
  if (below <= session->acknowledged_below_) return;
  session->acknowledged_below_ = below;
  auto& answers = session->answers_;
  while (!answers.empty() && answers.front().sequence < below) {
    ReleaseAnswer(session, answers.front().entry, rows);
    answers.pop_front();
  }
}

void Sessions::ReleaseAnswer(Session* session, LogIndex entry, PendingRows& rows) {
  const auto row = FindRow(session->rows_, entry);
  FLOTILLA_CHECK(row->unacknowledged > 0);
  --row->unacknowledged;
  if (row->unacknowledged == 0 && entry != session->used_entry_) DropRow(session, row, rows);
}

void Sessions::DropRow(Session* session, const std::deque<Session::HeldRow>::iterator& row,
                       PendingRows& rows) {
  FLOTILLA_CHECK_EQ(row->unacknowledged, 0U);
  FLOTILLA_CHECK_LE(row->bytes, session->bytes_);
  if (row->unwritten.empty()) rows.Delete(SessionRowKey(session->token_, row->entry));
  session->bytes_ -= row->bytes;
  usage_.Remove(session->user_, {.bytes = row->bytes});
  session->rows_.erase(row);
}

void Sessions::Evict(uint64_t Usage::*measure, PendingRows& rows) {
  Forget(std::ranges::find(by_use_, usage_.Largest(measure), &Session::user_), rows);
}

size_t Sessions::Forget(ByUse::iterator session, PendingRows& rows) {
  const size_t count = session->rows_.size();
  for (const Session::HeldRow& row : session->rows_) {
    if (row.unwritten.empty()) rows.Delete(SessionRowKey(session->token_, row.entry));
  }
  const SessionToken& token = session->token_;
  // An evicted session may be young, and must not invalidate the tokens of other users.
  const WatermarkId id{token.shard, Expired(*session) ? uint8_t{0} : token.user_hash()};
  if (token.is_cluster_wide() && token.index > watermarks_[id]) {
    watermarks_[id] = token.index;
    rows.Put(WatermarkRowKey(id), EncodeWatermarkRow(token.index));
  }
  usage_.Remove(session->user_, {1, session->bytes_});
  by_token_.erase(session->token_);
  by_use_.erase(session);
  FLOTILLA_CHECK(!by_use_.empty() || usage_.total() == Usage());
  return count;
}

absl::StatusOr<std::optional<CommandResult>> Sessions::FindAnswer(const Session& session,
                                                                  uint64_t sequence,
                                                                  const PendingRows& rows,
                                                                  EntryBudget& budget) {
  const auto held = FindSequence(session.answers_, sequence);
  if (held == session.answers_.end() || held->sequence != sequence) return std::nullopt;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view answers,
                            AnswersOf(session, held->entry, rows, budget));
  FLOTILLA_ASSIGN_OR_RETURN(CommandResult answer,
                            DecodeAnswer(answers, {.sequence = sequence, .offset = held->offset}));
  budget.SpendOnReplay(answer);
  return answer;
}

absl::StatusOr<std::string_view> Sessions::AnswersOf(const Session& session, LogIndex entry,
                                                     const PendingRows& rows, EntryBudget& budget) {
  if (entry == entry_) return session.new_answers_;
  std::string key = SessionRowKey(session.token_, entry);
  if (key != read_row_key_) {
    std::optional<std::string> row = FindRow(session.rows_, entry)->unwritten;
    if (row->empty()) {
      FLOTILLA_ASSIGN_OR_RETURN(row, rows.Get(key));
    }
    if (!row.has_value()) return absl::DataLossError("a session row is missing");
    budget.Spend(row->size());
    read_row_ = *std::move(row);
    read_row_key_ = std::move(key);
  }
  FLOTILLA_ASSIGN_OR_RETURN(const SessionRow row, DecodeSessionRow(read_row_));
  return row.answers;
}

bool Sessions::HoldsAnswer(const WriteIdentity& identity) const {
  const auto found = identity.session ? by_token_.find(*identity.session) : by_token_.end();
  if (found == by_token_.end()) return false;
  const auto& answers = found->second->answers_;
  const auto held = FindSequence(answers, identity.sequence);
  return held != answers.end() && held->sequence == identity.sequence;
}

bool Sessions::HasRoom(const Session& session, bool ignores_bytes, size_t promised_answers) const {
  return session.answers_.size() + promised_answers < limits_.max_results_per_session &&
         (ignores_bytes ||
          session.bytes_ + session.new_answers_.size() < limits_.max_bytes_per_session);
}

void Sessions::Record(Session* session, uint64_t sequence, const CommandResult& result) {
  // The answer goes into the row of this entry.
  FLOTILLA_CHECK_EQ(session->used_entry_, entry_);
  auto& answers = session->answers_;
  const auto at = FindSequence(answers, sequence);
  FLOTILLA_CHECK(at == answers.end() || at->sequence != sequence);
  const size_t offset = session->new_answers_.size();
  AppendAnswer(session->new_answers_, sequence, result);
  answers.insert(at, {.sequence = sequence, .entry = entry_, .offset = offset});
  ++session->rows_.back().unacknowledged;
}

absl::Status Sessions::Load(const storage::StateReader& state) {
  const std::unique_ptr<storage::RowIterator> rows = state.NewIterator();
  const std::string end = SessionRowsEnd();
  for (rows->Seek(SessionRowsBegin()); rows->Valid() && rows->key() < end; rows->Next()) {
    FLOTILLA_RETURN_IF_ERROR(LoadRow(rows->key(), rows->value()));
  }
  // The watermarks follow the sessions.
  for (; rows->Valid() && rows->key() < WatermarkRowsEnd(); rows->Next()) {
    FLOTILLA_ASSIGN_OR_RETURN(const Watermark watermark,
                              DecodeWatermarkRow(rows->key(), rows->value()));
    watermarks_[watermark.id] = watermark.index;
  }
  FLOTILLA_RETURN_IF_ERROR(rows->status());
  FinishLoad();
  return absl::OkStatus();
}

void Sessions::CopyFrom(const Sessions& other) {
  by_use_ = other.by_use_;
  by_token_.clear();
  for (auto at = by_use_.begin(); at != by_use_.end(); ++at) by_token_.emplace(at->token_, at);
  watermarks_ = other.watermarks_;
  usage_ = other.usage_;
}

// Rows come by session, and for each by entry, so that the newest row of a session is its last.
absl::Status Sessions::LoadRow(std::string_view key, std::string_view value) {
  FLOTILLA_ASSIGN_OR_RETURN(const SessionRowId id, DecodeSessionRowKey(key));
  FLOTILLA_ASSIGN_OR_RETURN(const SessionRow row, DecodeSessionRow(value));
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<StoredAnswer> answers, ListAnswers(row.answers));
  if (by_use_.empty() || by_use_.back().token_ != id.token) {
    by_use_.emplace_back();
    by_use_.back().token_ = id.token;
    by_use_.back().user_ = row.user.value_or("");
    usage_.Add(by_use_.back().user_, {.count = 1});
    by_token_.emplace(id.token, std::prev(by_use_.end()));
  }
  Session& session = by_use_.back();
  session.acknowledged_below_ = row.acknowledged_below;
  session.used_entry_ = id.entry;
  session.used_position_ = row.position;
  session.used_time_ = row.time;
  session.rows_.push_back({.entry = id.entry, .bytes = value.size()});
  session.bytes_ += value.size();
  usage_.Add(session.user_, {.bytes = value.size()});
  for (const StoredAnswer& answer : answers) {
    session.answers_.push_back(
        {.sequence = answer.sequence, .entry = id.entry, .offset = answer.offset});
  }
  return absl::OkStatus();
}

void Sessions::FinishLoad() {
  by_use_.sort([](const Session& a, const Session& b) {
    return std::tie(a.used_entry_, a.used_position_) < std::tie(b.used_entry_, b.used_position_);
  });
  for (Session& session : by_use_) {
    auto& answers = session.answers_;
    std::sort(answers.begin(), answers.end(),
              [](const auto& a, const auto& b) { return a.sequence < b.sequence; });
    answers.erase(answers.begin(), FindSequence(answers, session.acknowledged_below_));
    for (const Session::HeldAnswer& answer : answers) {
      const auto row = std::lower_bound(
          session.rows_.begin(), session.rows_.end(), answer.entry,
          [](const Session::HeldRow& held, LogIndex wanted) { return held.entry < wanted; });
      ++row->unacknowledged;
    }
  }
}

}  // namespace flotilla::kv
