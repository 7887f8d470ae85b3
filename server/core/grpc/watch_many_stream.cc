#include "server/core/grpc/watch_many_stream.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "flotilla/v1/error.pb.h"
#include "flotilla/v1/watch.pb.h"
#include "node/api/errors.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/call_info.h"

namespace flotilla::server {
namespace {

// The call's `on_end` and its pending operations own the stream.
class WatchManyStream : public std::enable_shared_from_this<WatchManyStream> {
 public:
  WatchManyStream(Gateway& gateway, WatchHub& hub, std::shared_ptr<StreamRpc> rpc)
      : hub_(hub),
        auth_(AuthContextOf(*rpc, gateway.guard(), CallLength::kStream)),
        rpc_(std::move(rpc)),
        account_(gateway.budget()) {}

  void Start() {
    rpc_->on_end = [self = shared_from_this()] { self->Abort(); };
    // The login decides how much may arrive, so it comes before the first read.
    auth_->Identify([self = shared_from_this()] {
      self->is_reading_ = false;
      self->CheckLogin();
      self->Advance();
    });
  }

 private:
  // A message with more commands ends the stream.
  static constexpr int kMaxCommands = 4096;
  // About the memory of a new watch. A refused one is not covered by the limit on watches.
  static constexpr size_t kCreateBytes = 1 << 10;
  // About the memory of a result beside its encoded size.
  static constexpr size_t kResultBytes = 256;
  // Results of this size leave without waiting for others, so the client can begin on them.
  FLOTILLA_LIMIT(size_t, kPromptBytes, 64 << 10, 1);
  // Limits a message of several results. With this much unsent, the stream is full.
  FLOTILLA_LIMIT(size_t, kFullBytes, 1 << 20, 1);

  struct Entry {
    std::unique_ptr<Watch> watch;
    uint64_t credit = 0;
  };
  struct Unsent {
    v1::WatchResult result;
    size_t bytes = 0;
  };

  static grpc::Status StatusOfError(const node::Error& error) {
    v1::Error encoded;
    EncodeError(error, Effect::kRead, &encoded);
    return ToGrpcStatus(encoded);
  }

  bool is_full() const { return unsent_bytes_ >= kFullBytes; }

  // Writes, reads or finishes, as far as the state allows.
  void Advance() {
    if (rpc_ == nullptr) return;
    if (!is_writing_ && !unsent_.empty()) WriteSome();
    if (!is_input_closed_) {
      // Refusals need no credit, so only this limits them.
      if (!is_reading_ && !is_full()) ReadNext();
    } else if (watches_.empty() && !is_writing_) {
      std::exchange(rpc_, nullptr)->End(final_status_);
    }
  }

  // Ends all watches. The results so far are still sent.
  void Close(grpc::Status status) {
    final_status_ = std::move(status);
    is_input_closed_ = true;
    watches_.clear();
  }

  // Nobody will read the results.
  void Abort() {
    Close(grpc::Status::CANCELLED);
    unsent_.clear();
    account_.Release(std::exchange(unsent_bytes_, 0));
    Advance();
  }

  void CheckLogin() {
    if (is_input_closed_) return;
    rpc_->SetLoggedIn(auth_->is_logged_in());
    if (!auth_->refusal().ok()) Close(StatusOfError(auth_->refusal()));
  }

  void ReadNext() {
    is_reading_ = true;
    rpc_->Receive([self = shared_from_this()](bool ok) {
      if (!ok) return self->OnEndOfInput();
      self->auth_->Identify([self] { self->OnMessage(); });
    });
  }

  void OnEndOfInput() {
    is_input_closed_ = true;
    absl::erase_if(watches_, [](const auto& watch) { return watch.second.credit == 0; });
    Advance();
  }

  void OnMessage() {
    CheckLogin();
    if (!is_input_closed_) {
      if (grpc::Status refusal = Accept(); !refusal.ok()) Close(std::move(refusal));
    }
    // The next message waits for the work of this one, or commands could pile up without a limit.
    hub_.AfterDueWork([weak = weak_from_this()] {
      const auto self = weak.lock();
      if (self == nullptr || self->rpc_ == nullptr) return;
      self->rpc_->Hold(0);
      self->is_reading_ = false;
      self->Advance();
    });
  }

  grpc::Status Accept() {
    v1::WatchManyRequest request;
    if (!rpc_->Parse(&request)) return StatusOfUnread(*rpc_, *auth_);
    if (request.commands_size() > kMaxCommands) {
      return {grpc::StatusCode::INVALID_ARGUMENT,
              absl::StrCat("a message has at most ", kMaxCommands, " commands, not ",
                           request.commands_size())};
    }
    const auto creates = std::ranges::count_if(request.commands(), &v1::WatchCommand::has_create);
    const bool has_room = rpc_->Hold(rpc_->held() + static_cast<size_t>(creates) * kCreateBytes);
    for (const v1::WatchCommand& command : request.commands()) {
      if (grpc::Status refusal = Execute(command, has_room); !refusal.ok()) return refusal;
    }
    return grpc::Status::OK;
  }

  grpc::Status Execute(const v1::WatchCommand& command, bool has_room) {
    const uint64_t id = command.watch_id();
    switch (command.action_case()) {
      case v1::WatchCommand::kCreate:
        return Create(id, command.create(), has_room);
      case v1::WatchCommand::kCredit:
        AddCredit(id, command.credit());
        return grpc::Status::OK;
      case v1::WatchCommand::kCancel:
        watches_.erase(id);
        return grpc::Status::OK;
      case v1::WatchCommand::ACTION_NOT_SET:
        break;
    }
    return {grpc::StatusCode::INVALID_ARGUMENT,
            absl::StrCat("the command for watch ", id, " has no action that this node knows")};
  }

  grpc::Status Create(uint64_t id, const v1::WatchCommand::Create& create, bool has_room) {
    // With an id used twice, a client could take an old watch's results for the new one's.
    if (id <= last_id_) {
      return {grpc::StatusCode::INVALID_ARGUMENT,
              absl::StrCat("a new watch needs an id above ", last_id_, ", not ", id)};
    }
    last_id_ = id;
    // The stream's other watches go on.
    if (!has_room) {
      OnError(id, node::Overloaded("the node has no room for more input (request.max-input-size)"));
      return grpc::Status::OK;
    }
    Entry& entry = watches_[id];
    entry.credit = std::max<uint32_t>(create.credit(), 1);
    entry.watch = hub_.Open(create.request(), auth_, [this, id] { return MayRespond(id); });
    AwaitResult(id, *entry.watch);
    return grpc::Status::OK;
  }

  void AddCredit(uint64_t id, uint32_t credit) {
    const auto found = watches_.find(id);
    if (found == watches_.end() || credit == 0) return;
    Entry& entry = found->second;
    const bool had_none = entry.credit == 0;
    entry.credit += std::min<uint64_t>(credit, UINT64_MAX - entry.credit);
    if (had_none) entry.watch->Resume();
  }

  bool MayRespond(uint64_t id) {
    if (watches_.at(id).credit == 0) return false;
    if (is_full()) awaiting_room_.push_back(id);
    return !is_full();
  }

  void AwaitResult(uint64_t id, Watch& watch) {
    watch.Next([this, id](const node::Error& error, v1::WatchResponse& response) {
      error.ok() ? OnResponse(id, response) : OnError(id, error);
    });
  }

  void OnResponse(uint64_t id, v1::WatchResponse& response) {
    v1::WatchResult result;
    result.mutable_response()->Swap(&response);
    Enqueue(id, std::move(result));
    Entry& entry = watches_.at(id);
    if (--entry.credit > 0 || !is_input_closed_) return AwaitResult(id, *entry.watch);
    watches_.erase(id);
  }

  void OnError(uint64_t id, const node::Error& error) {
    v1::WatchResult result;
    EncodeError(error, Effect::kRead, result.mutable_error());
    Enqueue(id, std::move(result));
    watches_.erase(id);
    // An open stream would delay the node's exit.
    if (error.reason == node::Reason::kShuttingDown && watches_.empty()) {
      Close(StatusOfError(error));
    }
  }

  void Enqueue(uint64_t id, v1::WatchResult result) {
    result.set_watch_id(id);
    const size_t bytes = result.ByteSizeLong() + kResultBytes;
    account_.Take(bytes);
    unsent_bytes_ += bytes;
    unsent_.push_back({std::move(result), bytes});
    if (is_writing_) return;
    if (unsent_bytes_ >= kPromptBytes) return WriteSome();
    if (std::exchange(is_flush_due_, true)) return;
    hub_.AfterDueWork([weak = weak_from_this()] {
      if (const auto self = weak.lock()) {
        self->is_flush_due_ = false;
        self->Advance();
      }
    });
  }

  void WriteSome() {
    v1::WatchManyResponse message;
    size_t bytes = 0;
    // A large result gets its own message, because with others it might exceed the size limit.
    while (!unsent_.empty() && (bytes == 0 || bytes + unsent_.front().bytes <= kFullBytes)) {
      bytes += unsent_.front().bytes;
      *message.add_results() = std::move(unsent_.front().result);
      unsent_.pop_front();
    }
    unsent_bytes_ -= bytes;
    is_writing_ = true;
    rpc_->Write(message, [this, self = shared_from_this(), bytes](bool ok) {
      is_writing_ = false;
      account_.Release(bytes);
      ok ? Advance() : Abort();
    });
    if (is_full()) return;
    for (const uint64_t id : std::exchange(awaiting_room_, {})) {
      if (const auto found = watches_.find(id); found != watches_.end()) {
        found->second.watch->Resume();
      }
    }
  }

  WatchHub& hub_;
  const std::shared_ptr<AuthContext> auth_;
  std::shared_ptr<StreamRpc> rpc_;  // null once finished

  absl::flat_hash_map<uint64_t, Entry> watches_;
  uint64_t last_id_ = 0;
  std::vector<uint64_t> awaiting_room_;  // in the order in which they found the stream full

  AnswerAccount account_;  // holds the unsent results and the message that is being written
  std::deque<Unsent> unsent_;
  size_t unsent_bytes_ = 0;

  grpc::Status final_status_;
  bool is_reading_ = true;  // also during the login, and the work of a message
  bool is_writing_ = false;
  bool is_flush_due_ = false;
  bool is_input_closed_ = false;  // the stream finishes after its last watch
};

}  // namespace

void StartWatchManyStream(Gateway& gateway, WatchHub& hub, std::shared_ptr<StreamRpc> rpc) {
  if (rpc->has_ended) return rpc->End(grpc::Status::CANCELLED);
  std::make_shared<WatchManyStream>(gateway, hub, std::move(rpc))->Start();
}

}  // namespace flotilla::server
