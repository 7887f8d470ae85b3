// The server's end of each kind of gRPC call. All of them live on the executor. A pending operation
// keeps its call alive, and a message is serialized when its write begins.
//
// A call reaches its handler before its request is read, so that the handler can identify the
// caller first.
#ifndef FLOTILLA_SERVER_CORE_RPC_SERVER_CALLS_H_
#define FLOTILLA_SERVER_CORE_RPC_SERVER_CALLS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/executor.h"
#include "google/protobuf/message.h"
#include "grpcpp/support/status.h"
#include "server/core/access/input_budget.h"
#include "server/core/rpc/call_transport.h"

namespace flotilla::server {

// At most one read and one write may be pending, and finishing counts as a write.
class ServerCall : public std::enable_shared_from_this<ServerCall> {
 public:
  using Message = google::protobuf::Message;

  // Of one message, nested fields and the elements of lists included.
  static constexpr size_t kMaxFields = 1 << 20;
  static constexpr size_t kMaxAnonymousFields = 1 << 16;
  // For the methods that are open to everybody.
  static constexpr size_t kMaxOpenRequestBytes = 1 << 20;

  explicit ServerCall(std::unique_ptr<CallTransport> transport)
      : transport_(std::move(transport)),
        reservation_(transport_->budget(), InputShare::kAnonymous) {}

  const CallTransport& transport() const { return *transport_; }
  // Decides which limits and which share of the input budget apply. A call begins as anonymous.
  void SetLoggedIn(bool is_logged_in);

  // Reads and parses the next message. `ok` is false at the end of the input, and for a message
  // that is refused; read_status() tells which.
  void Read(Message* message, Completion done, size_t max_bytes = SIZE_MAX);
  // Reads the only message of a call, and runs `then` or finishes the call with an error.
  void ReadRequest(Message* message, Task then, size_t max_bytes = SIZE_MAX);
  // The two halves of Read. Parse adds the message's memory to held().
  void Receive(Completion done) { transport_->Receive(KeepUntil(std::move(done))); }
  bool Parse(Message* message, size_t max_bytes = SIZE_MAX);
  const grpc::Status& read_status() const { return read_status_; }

  // The call's bytes in the input budget. Hold fails, and sets read_status(), if there is no room.
  size_t held() const { return held_; }
  bool Hold(size_t bytes);

  void Write(const Message& message, Completion done) {
    transport_->Write(message, KeepUntil(std::move(done)));
  }
  void End(const grpc::Status& status, Completion sent = nullptr) {
    transport_->End(status, KeepUntil(std::move(sent)));
  }
  void EndWith(const Message& response, Completion sent = nullptr) {
    transport_->EndWith(response, KeepUntil(std::move(sent)));
  }

 private:
  Completion KeepUntil(Completion done) {
    return [self = shared_from_this(), done = std::move(done)](bool ok) mutable {
      if (done != nullptr) std::exchange(done, nullptr)(ok);
    };
  }
  bool ParseReceived(Message* message, size_t max_bytes);
  bool Refuse(grpc::StatusCode code, const std::string& why);

  // Declared first, because a port that shuts down waits for its destruction.
  const std::unique_ptr<CallTransport> transport_;
  bool is_logged_in_ = false;
  grpc::Status read_status_;
  size_t held_ = 0;
  InputReservation reservation_;  // for all but the first kilobytes of held_
};

template <typename Request, typename Response>
struct UnaryRpc : ServerCall {
  using ServerCall::ServerCall;

  // Sends `response` if the status is OK.
  void Finish(const grpc::Status& status) { status.ok() ? EndWith(response) : End(status); }

  Request request;
  Response response;
};

struct StreamRpc : ServerCall {
  using ServerCall::ServerCall;

  // The port calls this, and keeps the call alive until then.
  void NotifyEnded() {
    has_ended = true;
    if (on_end != nullptr) std::exchange(on_end, nullptr)();
  }

  // Runs once, if set, when the call is finished or cancelled.
  Task on_end;
  bool has_ended = false;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_RPC_SERVER_CALLS_H_
