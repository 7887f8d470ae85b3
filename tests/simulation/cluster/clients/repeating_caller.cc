#include "tests/simulation/cluster/clients/repeating_caller.h"

#include <utility>
#include <variant>

#include "client/fanout/fan_out.h"
#include "client/wire/wire_codec.h"
#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/cluster/clients/call_notes.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// Somebody who died never answers.
constexpr Duration kPatience = milliseconds(1'100);
constexpr Duration kPauseMean = milliseconds(50);
constexpr int kTriesMax = 6;

Status StatusOf(const client::ServerError& error) {
  return Status({.code = error.code,
                 .message = error.message,
                 .reason = client::ToString(error.reason),
                 .outcome = error.outcome});
}

// Whether the answer is said to be that of an earlier try; the answer does not say so any more.
bool TakeReplayed(v1::PipelineResult& result) {
  const google::protobuf::Reflection* reflection = v1::PipelineResult::GetReflection();
  const auto* one_of = v1::PipelineResult::GetDescriptor()->FindOneofByName("result");
  const auto* field = reflection->GetOneofFieldDescriptor(result, one_of);
  google::protobuf::Message* answer = reflection->MutableMessage(&result, field);
  const auto* replayed = answer->GetDescriptor()->FindFieldByName("replayed");
  if (replayed == nullptr) return false;
  const bool was = answer->GetReflection()->GetBool(*answer, replayed);
  answer->GetReflection()->ClearField(answer, replayed);
  return was;
}

}  // namespace

RepeatingCaller::RepeatingCaller(Surroundings surroundings, Random random)
    : surroundings_(std::move(surroundings)),
      random_(random),
      says_first_try_(random_.Chance(1, 2)),
      source_(surroundings_.options, surroundings_.history, random_.Split(),
              surroundings_.next_process++) {}

void RepeatingCaller::Stop() {
  stopped_ = true;
  ++turn_;
  const bool open = write_.has_value() && write_->tries > 0 && !write_->answer.has_value();
  if (open) Finish(OpFate::kInfo, nullptr, Status(StatusCode::kCancelled, "the run ends"));
}

void RepeatingCaller::After(Duration mean, void (RepeatingCaller::*what)()) {
  surroundings_.world.After(random_.Exponential(mean), EventKind::kWorld, kWorldNode,
                            [this, what, turn = ++turn_] {
                              if (turn == turn_ && !stopped_) (this->*what)();
                            });
}

void RepeatingCaller::Ask(const v1::PipelineRequest& message,
                          std::function<void(v1::PipelineResult*)> done) {
  auto once = [this, turn = ++turn_, done = std::move(done)](v1::PipelineResult* result) {
    if (turn != turn_ || stopped_) return;
    ++turn_;
    done(result);
  };
  surroundings_.world.After(kPatience, EventKind::kWorld, kWorldNode, [once] { once(nullptr); });
  surroundings_.ask(message, [once](v1::PipelineResult& result) { once(&result); });
}

void RepeatingCaller::Next() {
  write_.reset();
  Question question = source_.Next();
  const bool fits = !question.bad && client::IsWrite(question.operation) &&
                    !client::NeedsFanOut(question.operation);
  if (!fits) return After(milliseconds(1), &RepeatingCaller::Next);
  const std::string* key = client::RoutingKey(question.operation);
  write_ = Write{.question = question, .shard = surroundings_.shard_of(*key)};
  sessions_.contains(write_->shard) ? BeginWrite() : OpenSession();
}

void RepeatingCaller::OpenSession() {
  v1::PipelineRequest message;
  message.mutable_header()->set_shard_id(write_->shard.value());
  message.add_operations()->mutable_open_session();
  Ask(message, [this](v1::PipelineResult* result) {
    if (result == nullptr || !result->has_open_session()) {
      return After(kPauseMean, &RepeatingCaller::Next);
    }
    surroundings_.record.Mark("caller.session_opened");
    sessions_[write_->shard] = {.token = result->open_session().session_token()};
    BeginWrite();
  });
}

void RepeatingCaller::TendSession() {
  const ShardId shard = write_->shard;
  const bool close = random_.Chance(1, 2);
  v1::PipelineRequest message;
  message.mutable_header()->set_shard_id(shard.value());
  message.mutable_header()->set_session_token(write_->token);
  v1::PipelineOperation& operation = *message.add_operations();
  close ? void(operation.mutable_close_session()) : void(operation.mutable_keep_session_alive());
  Ask(message, [this, shard, close](const v1::PipelineResult* result) {
    const bool closed = close && result != nullptr && result->has_close_session();
    if (closed) surroundings_.record.Mark("caller.session_closed");
    if (closed && sessions_.contains(shard)) sessions_[shard].closed = true;
    After(kPauseMean, &RepeatingCaller::Next);
  });
}

void RepeatingCaller::BeginWrite() {
  Session& session = sessions_.at(write_->shard);
  write_->token = session.token;
  // Gaps are allowed.
  write_->sequence = session.last_sequence += random_.Between(1, 2);
  if (random_.Chance(3, 4)) write_->acknowledged_below = write_->sequence;
  write_->invoked = surroundings_.world.now();
  TryWrite();
}

void RepeatingCaller::TryWrite() {
  ++write_->tries;
  const client::OutgoingOperation out{.id = 1,
                                      .operation = &write_->question.operation,
                                      .session_token = write_->token,
                                      .sequence = write_->sequence,
                                      .acknowledged_below = write_->acknowledged_below,
                                      .first_try = !says_first_try_ || !write_->maybe_applied,
                                      .timeout = milliseconds(random_.Between(20, 1'000))};
  v1::PipelineRequest message;
  client::EncodeBatch({&out, 1}, message);
  // Silence is not the same as a no, which would stand beside the operation.
  if (!says_first_try_) message.mutable_header()->clear_first_try();
  Ask(message, [this](v1::PipelineResult* result) { OnResult(result); });
}

void RepeatingCaller::OnResult(v1::PipelineResult* result) {
  if (result == nullptr) {
    return OnError({.code = StatusCode::kDeadlineExceeded, .reason = client::Reason::kNone});
  }
  result->set_id(0);
  const bool replayed = !result->has_error() && TakeReplayed(*result);
  const std::string answer = result->SerializeAsString();
  client::Reply reply = client::DecodeReply(*result);
  if (const auto* error = std::get_if<client::ServerError>(&reply.outcome)) {
    return OnError(*error);
  }
  if (write_->answer.has_value()) return OnRepeated(answer, replayed);
  const auto session = sessions_.find(write_->shard);
  const std::string* key = client::RoutingKey(write_->question.operation);
  // The other half of a shard that was split has not heard of the end.
  const bool same_shard = surroundings_.shard_of(*key) == write_->shard;
  if (same_shard && session != sessions_.end() && session->second.closed) {
    surroundings_.record.Fail("a session that was closed still writes");
  }
  if (write_->tries > 1) surroundings_.record.Mark("caller.answered_late");
  Finish(OpFate::kOk, &std::get<client::Result>(reply.outcome), Status());
  write_->answer = answer;
  write_->maybe_applied = true;
  const uint64_t next = random_.Below(10);
  After(kPauseMean, next < 4   ? &RepeatingCaller::TryWrite
                    : next < 5 ? &RepeatingCaller::TendSession
                               : &RepeatingCaller::Next);
}

void RepeatingCaller::OnRepeated(const std::string& answer, bool replayed) {
  if (!replayed) surroundings_.record.Fail("a write that was answered happens once more");
  if (answer != *write_->answer) {
    surroundings_.record.Fail("a write that is repeated gets another answer");
  }
  surroundings_.record.Mark("caller.answer_repeated");
  After(kPauseMean, &RepeatingCaller::Next);
}

void RepeatingCaller::OnError(const client::ServerError& error) {
  const Status status = StatusOf(error);
  surroundings_.record.Mark("caller.error." + status.reason());
  if (write_->answer.has_value()) return After(kPauseMean, &RepeatingCaller::Next);
  if (RefusalOf(status) != Refusal::kNone) {
    Finish(OpFate::kOk, nullptr, status);
    return After(kPauseMean, &RepeatingCaller::Next);
  }
  const bool session_gone = error.reason == client::Reason::kSessionOfParent ||
                            error.reason == client::Reason::kSessionUnknown;
  if (session_gone) sessions_.erase(write_->shard);
  // That is said of the write, earlier tries included.
  const bool not_applied = error.outcome == Outcome::kNotApplied;
  write_->maybe_applied = write_->maybe_applied || !not_applied;
  // Who hears that nothing has happened may well leave it at that.
  const bool is_content = random_.Chance(1, not_applied ? 2 : 10);
  const bool give_up = session_gone || write_->tries >= kTriesMax || is_content;
  if (!give_up) return After(kPauseMean, &RepeatingCaller::TryWrite);
  surroundings_.record.Mark(not_applied ? "caller.not_applied" : "caller.never_known");
  Finish(not_applied ? OpFate::kFail : OpFate::kInfo, nullptr, status);
  After(kPauseMean, &RepeatingCaller::Next);
}

void RepeatingCaller::Finish(OpFate fate, const client::Result* answer, const Status& status) {
  CallNotes notes = NotesOf(write_->question, answer, surroundings_.options);
  if (!notes.defect.empty()) surroundings_.record.Fail(notes.defect);
  for (HistoryCall& call : notes.calls) {
    call.process = surroundings_.next_process++;
    call.Stamp(fate, write_->invoked, surroundings_.world.now());
    call.refusal = RefusalOf(status);
    call.refused_operation = RefusedOperationOf(status);
    call.error = status.reason();
    source_.Learn(call);
    surroundings_.history.Add(std::move(call));
  }
}

}  // namespace flotilla::simulation
