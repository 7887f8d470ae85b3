#include "server/core/grpc/pipeline_stream.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/kv.pb.h"
#include "google/protobuf/arena.h"
#include "server/core/codec/reply_codec.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/call_info.h"

namespace flotilla::server {

using google::protobuf::Arena;

namespace {

// An operation that is already refused has no deadline.
MonoTime DeadlineOf(const ClientOperation& operation) {
  if (const auto* read = std::get_if<node::ReadRequest>(&operation.request)) {
    return read->context.deadline;
  }
  const auto* write = std::get_if<node::WriteRequest>(&operation.request);
  return write == nullptr ? MonoTime::max() : write->context.deadline;
}

}  // namespace

void PipelineStream::Start(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<Rpc> rpc) {
  const std::shared_ptr<PipelineStream> stream(new PipelineStream(gateway, codec, std::move(rpc)));
  stream->rpc_->on_end = [stream] { stream->OnEnd(); };
  // The login decides how much may arrive, so it comes before the first read.
  stream->reading_ = true;
  stream->auth()->Identify([stream] {
    stream->reading_ = false;
    stream->rpc_->SetLoggedIn(stream->auth()->is_logged_in());
    stream->Advance();
  });
}

PipelineStream::PipelineStream(Gateway& gateway, const RequestCodec& codec,
                               std::shared_ptr<Rpc> rpc)
    : AnswerSink(gateway.budget(), AuthContextOf(*rpc, gateway.guard(), CallLength::kStream)),
      gateway_(gateway),
      codec_(codec),
      rpc_(std::move(rpc)) {
  gateway_.metrics().streams().Add(1);
}

void PipelineStream::Advance() {
  if (rpc_ == nullptr) return;
  if (!writing_ && !unsent_.empty()) WriteSome();
  while (const size_t count = Submittable()) Submit(count);
  const size_t counted = pending_ - locks_in_flight_;
  rpc_->Hold(std::min(rpc_->held(),
                      (accepted_.empty() ? 0 : accepted_bytes_) + counted * kOperationBytes));
  if (*aborted_ || (half_closed_ && pending_ == 0)) {
    if (!reading_ && !writing_) std::exchange(rpc_, nullptr)->End(final_status_);
    return;
  }
  const bool full = is_throttled() || counted >= kMaxPendingOperations ||
                    submitted_ < accepted_.size() ||
                    (account().held() > 0 && account().room() == 0);
  if (!half_closed_ && !reading_ && !full) ReadNext();
}

void PipelineStream::ReadNext() {
  reading_ = true;
  rpc_->Receive([self = shared_from_this()](bool ok) {
    if (!ok) return self->OnRead(false);
    self->auth()->Identify([self] { self->OnRead(true); });
  });
}

void PipelineStream::OnRead(bool ok) {
  reading_ = false;
  if (ok && !*aborted_) final_status_ = Accept();
  // After a refused message, the operations before it still get their answers.
  if (!ok || !final_status_.ok()) half_closed_ = true;
  Advance();
}

grpc::Status PipelineStream::Accept() {
  Arena arena;
  auto* const request = Arena::CreateMessage<v1::PipelineRequest>(&arena);
  rpc_->SetLoggedIn(auth()->is_logged_in());
  const size_t held_before = rpc_->held();
  if (!rpc_->Parse(request)) return StatusOfUnread(*rpc_, *auth());
  const int count = request->operations_size();
  if (count > kMaxMessageOperations) {
    return {
        grpc::StatusCode::INVALID_ARGUMENT,
        absl::StrCat("a message has at most ", kMaxMessageOperations, " operations, not ", count)};
  }
  accepted_bytes_ = rpc_->held() - held_before;
  if (!rpc_->Hold(rpc_->held() + static_cast<size_t>(count) * kOperationBytes)) {
    return StatusOfUnread(*rpc_, *auth());
  }
  CallInfo call;
  call.now = gateway_.clock().Now();
  call.principal = auth()->user();
  call.seal = auth();
  call.cluster_version = gateway_.node().cluster_version();
  accepted_ = codec_.Decode(*request, call);
  submitted_ = 0;
  pending_ += accepted_.size();
  if (IsShortOfRoom() && !std::exchange(watching_, true)) {
    gateway_.executor().Post([self = shared_from_this()] { self->WatchDeadlines(); });
  }
  return grpc::Status::OK;
}

bool PipelineStream::IsShortOfRoom() const {
  const size_t room = account().room() / 2;
  if ((reads_in_flight_ + accepted_.size()) * read_bytes_ <= room) return false;
  const auto reads =
      std::count_if(accepted_.begin(), accepted_.end(),
                    [](const ClientOperation& operation) { return IsRead(operation.answer.kind); });
  return reads > 0 && (reads_in_flight_ + static_cast<size_t>(reads)) * read_bytes_ > room;
}

void PipelineStream::WatchDeadlines() {
  const MonoTime now = gateway_.clock().Now();
  MonoTime next = MonoTime::max();
  std::vector<ClientOperation> late;
  std::vector<ClientOperation> waiting;
  for (size_t i = submitted_; i < accepted_.size(); ++i) {
    const MonoTime deadline = DeadlineOf(accepted_[i]);
    if (deadline > now) next = std::min(next, deadline);
    (deadline > now ? waiting : late).push_back(std::move(accepted_[i]));
  }
  accepted_ = std::move(waiting);
  submitted_ = 0;
  watching_ = next != MonoTime::max();
  if (!late.empty()) HandOver(std::move(late));
  if (next == MonoTime::max()) return;
  gateway_.executor().PostAt(next, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->WatchDeadlines();
  });
}

size_t PipelineStream::Submittable() const {
  const size_t end = std::min(accepted_.size(), submitted_ + kMaxTaskOperations);
  // The rest is for answers that are larger than expected, and for other streams.
  const size_t room = account().room() / 2;
  if ((reads_in_flight_ + end - submitted_) * read_bytes_ <= room) return end - submitted_;
  const bool idle = reads_in_flight_ == 0 && account().held() == 0;
  size_t reads = reads_in_flight_;
  size_t i = submitted_;
  for (; i < end; ++i) {
    if (!IsRead(accepted_[i].answer.kind)) continue;
    ++reads;
    // An idle stream always submits one read, because it has no answer to wait for.
    if (reads * read_bytes_ > room && !(idle && reads == 1)) break;
  }
  return i - submitted_;
}

void PipelineStream::Submit(size_t count) {
  std::vector<ClientOperation> operations;
  if (count == accepted_.size()) {
    operations = std::exchange(accepted_, {});
  } else {
    const auto first = accepted_.begin() + static_cast<ptrdiff_t>(submitted_);
    const auto last = first + static_cast<ptrdiff_t>(count);
    operations.assign(std::make_move_iterator(first), std::make_move_iterator(last));
    submitted_ += count;
    if (submitted_ == accepted_.size()) {
      accepted_ = {};
      submitted_ = 0;
    }
  }
  HandOver(std::move(operations));
}

void PipelineStream::HandOver(std::vector<ClientOperation> operations) {
  for (ClientOperation& operation : operations) {
    if (auto* const write = std::get_if<node::WriteRequest>(&operation.request))
      write->context.is_abandoned = aborted_;
    if (IsRead(operation.answer.kind)) ++reads_in_flight_;
    if (operation.answer.kind == kKindOf<kv::Lock>) ++locks_in_flight_;
  }
  gateway_.Submit(std::move(operations), shared_from_this());
}

void PipelineStream::OnAnswer(ClientAnswer answer) {
  if (*aborted_) return account().Release(answer.bytes);
  TrackReadSize(answer);
  if (answer.context.kind == kKindOf<kv::Lock>) --locks_in_flight_;
  unsent_.push_back(std::move(answer));
  if (std::exchange(flushing_, true)) return;
  // The write also takes all answers that the executor produces before it runs this task.
  gateway_.executor().Post([self = shared_from_this()] {
    self->flushing_ = false;
    self->Advance();
  });
}

void PipelineStream::TrackReadSize(const ClientAnswer& answer) {
  if (!IsRead(answer.context.kind)) return;
  --reads_in_flight_;
  const auto* read = std::get_if<node::ReadReply>(&answer.reply);
  if (read == nullptr || !read->error.ok()) return;
  // A large answer raises the estimate at once; the estimate then decays gradually.
  read_bytes_ = std::max(answer.bytes, read_bytes_ - read_bytes_ / 16);
}

void PipelineStream::Abort() {
  *aborted_ = true;
  accepted_.clear();
  submitted_ = 0;
  for (const ClientAnswer& answer : unsent_) account().Release(answer.bytes);
  unsent_.clear();
}

void PipelineStream::WriteSome() {
  Arena arena;
  auto* response = Arena::CreateMessage<v1::PipelineResponse>(&arena);
  size_t written = 0;
  while (!unsent_.empty()) {
    const size_t bytes = unsent_.front().bytes;
    // A large answer gets its own message, because with others it might exceed the size limit.
    if (written > 0 && written + bytes > kMessageBytes) break;
    written += bytes;
    EncodeAnswer(std::move(unsent_.front()), response->add_results());
    unsent_.pop_front();
    --pending_;
  }
  writing_ = true;
  rpc_->Write(*response, [this, self = shared_from_this(), written](bool ok) {
    writing_ = false;
    account().Release(written);
    if (!ok) Abort();
    Advance();
  });
}

void PipelineStream::OnEnd() {
  gateway_.metrics().streams().Add(-1);
  Abort();
  Advance();
}

}  // namespace flotilla::server
