// A client's connection to the Redis or HTTP port, with or without TLS. Its first byte tells which.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_CLIENT_SOCKET_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_CLIENT_SOCKET_H_

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/network/sockets/credentials.h"
#include "server/network/sockets/descriptor.h"

namespace flotilla::server {

enum class FirstByte { kAwaited, kTls, kPlainText, kNever };
FirstByte PeekFirstByte(int socket);

// "host:port" of the other end.
std::string PeerAddressOf(int socket);

// Never blocks. The handshake is a part of Read.
class ClientSocket {
 public:
  struct Transfer {
    size_t bytes = 0;  // 0: wait for the socket, unless it has ended
    bool has_ended = false;
  };

  // The only answers to a client that should have used TLS, or shown a certificate.
  struct Hints {
    std::string_view plain_text;
    std::string_view no_certificate;
  };

  ClientSocket(Descriptor socket, const CredentialsFactory& credentials, Hints hints);

  // Makes Read pass on the bytes of a client that lacks a required certificate. The owner must then
  // ask LacksCertificate before it serves anything.
  void AdmitWithoutCertificate() { admits_without_certificate_ = true; }

  // Fills less than the buffer only if nothing more has arrived.
  Transfer Read(std::span<char> buffer);
  // After a wait, the next call must begin with the same bytes.
  Transfer Write(std::string_view bytes);
  // Tells the client that nothing more will come.
  void Shutdown();

  int fd() const { return socket_.get(); }
  // Whether Read waits for room to send a part of the handshake.
  bool WaitsToWrite() const;
  // Whether it is settled how bytes travel: in plain text, or through a finished handshake.
  bool IsEstablished() const;
  // Whether the client has begun a handshake, or has to, and has not finished it. One without a
  // required certificate never does.
  bool AwaitsHandshake() const;
  // "host:port"
  const std::string& address() const { return address_; }
  // Valid once the connection is established.
  std::optional<CertifiedClient> Certified() const;
  bool LacksCertificate() const;
  // Writes the refusal to the audit log.
  void NoteMissingCertificate() const;

 private:
  // Returns what Read is to return, unless reading can begin.
  std::optional<Transfer> ChooseProtocol();
  Transfer ReadTls(std::span<char> buffer);
  bool HasEnded(int result);

  Descriptor socket_;
  std::string address_;
  const CredentialsFactory& credentials_;
  bool knows_protocol_;
  Hints hints_;
  bool requires_certificate_ = false;
  bool admits_without_certificate_ = false;
  std::shared_ptr<SSL> tls_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_CLIENT_SOCKET_H_
