// A client's connection to the HTTP port. It serves one request at a time, and reads a body only
// when it is told to. Never blocks. Lives on the endpoint's thread.
#ifndef FLOTILLA_SERVER_NETWORK_HTTP_HTTP_CONNECTION_H_
#define FLOTILLA_SERVER_NETWORK_HTTP_HTTP_CONNECTION_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "server/core/access/input_budget.h"
#include "server/core/http/http_message.h"
#include "server/network/http/http_body.h"
#include "server/network/sockets/client_socket.h"

namespace flotilla::server {

// Words a refusal. The request is empty if its head has not arrived.
using HttpRefuser = std::function<HttpReply(const HttpRequest&, const HttpRefusal&)>;

class HttpConnection {
 public:
  // All outlive the connection.
  struct Environment {
    const Clock& clock;
    const CredentialsFactory& credentials;
    InputBudget& budget;
    // Whether unread answers take up so much memory that slow readers must give way.
    std::function<bool()> is_short_of_memory;
    HttpRefuser refuse;
  };

  enum class Stage {
    kNew,      // before the first request
    kIdle,     // between requests
    kHead,     // a part of a head has arrived
    kWaiting,  // for Reply
    kBody,
    kSending,
    kStreaming,  // waits for the next part of a body that goes on
    kClosing,    // discards input, because a close with unread bytes would destroy the reply
    kDone,
  };

  HttpConnection(Descriptor socket, const Environment& environment);

  const ClientSocket& socket() const { return socket_; }
  Stage stage() const { return stage_; }
  MonoTime stage_began() const { return stage_began_; }
  // Whether it sends a body that goes on.
  bool is_stream() const { return ask_for_more_ != nullptr; }
  // What poll should wait for.
  short events() const;
  // Whether Advance is due without an event.
  bool has_work() const { return has_work_; }

  // Runs when poll reports an event. Returns a request once its head is there, and again with its
  // body after HttpReply::Continue.
  std::optional<HttpRequest> Advance();
  // Also takes the further parts of a body. Does nothing if the request has been refused meanwhile.
  void Reply(HttpReply reply, bool may_keep_alive);
  // Answers, and then closes.
  void Refuse(const HttpRefusal& why);
  // Ends the stage if it has taken too long.
  void CheckDeadline(MonoTime now);
  // Closes at once. A client that awaits an answer gets one, if the socket takes it.
  void Abort(const HttpRefusal& why);

 private:
  bool is_receiving() const;
  void Enter(Stage stage);
  std::optional<HttpRequest> Receive();
  void ReadSocket();
  void TakeHead();
  void TakeBody();
  void AskForBody(size_t max_bytes);
  void BeginStream(HttpReply reply);
  void SendPart(std::string head, HttpReply part);
  void StartSending(std::string bytes, Stage then);
  void Send();
  void DiscardInput();

  const Environment& environment_;
  ClientSocket socket_;
  Stage stage_ = Stage::kNew;
  MonoTime stage_began_;
  MonoTime deadline_;
  bool has_work_ = true;
  // Zero until the first reply that keeps the connection.
  std::chrono::seconds keep_alive_{0};

  std::string received_;  // what is not part of request_ yet
  // TLS may hold input that poll does not see.
  bool may_have_more_ = false;
  bool input_has_ended_ = false;
  HttpRequest request_;
  std::optional<HttpBodyReader> body_reader_;
  InputReservation reserved_;

  std::string output_;
  size_t sent_ = 0;  // of the output
  std::shared_ptr<void> held_until_sent_;
  Stage after_sending_ = Stage::kClosing;
  std::function<void()> ask_for_more_;
  bool sends_chunks_ = false;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_HTTP_HTTP_CONNECTION_H_
