#include "tests/simulation/cluster/clients/call_notes.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <utility>
#include <variant>

#include "base/check.h"
#include "sharding/page_token.h"

namespace flotilla::simulation {

namespace {

RowCondition Note(const Condition& condition) {
  static constexpr RowCondition::Kind kKinds[] = {
      RowCondition::Kind::kAbsent, RowCondition::Kind::kExists, RowCondition::Kind::kVersion,
      RowCondition::Kind::kValue};
  return {.kind = kKinds[static_cast<size_t>(condition.kind) - 1],
          .key = condition.key,
          .version = condition.version,
          .value = condition.value};
}

Operation Note(const Mutation& mutation) {
  switch (mutation.kind) {
    case Mutation::Kind::kPut:
      return {.key = mutation.key, .kind = OpKind::kWrite, .argument = mutation.value};
    case Mutation::Kind::kDelete:
      return {.key = mutation.key, .kind = OpKind::kDelete};
    case Mutation::Kind::kIncrement:
      return {.key = mutation.key,
              .kind = OpKind::kIncrement,
              .argument = std::to_string(mutation.delta)};
    case Mutation::Kind::kAppend:
      return {.key = mutation.key, .kind = OpKind::kAppend, .argument = mutation.value};
    case Mutation::Kind::kGet:
    case Mutation::Kind::kExpire:
    case Mutation::Kind::kSetValue:
      break;
  }
  FLOTILLA_CHECK_MSG(false, "only the callers of the store world send this operation");
}

std::vector<Operation> Note(const std::vector<Mutation>& mutations) {
  std::vector<Operation> operations;
  operations.reserve(mutations.size());
  for (const Mutation& mutation : mutations) operations.push_back(Note(mutation));
  return operations;
}

void NoteRow(const Entry& row, Operation& read) {
  read.value = row.value;
  read.version = row.version;
  read.created_version = row.created_version;
}

// Whether all keys of the range have one hash tag.
bool IsOfOneSlot(const KeyRange& range) {
  const std::string_view tag = TagOf(range.from);
  if (tag.size() == range.from.size() || range.to.empty()) return false;
  const std::string head(range.from.data(), tag.data() + tag.size() + 1);
  return range.to <= KeyRange::Prefix(head).to;
}

class Notes {
 public:
  Notes(const Question& asked, const client::Result* answer, const WorkloadOptions& workload)
      : stale_(asked.level == ReadLevel::kStale), answer_(answer), workload_(workload) {
    std::visit(*this, asked.operation);
  }

  CallNotes Take() { return std::move(notes_); }

  void operator()(const client::Get& get) {
    Operation& read = Single({.key = get.key, .kind = OpKind::kRead});
    const auto* got = Answer<GetResult>();
    if (got == nullptr) return;
    if (got->version != 0) NoteRow(*got, read);
    if (got->version != 0 && got->key != get.key) notes_.defect = "a read gives another key's row";
    read.stale = stale_;
    read.lag = got->lag;
  }

  void operator()(const client::Put& put) {
    Operation& write = Single({.key = put.key, .kind = OpKind::kWrite, .argument = put.value});
    if (const auto* done = Answer<PutResult>()) write.version = done->version;
  }

  void operator()(const client::Delete& del) {
    Operation& gone = Single({.key = del.key, .kind = OpKind::kDelete});
    const auto* done = Answer<DeleteResult>();
    if (done == nullptr) return;
    gone.held = done->found;
    gone.version = done->version;
  }

  void operator()(const client::CompareAndSwap& cas) {
    Operation& swap = Single({.key = cas.condition.key,
                              .kind = OpKind::kCas,
                              .argument = cas.value,
                              .condition = Note(cas.condition)});
    const auto* done = Answer<CasResult>();
    if (done == nullptr) return;
    swap.held = done->swapped;
    swap.version = done->version;
    swap.saw = !done->swapped;
    if (swap.saw) swap.value = done->current;
  }

  void operator()(const client::Increment& increment) {
    Operation& sum = Single({.key = increment.key,
                             .kind = OpKind::kIncrement,
                             .argument = std::to_string(increment.delta)});
    const auto* done = Answer<IncrementResult>();
    if (done == nullptr) return;
    sum.value = std::to_string(done->value);
    sum.version = done->version;
  }

  void operator()(const client::Append& append) {
    Operation& longer =
        Single({.key = append.key, .kind = OpKind::kAppend, .argument = append.value});
    if (const auto* done = Answer<AppendResult>()) longer.version = done->version;
  }

  void operator()(const client::Batch& batch) {
    HistoryCall& call = notes_.calls.emplace_back();
    call.kind = CallKind::kBatch;
    call.operations = Note(batch.mutations);
    if (const auto* done = Answer<BatchResult>()) NoteResults(done->results, call.operations);
  }

  void operator()(const client::Txn& txn) {
    HistoryCall& call = notes_.calls.emplace_back();
    call.kind = CallKind::kTransaction;
    for (const Condition& condition : txn.transaction.conditions) {
      call.conditions.push_back(Note(condition));
    }
    call.operations = Note(txn.transaction.then);
    call.otherwise = Note(txn.transaction.otherwise);
    const auto* done = Answer<TxnResult>();
    if (done == nullptr) return;
    call.held = done->conditions_held;
    NoteResults(done->results, call.ran());
  }

  // Keys of one slot are read in one state.
  void operator()(const client::BatchGet& get) {
    const auto* got = Answer<BatchGetResult>();
    if (got != nullptr && got->entries.size() != get.keys.size()) {
      notes_.defect = "a batch of gets is answered with another number of rows";
      return;
    }
    std::map<std::string_view, HistoryCall> slots;
    for (size_t i = 0; i < get.keys.size(); ++i) {
      HistoryCall& call = slots[TagOf(get.keys[i])];
      call.kind = CallKind::kReadMany;
      Operation& read = call.operations.emplace_back();
      read.key = get.keys[i];
      if (got == nullptr) continue;
      read.stale = stale_;
      read.lag = got->lag;
      if (!got->entries[i].has_value()) continue;
      NoteRow(*got->entries[i], read);
      if (got->entries[i]->key != read.key) notes_.defect = "rows of a batch are out of order";
    }
    for (auto& [tag, call] : slots) notes_.calls.push_back(std::move(call));
  }

  void operator()(const client::Scan& scan) {
    HistoryCall& call = notes_.calls.emplace_back();
    call.kind = CallKind::kScan;
    call.from = scan.range.from;
    call.to = scan.range.to;
    call.reverse = scan.reverse;
    const auto* page = Answer<ScanPage>();
    if (page == nullptr) return;
    const std::optional<KeyRange> covered = Covered(scan, page->next_page_token);
    if (!covered.has_value()) return;
    call.from = covered->from;
    call.to = covered->to;
    if (scan.count_only) {
      NoteCount(*page, *covered, call);
    } else {
      NoteRows(scan, *page, *covered, call);
    }
    if (page->next_page_token.empty()) return;
    client::Scan next = scan;
    next.page_token = page->next_page_token;
    if (next.limit != 0) next.limit -= std::min<uint64_t>(next.limit, page->entries.size());
    if (scan.limit == 0 || next.limit != 0) notes_.next_page = std::move(next);
  }

  void operator()(const client::DeleteRange& range) {
    const auto* done = Answer<DeleteRangeResult>();
    const KeyRange left{StartOf(range.range, false, range.page_token), range.range.to};
    std::string next;
    if (done != nullptr && !done->next_page_token.empty()) {
      next = StartOf(range.range, false, done->next_page_token);
      client::DeleteRange page = range;
      page.page_token = done->next_page_token;
      notes_.next_page = std::move(page);
    }
    if (done != nullptr && IsOfOneSlot(left)) return NoteDeletedPage(range, left, *done, next);
    for (const std::string& key : workload_.AllKeys()) {
      if (key < left.from || (!left.to.empty() && key >= left.to)) continue;
      Operation& gone = Single({.key = key, .kind = OpKind::kDelete, .blind = true});
      if (done == nullptr) continue;
      // Some shards may have gone further than the page.
      if (!next.empty() && key >= next) notes_.calls.back().fate = OpFate::kOver;
      if (done->deleted == 0) gone.held = gone.blind = false;
    }
  }

  void operator()(const client::OpenSession&) {}
  void operator()(const client::Redis&) {}
  void operator()(const client::GrantLease&) {}
  void operator()(const client::RenewLease&) {}
  void operator()(const client::LeasePut&) {}
  void operator()(const client::RevokeLease&) {}
  void operator()(const client::GetLease&) {}
  void operator()(const client::AcquireLock&) {}

 private:
  template <typename Result>
  const Result* Answer() {
    if (answer_ == nullptr) return nullptr;
    const auto* result = std::get_if<Result>(answer_);
    if (result == nullptr) notes_.defect = "the answer is to another question";
    return result;
  }

  Operation& Single(Operation operation) {
    HistoryCall& call = notes_.calls.emplace_back();
    call.operations.push_back(std::move(operation));
    return call.operations.back();
  }

  void NoteResults(const std::vector<MutationResult>& results, std::vector<Operation>& ran) {
    if (results.size() != ran.size()) {
      notes_.defect = "an atomic write is answered with another number of results";
      return;
    }
    for (size_t i = 0; i < results.size(); ++i) {
      ran[i].version = results[i].version;
      if (ran[i].kind == OpKind::kIncrement) ran[i].value = std::to_string(results[i].number);
      if (ran[i].kind == OpKind::kDelete) ran[i].held = !results[i].not_found;
    }
  }

  // The key that a token names; the range's own beginning where there is none.
  std::string StartOf(const KeyRange& range, bool reverse, const std::string& token) {
    if (token.empty()) return reverse ? range.to : range.from;
    const auto key =
        sharding::DecodePageToken(token, sharding::RangeFingerprint(range.from, range.to, reverse));
    if (!key.ok()) notes_.defect = "a page token is wrong: " + std::string(key.status().message());
    return key.value_or("");
  }

  // All keys of this range were looked at.
  std::optional<KeyRange> Covered(const client::Scan& scan, const std::string& next) {
    KeyRange covered = scan.range;
    (scan.reverse ? covered.to : covered.from) = StartOf(scan.range, scan.reverse, scan.page_token);
    if (!next.empty()) {
      (scan.reverse ? covered.from : covered.to) = StartOf(scan.range, scan.reverse, next);
    }
    const bool goes_back = !covered.to.empty() && covered.to < covered.from;
    if (goes_back) notes_.defect = "a page of a scan ends before it begins";
    return notes_.defect.empty() ? std::optional(covered) : std::nullopt;
  }

  void NoteCount(const ScanPage& page, const KeyRange& covered, HistoryCall& call) {
    if (!page.entries.empty()) notes_.defect = "who asks for a count gets rows";
    if (IsOfOneSlot(covered)) {
      call.operations.push_back({.key = covered.from,
                                 .kind = OpKind::kCount,
                                 .argument = covered.to,
                                 .value = std::to_string(page.count),
                                 .stale = stale_,
                                 .lag = page.lag});
    } else {
      call.counts.push_back(
          {.from = covered.from, .to = covered.to, .count = page.count, .stale = stale_});
    }
  }

  // A read of each key that the page tells of, also of those that are absent.
  void NoteRows(const client::Scan& scan, const ScanPage& page, const KeyRange& covered,
                HistoryCall& call) {
    const uint64_t most = std::min(scan.page_size == 0 ? UINT64_MAX : scan.page_size,
                                   scan.limit == 0 ? UINT64_MAX : scan.limit);
    if (page.entries.size() > most) notes_.defect = "a page has more rows than were asked for";
    std::map<std::string, const Entry*> rows;
    for (const Entry& row : page.entries) {
      const bool in_range = row.key >= covered.from && (covered.to.empty() || row.key < covered.to);
      const bool in_order = call.rows.empty() || (scan.reverse ? row.key < call.rows.back().first
                                                               : row.key > call.rows.back().first);
      if (!in_range || !in_order) {
        notes_.defect = "a scan does not stay in order or range at " + row.key;
      }
      if (scan.keys_only && !row.value.empty()) notes_.defect = "who asks for keys gets values";
      call.rows.emplace_back(row.key, row.value);
      rows[row.key] = &row;
    }
    std::vector<std::string> keys = workload_.AllKeys();
    for (const auto& [key, row] : rows) keys.push_back(key);
    for (const std::string& key : std::set<std::string>(keys.begin(), keys.end())) {
      if (key < covered.from || (!covered.to.empty() && key >= covered.to)) continue;
      Operation& read = call.operations.emplace_back();
      read.key = key;
      read.keys_only = scan.keys_only;
      read.stale = stale_;
      read.lag = page.lag;
      if (const auto row = rows.find(key); row != rows.end()) NoteRow(*row->second, read);
    }
  }

  void NoteDeletedPage(const client::DeleteRange& range, const KeyRange& left,
                       const DeleteRangeResult& done, const std::string& next) {
    const uint64_t most = range.page_size == 0
                              ? workload_.delete_range_max
                              : std::min<uint64_t>(range.page_size, workload_.delete_range_max);
    if (done.deleted > most) notes_.defect = "more keys are deleted than were to be";
    if (!next.empty() && done.deleted == 0) notes_.defect = "a page of a delete does nothing";
    Single({.key = left.from,
            .kind = OpKind::kDeleteRange,
            .argument = left.to,
            .value = std::to_string(done.deleted),
            .next = next});
  }

  const bool stale_;
  const client::Result* const answer_;
  const WorkloadOptions& workload_;
  CallNotes notes_;
};

}  // namespace

CallNotes NotesOf(const Question& asked, const client::Result* answer,
                  const WorkloadOptions& workload) {
  return Notes(asked, answer, workload).Take();
}

Refusal RefusalOf(const Status& status) {
  if (status.outcome() != Outcome::kNotApplied) return Refusal::kNone;
  if (status.reason() == reason::kNotANumber) return Refusal::kNotANumber;
  if (status.reason() == "NUMBER_OVERFLOW") return Refusal::kOverflow;
  if (status.reason() == "VALUE_TOO_LARGE") return Refusal::kTooLarge;
  return Refusal::kNone;
}

size_t RefusedOperationOf(const Status& status) {
  static constexpr std::string_view kBefore = "(operation ";
  const size_t at = status.message().find(kBefore);
  if (at == std::string::npos) return 0;
  return std::strtoull(status.message().c_str() + at + kBefore.size(), nullptr, 10);
}

}  // namespace flotilla::simulation
