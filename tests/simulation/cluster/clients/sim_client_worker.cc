#include "tests/simulation/cluster/clients/sim_client_worker.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "client/fanout/fan_out.h"
#include "tests/simulation/cluster/clients/call_notes.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// Where a link takes one call at a time and syncs are slow, a dozen shards need so long for a call
// that goes to all of them, however often it is tried.
constexpr Duration kTimeForAllShards = std::chrono::seconds(2);
// By how much a call may outlive its deadline: timers are late in the simulator, too.
constexpr Duration kLatenessMax = milliseconds(300);

// What a correct library never has to say about calls like these.
bool IsDefect(const Status& status) {
  static const std::set<std::string> kDefects = {"INVALID_REQUEST",    "PERMISSION_DENIED",
                                                 "SEQUENCE_FORGOTTEN", "INTERNAL",
                                                 "UNSUPPORTED",        "SESSION_WINDOW_FULL"};
  return kDefects.contains(status.reason());
}

// By the numbers of client::Operation.
constexpr const char* kOperationNames[] = {"get",          "batch_get", "scan",      "put",
                                           "delete",       "cas",       "increment", "append",
                                           "delete_range", "batch",     "txn",       ""};

}  // namespace

SimClientWorker::SimClientWorker(const Surroundings& surroundings, Random random)
    : surroundings_(surroundings),
      random_(random),
      process_(surroundings.next_process++),
      source_(surroundings.options, surroundings.history, random_.Split(), process_) {}

void SimClientWorker::Next() {
  resting_ = stopped_ && demands_.empty();
  if (resting_) return;
  if (stopped_) return Ask(Meet(demands_.front()));
  if (surroundings_.options.idle_mean > Duration::zero() && !unsure_) {
    return NextWhenIdleTimeIsOver();
  }
  // Whoever writes on and on while nobody answers leaves a history behind that tells little.
  const bool waits = unsure_ && !random_.Chance(1, 20);
  Ask(waits ? source_.Read(random_.Pick(surroundings_.options.registers)) : source_.Next());
}

// The worker idles in short rests, so that it soon notices a stop.
void SimClientWorker::NextWhenIdleTimeIsOver() {
  const Duration now = surroundings_.world.now();
  if (now < idle_until_ && !source_.has_delete_to_verify()) return Rest();
  idle_until_ = now + random_.Exponential(surroundings_.options.idle_mean);
  Ask(source_.NextOfAllShards());
}

Question SimClientWorker::Meet(const Demand& demand) {
  switch (demand.kind) {
    case Demand::Kind::kRead:
      return source_.Read(demand.key);
    case Demand::Kind::kWrite:
      return source_.Write(demand.key);
    case Demand::Kind::kScan:
      return source_.Scan();
    case Demand::Kind::kBatch:
      return source_.Batch();
    case Demand::Kind::kTransaction:
      return source_.Transact();
    case Demand::Kind::kReadMany:
      return source_.ReadMany();
    case Demand::Kind::kDeleteRange:
      return source_.DeleteRange();
  }
  return source_.Next();
}

void SimClientWorker::DoAll(std::vector<Demand> demands) {
  demands_.assign(demands.begin(), demands.end());
  resting_ = false;
  Rest();
}

void SimClientWorker::Rest() {
  const Duration time = random_.Exponential(surroundings_.options.think_mean);
  surroundings_.executor.PostAt(surroundings_.clock.Now() + time, [this] { Next(); });
}

void SimClientWorker::Ask(Question question) {
  client::Call call;
  Duration timeout = surroundings_.options.timeout;
  const bool must_succeed = !demands_.empty();
  if (must_succeed && client::NeedsFanOut(question.operation)) {
    timeout = std::max(timeout, kTimeForAllShards);
  }
  call.operation = question.operation;
  call.level = question.level;
  call.deadline = surroundings_.clock.Now() + timeout;
  // A header of its own, now and then.
  if (random_.Chance(1, 8)) call.traceparent = "trace " + std::to_string(process_);
  call.done = [this, deadline = call.deadline](const StatusOr<client::Result>& answer) {
    const Duration late = surroundings_.clock.Now() - deadline;
    if (late > kLatenessMax) {
      surroundings_.record.Fail("a call ends " + std::to_string(late.count()) +
                                " ns after its deadline");
    }
    OnAnswer(answer);
  };
  asked_ = std::move(question);
  invoked_ = surroundings_.world.now();
  surroundings_.core.Execute(std::move(call));
}

void SimClientWorker::OnAnswer(const StatusOr<client::Result>& answer) {
  OpFate fate = OpFate::kOk;
  if (!answer.ok()) {
    NoteError(answer.status());
    // What happened for certain, but with which result nobody knows, may at least have happened.
    const bool not_applied = asked_->bad || answer.status().outcome() == Outcome::kNotApplied;
    if (!TakeRefusal(answer.status())) fate = not_applied ? OpFate::kFail : OpFate::kInfo;
  } else if (asked_->bad) {
    surroundings_.record.Fail("a request that must be refused is answered");
  }
  surroundings_.record.Mark(fate == OpFate::kOk     ? "client.ok"
                            : fate == OpFate::kFail ? "client.fail"
                                                    : "client.info");
  if (answer.ok()) MarkAnswer();
  if (fate == OpFate::kOk && !demands_.empty()) demands_.pop_front();
  Record(fate, answer.ok() ? &*answer : nullptr, answer.ok() ? Status() : answer.status());
  if (fate != OpFate::kFail) unsure_ = fate == OpFate::kInfo;
  // Whose call never ends, does no other.
  if (fate == OpFate::kInfo) process_ = surroundings_.next_process++;
  Rest();
}

bool SimClientWorker::TakeRefusal(const Status& status) {
  if (RefusalOf(status) == Refusal::kNone) return false;
  surroundings_.record.Mark("client.refused." + status.reason());
  return true;
}

void SimClientWorker::NoteError(const Status& status) {
  RunRecord& record = surroundings_.record;
  record.Mark("client.error." + status.reason());
  if (record.tracing()) {
    record.Trace("process " + std::to_string(process_) + ": " + status.ToString());
  }
  if (status.reason() == reason::kSessionUnknown) record.Mark("client.session_lost");
  const bool deserved = asked_->bad && status.reason() == reason::kInvalidRequest;
  if (deserved) record.Mark("client.bad_request_refused");
  if (IsDefect(status) && !deserved) record.Fail("a client is told: " + status.ToString());
}

void SimClientWorker::MarkAnswer() {
  std::string mark = std::string("client.") + kOperationNames[asked_->operation.index()];
  if (const auto* scan = std::get_if<client::Scan>(&asked_->operation)) {
    if (scan->count_only) mark += ".count";
    if (scan->keys_only) mark += ".keys";
    if (!scan->page_token.empty()) surroundings_.record.Mark("client.scan_resumed");
  }
  const bool many_slots = std::holds_alternative<client::BatchGet>(asked_->operation) &&
                          client::NeedsFanOut(asked_->operation);
  if (many_slots) mark += ".spread";
  if (asked_->level == ReadLevel::kStale) mark += ".stale";
  surroundings_.record.Mark(mark);
}

void SimClientWorker::Record(OpFate fate, const client::Result* answer, const Status& status) {
  CallNotes notes = NotesOf(*asked_, answer, surroundings_.options);
  if (!notes.defect.empty()) surroundings_.record.Fail(notes.defect);
  if (notes.next_page.has_value()) source_.GoOnWith(*std::move(notes.next_page));
  asked_.reset();
  const bool several = notes.calls.size() > 1;
  for (HistoryCall& call : notes.calls) {
    // As calls at the same time, by logical clients of their own.
    call.process = several ? surroundings_.next_process++ : process_;
    Add(std::move(call), fate, status);
  }
}

void SimClientWorker::Add(HistoryCall call, OpFate fate, const Status& status) {
  call.Stamp(fate, invoked_, surroundings_.world.now());
  if (!status.ok()) {
    call.error = std::string(ToString(status.code())) + " " + status.reason();
    call.refusal = RefusalOf(status);
    call.refused_operation = RefusedOperationOf(status);
  }
  source_.Learn(call);
  surroundings_.history.Add(std::move(call));
}

void SimClientWorker::Abandon() {
  if (!asked_.has_value()) return;
  const bool changes_nothing = asked_->bad || !client::IsWrite(asked_->operation);
  Record(changes_nothing ? OpFate::kFail : OpFate::kInfo, nullptr,
         Status(StatusCode::kCancelled, "the client died", reason::kClientClosed));
}

}  // namespace flotilla::simulation
