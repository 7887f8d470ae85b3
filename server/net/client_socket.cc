#include "server/net/client_socket.h"

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "openssl/err.h"
#include "openssl/ssl.h"

namespace flotilla::server {

namespace {

ClientSocket::Transfer TransferOf(ssize_t result) {
  if (result > 0) return {.bytes = static_cast<size_t>(result)};
  return {.has_ended = result == 0 || (errno != EAGAIN && errno != EINTR)};
}

std::string PeerOf(int socket) {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof(storage);
  std::array<char, 64> host{};
  std::array<char, 8> port{};
  if (::getpeername(socket, address, &size) == 0) {
    ::getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
                  NI_NUMERICHOST | NI_NUMERICSERV);
  }
  return absl::StrCat(host.data(), ":", port.data());
}

}  // namespace

FirstByte PeekFirstByte(int socket) {
  char first = 0;
  const ClientSocket::Transfer peeked = TransferOf(::recv(socket, &first, 1, MSG_PEEK));
  if (peeked.bytes == 0) return peeked.has_ended ? FirstByte::kNever : FirstByte::kAwaited;
  return first == SSL3_RT_HANDSHAKE ? FirstByte::kTls : FirstByte::kPlainText;
}

ClientSocket::ClientSocket(Descriptor socket, const CredentialsFactory& credentials,
                           std::string_view hint)
    : socket_(std::move(socket)),
      address_(PeerOf(fd())),
      credentials_(credentials),
      knows_protocol_(!credentials.TakesTls()),
      hint_(hint) {}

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
  } else if (!credentials_.TakesPlainText(Audience::kClients)) {
    // Closing a socket with unread bytes would reset it, and the hint might be lost.
    std::array<char, 4096> request;
    ::recv(fd(), request.data(), request.size(), 0);
    Write(hint_);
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
}

bool ClientSocket::HasEnded(int result) {
  const int error = SSL_get_error(tls_.get(), result);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) return false;
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  if (error == SSL_ERROR_SSL && reason != nullptr) credentials_.NoteRefusal(address_, reason);
  ERR_clear_error();
  return true;
}

bool ClientSocket::WaitsToWrite() const { return tls_ != nullptr && SSL_want_write(tls_.get()); }

std::optional<CertifiedClient> ClientSocket::Certified() const {
  const X509* const shown = tls_ == nullptr ? nullptr : SSL_get0_peer_certificate(tls_.get());
  return shown == nullptr ? std::nullopt : std::optional(ClientOf(*shown));
}

}  // namespace flotilla::server
