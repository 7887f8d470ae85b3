#include "server/network/sockets/client_socket.h"

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "openssl/err.h"
#include "openssl/ssl.h"
#include "server/network/sockets/dead_hosts.h"

namespace flotilla::server {

namespace {

ClientSocket::Transfer TransferOf(ssize_t result) {
  if (result > 0) return {.bytes = static_cast<size_t>(result)};
  return {.has_ended = result == 0 || (errno != EAGAIN && errno != EINTR)};
}

}  // namespace

std::string PeerAddressOf(int socket) {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof(storage);
  std::array<char, 64> host{};
  std::array<char, 8> port{};
  if (::getpeername(socket, address, &size) == 0) {
    ::getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
                  NI_NUMERICHOST | NI_NUMERICSERV);
  }
  // A listener on [::] sees IPv4 clients under mapped addresses.
  return absl::StrCat(absl::StripPrefix(host.data(), "::ffff:"), ":", port.data());
}

FirstByte PeekFirstByte(int socket) {
  char first = 0;
  const ClientSocket::Transfer peeked = TransferOf(::recv(socket, &first, 1, MSG_PEEK));
  if (peeked.bytes == 0) return peeked.has_ended ? FirstByte::kNever : FirstByte::kAwaited;
  return first == SSL3_RT_HANDSHAKE ? FirstByte::kTls : FirstByte::kPlainText;
}

ClientSocket::ClientSocket(Descriptor socket, const CredentialsFactory& credentials, Hints hints)
    : socket_(std::move(socket)),
      address_(PeerAddressOf(fd())),
      credentials_(credentials),
      knows_protocol_(!credentials.TakesTls()),
      hints_(hints) {}

std::optional<ClientSocket::Transfer> ClientSocket::ChooseProtocol() {
  const FirstByte first = PeekFirstByte(fd());
  if (first == FirstByte::kAwaited || first == FirstByte::kNever) {
    return Transfer{.has_ended = first == FirstByte::kNever};
  }
  if (first == FirstByte::kTls) {
    tls_.reset(SSL_new(credentials_.Certificate()->context.get()), SSL_free);
    if (tls_ == nullptr) return Transfer{.has_ended = true};
    SSL_set_fd(tls_.get(), fd());
    SSL_set_accept_state(tls_.get());
    // Probes and the port checks of load balancers have no certificate. So the handshake passes
    // without one, and the refusal waits until the client sends something.
    const int mode = SSL_get_verify_mode(tls_.get());
    requires_certificate_ = (mode & SSL_VERIFY_FAIL_IF_NO_PEER_CERT) != 0;
    SSL_set_verify(tls_.get(), mode & ~SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  } else if (!credentials_.TakesPlainText(Audience::kClients)) {
    // Closing a socket with unread bytes would reset it, and the hint might be lost.
    std::array<char, 4096> request;
    ::recv(fd(), request.data(), request.size(), 0);
    Write(hints_.plain_text);
    credentials_.NoteRefusal(address_, "plain text");
    return Transfer{.has_ended = true};
  }
  knows_protocol_ = true;
  return std::nullopt;
}

ClientSocket::Transfer ClientSocket::Read(std::span<char> buffer) {
  if (!knows_protocol_) {
    if (const std::optional<Transfer> early = ChooseProtocol()) return *early;
  }
  if (tls_ == nullptr) return TransferOf(::recv(fd(), buffer.data(), buffer.size(), 0));
  const Transfer got = ReadTls(buffer);
  if (got.bytes == 0 || admits_without_certificate_ || !LacksCertificate()) return got;
  Write(hints_.no_certificate);
  NoteMissingCertificate();
  return {.has_ended = true};
}

ClientSocket::Transfer ClientSocket::ReadTls(std::span<char> buffer) {
  // gRPC shares this thread's queue of errors.
  ERR_clear_error();
  size_t filled = 0;
  while (filled < buffer.size()) {
    size_t bytes = 0;
    const int result = SSL_read_ex(tls_.get(), &buffer[filled], buffer.size() - filled, &bytes);
    if (result != 1) return {filled, HasEnded(result)};
    filled += bytes;
  }
  return {filled};
}

ClientSocket::Transfer ClientSocket::Write(std::string_view bytes) {
  if (tls_ == nullptr) return TransferOf(::send(fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL));
  ERR_clear_error();
  size_t sent = 0;
  const int result = SSL_write_ex(tls_.get(), bytes.data(), bytes.size(), &sent);
  return {sent, result != 1 && HasEnded(result)};
}

void ClientSocket::Shutdown() {
  if (tls_ != nullptr && SSL_is_init_finished(tls_.get()) == 1) {
    SSL_shutdown(tls_.get());
    ERR_clear_error();
  }
  ::shutdown(fd(), SHUT_WR);
  RestoreProbeInterval(fd());
}

bool ClientSocket::HasEnded(int result) {
  const int error = SSL_get_error(tls_.get(), result);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) return false;
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  // HAProxy checks a port with a greeting in SSL 3, which no client speaks any more.
  const bool is_port_check = SSL_client_version(tls_.get()) == SSL3_VERSION;
  if (error == SSL_ERROR_SSL && reason != nullptr && !is_port_check)
    credentials_.NoteRefusal(address_, reason);
  ERR_clear_error();
  return true;
}

bool ClientSocket::WaitsToWrite() const { return tls_ != nullptr && SSL_want_write(tls_.get()); }

bool ClientSocket::LacksCertificate() const {
  return requires_certificate_ && SSL_get0_peer_certificate(tls_.get()) == nullptr;
}

void ClientSocket::NoteMissingCertificate() const {
  credentials_.NoteRefusal(address_, "peer did not return a certificate");
}

bool ClientSocket::IsEstablished() const {
  return tls_ != nullptr ? SSL_is_init_finished(tls_.get()) == 1 : knows_protocol_;
}

bool ClientSocket::AwaitsHandshake() const {
  if (IsEstablished()) return LacksCertificate();
  return tls_ != nullptr || !credentials_.TakesPlainText(Audience::kClients);
}

std::optional<CertifiedClient> ClientSocket::Certified() const {
  const X509* const shown = tls_ == nullptr ? nullptr : SSL_get0_peer_certificate(tls_.get());
  return shown == nullptr ? std::nullopt : std::optional(ClientOf(*shown));
}

}  // namespace flotilla::server
