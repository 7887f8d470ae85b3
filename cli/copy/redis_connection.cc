#include "cli/copy/redis_connection.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/net/tls_files.h"
#include "base/status_macros.h"
#include "openssl/err.h"
#include "openssl/ssl.h"

namespace flotilla::cli::copy {

namespace {

absl::Status SocketError(int number) {
  if (number == EAGAIN || number == EINPROGRESS) return absl::UnavailableError("no answer in time");
  if (number == 0) return absl::UnavailableError("the server closed the connection");
  return absl::UnavailableError(std::generic_category().message(number));
}

// Runs a call of OpenSSL that returns a positive number on success.
absl::StatusOr<size_t> Transfer(const auto& call) {
  do {
    ERR_clear_error();
    errno = 0;
    if (const auto done = call(); done > 0) return static_cast<size_t>(done);
  } while (errno == EINTR);
  const int number = errno;
  const char* tls_error = ERR_reason_error_string(ERR_peek_error());
  if (tls_error == nullptr) return SocketError(number);
  return absl::UnavailableError(absl::StrCat("TLS: ", tls_error));
}

bool LoadCertificates(SSL_CTX* context, const DecodedTlsFiles& files) {
  bool ok = true;
  for (const auto& ca : files.ca_certs) {
    ok &= X509_STORE_add_cert(SSL_CTX_get_cert_store(context), ca.get()) == 1;
  }
  if (files.chain.empty()) return ok;
  ok &= SSL_CTX_use_certificate(context, files.chain.front().get()) == 1;
  for (size_t i = 1; i < files.chain.size(); ++i) {
    ok &= SSL_CTX_add1_chain_cert(context, files.chain[i].get()) == 1;
  }
  return ok && SSL_CTX_use_PrivateKey(context, files.key.get()) == 1;
}

}  // namespace

RedisConnection::RedisConnection(std::string endpoint)
    : endpoint_(std::move(endpoint)), reader_([this](std::string& into) { return Fill(into); }) {}

RedisConnection::~RedisConnection() { BIO_free_all(stream_); }

absl::StatusOr<std::unique_ptr<RedisConnection>> RedisConnection::Open(
    const std::string& endpoint, const SourceOptions& options) {
  FLOTILLA_ASSIGN_OR_RETURN(const client::Login tls, TlsOf(options.url.credentials));
  std::unique_ptr<RedisConnection> connection(new RedisConnection(endpoint));
  const size_t colon = endpoint.rfind(':');
  std::string host = endpoint.substr(0, colon);
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  absl::Status status = connection->Connect(host, endpoint.substr(colon + 1), options.timeout);
  if (status.ok() && tls.tls_files() != nullptr)
    status = connection->StartTls(host, *tls.tls_files());
  FLOTILLA_RETURN_IF_ERROR(Annotate(status, "Redis at " + endpoint));
  const Credentials& login = options.url.credentials;
  if (tls.tls_files() == nullptr && !(login.password.empty() && login.password_file.empty()))
    client::WarnOfPlainLogin(host, host);
  FLOTILLA_RETURN_IF_ERROR(connection->LogIn(options.url));
  return connection;
}

absl::Status RedisConnection::Connect(const std::string& host, const std::string& port,
                                      Millis timeout) {
  const addrinfo hints{.ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (const int failed = getaddrinfo(host.c_str(), port.c_str(), &hints, &found); failed != 0) {
    return absl::UnavailableError(gai_strerror(failed));
  }
  const std::shared_ptr<addrinfo> addresses(found, freeaddrinfo);
  const timeval limit{.tv_sec = timeout.count() / 1000, .tv_usec = timeout.count() % 1000 * 1000};
  const int on = 1;
  int error = 0;
  for (const addrinfo* address = found; address != nullptr; address = address->ai_next) {
    const int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
        connect(fd, address->ai_addr, address->ai_addrlen) == 0) {
      stream_ = BIO_new_socket(fd, BIO_CLOSE);
      return absl::OkStatus();
    }
    error = errno;
    if (fd >= 0) close(fd);
  }
  return SocketError(error);
}

absl::Status RedisConnection::StartTls(const std::string& host, const DecodedTlsFiles& files) {
  const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (context == nullptr || !LoadCertificates(context.get(), files)) {
    return absl::InvalidArgumentError("OpenSSL refuses the certificates");
  }
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  // Closing must not wait for a silent server.
  SSL_CTX_set_quiet_shutdown(context.get(), 1);
  stream_ = BIO_push(BIO_new_ssl(context.get(), /*client=*/1), stream_);
  SSL* ssl = nullptr;
  BIO_get_ssl(stream_, &ssl);
  if (ssl == nullptr) return absl::InternalError("OpenSSL cannot start a connection");
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) != 1 &&
      (SSL_set1_host(ssl, host.c_str()) != 1 || SSL_set_tlsext_host_name(ssl, host.c_str()) != 1)) {
    return absl::InvalidArgumentError("the host name is not valid for TLS");
  }
  const absl::Status shaken = Transfer([&] { return SSL_do_handshake(ssl); }).status();
  if (const auto result = SSL_get_verify_result(ssl); result != X509_V_OK) {
    return absl::UnavailableError(
        absl::StrCat("its certificate is not trusted: ", X509_verify_cert_error_string(result)));
  }
  return Annotate(shaken, "the TLS handshake failed");
}

absl::Status RedisConnection::LogIn(const SourceUrl& url) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string password, PasswordOf(url.credentials));
  const std::string& user = url.credentials.user;
  if (!user.empty() || !password.empty()) {
    Queue(user.empty() ? RedisCommand{"AUTH", password} : RedisCommand{"AUTH", user, password});
    FLOTILLA_ASSIGN_OR_RETURN(Reply reply, Receive());
    // This error would quote the arguments.
    if (reply.text.starts_with("ERR unknown command")) reply.text = "ERR unknown command AUTH";
    if (reply.is_error()) return ErrorOf(reply);
  }
  if (url.database.value_or(0) == 0) return absl::OkStatus();
  return Call({"SELECT", std::to_string(*url.database)}).status();
}

void RedisConnection::Queue(const RedisCommand& command) {
  absl::StrAppend(&output_, "*", command.size(), "\r\n");
  for (const std::string_view word : command) {
    absl::StrAppend(&output_, "$", word.size(), "\r\n", AbslView(word), "\r\n");
  }
}

absl::Status RedisConnection::Fill(std::string& buffer) {
  for (std::string_view rest = output_; !rest.empty();) {
    const auto send = [&] {
      return BIO_write(stream_, rest.data(), static_cast<int>(rest.size()));
    };
    FLOTILLA_ASSIGN_OR_RETURN(const size_t sent, Transfer(send));
    rest.remove_prefix(sent);
  }
  output_.clear();
  std::array<char, 64 << 10> bytes;
  const auto receive = [&] {
    return BIO_read(stream_, bytes.data(), static_cast<int>(bytes.size()));
  };
  FLOTILLA_ASSIGN_OR_RETURN(const size_t received, Transfer(receive));
  buffer.append(bytes.data(), received);
  return absl::OkStatus();
}

absl::StatusOr<Reply> RedisConnection::Receive(const RespReader::Sink& sink) {
  absl::StatusOr<Reply> reply = reader_.Next(sink);
  if (!reply.ok()) return Annotate(reply.status(), "Redis at " + endpoint_);
  return reply;
}

void RedisConnection::StopWaiting() {
  output_.clear();
  (void)BIO_socket_nbio(static_cast<int>(BIO_get_fd(stream_, nullptr)), 1);
}

absl::StatusOr<Reply> RedisConnection::Call(const RedisCommand& command) {
  Queue(command);
  FLOTILLA_ASSIGN_OR_RETURN(Reply reply, Receive());
  if (reply.is_error()) return ErrorOf(reply);
  if (reply.kind == Reply::Kind::kDiscarded)
    return absl::ResourceExhaustedError("Redis at " + endpoint_ + ": a reply exceeds 64 MiB");
  return reply;
}

absl::Status RedisConnection::ErrorOf(const Reply& reply) const {
  const std::string message = "Redis at " + endpoint_ + ": " + reply.text;
  const auto is = [&](const char* start) { return reply.text.starts_with(start); };
  if (is("NOAUTH") || is("WRONGPASS")) return absl::UnauthenticatedError(message);
  if (is("NOPERM") || is("DENIED")) return absl::PermissionDeniedError(message);
  if (is("ERR") && !is("ERR max number")) return absl::FailedPreconditionError(message);
  return absl::UnavailableError(message);
}

}  // namespace flotilla::cli::copy
