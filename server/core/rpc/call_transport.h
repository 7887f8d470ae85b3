// The port through which one call reaches its client: gRPC in flotillad, events in the simulator.
#ifndef FLOTILLA_SERVER_CORE_RPC_CALL_TRANSPORT_H_
#define FLOTILLA_SERVER_CORE_RPC_CALL_TRANSPORT_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "google/protobuf/io/zero_copy_stream.h"
#include "google/protobuf/message.h"
#include "grpcpp/support/status.h"
#include "server/core/access/auth_context.h"
#include "server/core/access/input_budget.h"
#include "server/core/rpc/rpc_service.h"

namespace flotilla::server {

// A ServerCall owns it, on the node's executor. Each completion runs in a later task.
class CallTransport {
 public:
  using Message = google::protobuf::Message;
  using Bytes = google::protobuf::io::ZeroCopyInputStream;

  virtual ~CallTransport() = default;

  virtual std::optional<std::string> Header(const char* name) const = 0;
  virtual CallerCredentials Credentials() const = 0;
  // The time until the caller's deadline, which is years if there is none.
  virtual Duration TimeLeft() const = 0;

  // The budget of the call's port.
  virtual InputBudget& budget() = 0;
  virtual void OnLoggedIn() = 0;

  // Waits for the next message, and keeps it until DropReceived. Fails at the end of the input.
  virtual void Receive(Completion done) = 0;
  virtual size_t ReceivedSize() const = 0;
  // Shows that message to `read`, from its first byte.
  virtual void ReadReceived(absl::FunctionRef<void(Bytes&)> read) = 0;
  virtual void DropReceived() = 0;

  // These serialize the message before they return.
  virtual void Write(const Message& message, Completion done) = 0;
  virtual void End(const grpc::Status& status, Completion sent) = 0;
  virtual void EndWith(const Message& response, Completion sent) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_RPC_CALL_TRANSPORT_H_
