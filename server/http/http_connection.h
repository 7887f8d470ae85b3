// One request and its reply. Never blocks.
#ifndef FLOTILLA_SERVER_HTTP_HTTP_CONNECTION_H_
#define FLOTILLA_SERVER_HTTP_HTTP_CONNECTION_H_

#include <optional>
#include <string>

#include "server/http/http_message.h"
#include "server/net/client_socket.h"

namespace flotilla::server {

class HttpConnection {
 public:
  HttpConnection(Descriptor socket, const CredentialsFactory& credentials, MonoTime now);

  const ClientSocket& socket() const { return socket_; }
  bool has_request() const { return stage_ != Stage::kReceiving; }
  bool IsOver(MonoTime now) const;
  // What poll should wait for.
  short events() const;

  // Runs when poll reports an event. Returns the request once it is whole.
  std::optional<HttpRequest> Advance();
  void Reply(const HttpReply& reply);

 private:
  enum class Stage { kReceiving, kWaiting, kSending, kDone };

  std::optional<HttpRequest> Receive();
  void Send();

  ClientSocket socket_;
  const MonoTime accepted_;
  Stage stage_ = Stage::kReceiving;
  std::string received_;
  std::optional<HttpRequest> head_;
  std::string reply_;
  size_t sent_ = 0;  // of the reply
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_HTTP_HTTP_CONNECTION_H_
