#include "client/shell/handshake_probe.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "base/net/connect_error.h"
#include "base/net/tls_files.h"
#include "base/posix/posix_clock.h"
#include "openssl/err.h"
#include "openssl/ssl.h"
#include "openssl/x509v3.h"

namespace flotilla::client {

namespace {

constexpr Duration kProbeLimit = std::chrono::seconds(1);
// What an HTTP/2 client sends first. A server answers it with its own settings.
constexpr char kHttp2Bytes[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
constexpr std::string_view kHttp2Preface(kHttp2Bytes, sizeof(kHttp2Bytes) - 1);
constexpr std::array<unsigned char, 3> kOffersHttp2 = {2, 'h', '2'};
constexpr const char* kWrongPort =
    "this is not a node's client port; use the port of --listen-client (6170 by default)";
constexpr const char* kRedisPort =
    "this is not a node's client port, but probably its Redis port; use the port of "
    "--listen-client (6170 by default)";
// A Redis port answers any greeting with an error, which begins with this byte. No TLS record and
// no first frame of HTTP/2 does.
constexpr char kRedisError = '-';

Status MismatchAt(const DialTarget& target, const std::string& why) {
  return Status(StatusCode::kUnavailable, target.endpoint + ": " + why, reason::kHandshakeFailed);
}

// A TCP connection that never blocks.
class ProbeSocket {
 public:
  explicit ProbeSocket(const DialTarget& target) {
    const addrinfo hints{.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
    const std::string port = target.endpoint.substr(target.endpoint.rfind(':') + 1);
    addrinfo* found = nullptr;
    if (::getaddrinfo(target.address.c_str(), port.c_str(), &hints, &found) != 0) return;
    fd_ = ::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    // A failure shows in Receive.
    (void)::connect(fd_, found->ai_addr, found->ai_addrlen);
    ::freeaddrinfo(found);
  }
  ~ProbeSocket() {
    if (fd_ >= 0) ::close(fd_);
  }
  ProbeSocket(const ProbeSocket&) = delete;
  ProbeSocket& operator=(const ProbeSocket&) = delete;

  // Keeps what it cannot send yet for the next call.
  void Send(std::string_view bytes) {
    unsent_ += bytes;
    if (unsent_.empty()) return;
    const ssize_t sent = ::send(fd_, unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
    if (sent <= 0) return;
    unsent_.erase(0, static_cast<size_t>(sent));
    has_sent_ = true;
  }

  // Returns what has arrived, or nullopt once the connection has ended.
  std::optional<std::string> Receive() const {
    std::string bytes(size_t{16} << 10, '\0');
    const ssize_t size = ::recv(fd_, bytes.data(), bytes.size(), 0);
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) return std::nullopt;
    bytes.resize(size < 0 ? 0 : static_cast<size_t>(size));
    return bytes;
  }

  bool has_sent() const { return has_sent_; }

 private:
  int fd_ = -1;
  std::string unsent_;
  bool has_sent_ = false;
};

std::string HostsIn(const X509& certificate) {
  const std::shared_ptr<BIO> buffer(BIO_new(BIO_s_mem()), BIO_free);
  const int at = X509_get_ext_by_NID(&certificate, NID_subject_alt_name, -1);
  if (at < 0 || X509V3_EXT_print(buffer.get(), X509_get_ext(&certificate, at), 0, 0) != 1) {
    return "no host";
  }
  std::array<char, 512> text{};
  BIO_read(buffer.get(), text.data(), static_cast<int>(text.size()) - 1);
  return text.data();
}

bool IsValidFor(X509& certificate, const std::string& host) {
  return X509_check_ip_asc(&certificate, host.c_str(), 0) == 1 ||
         X509_check_host(&certificate, host.data(), host.size(), 0, nullptr) == 1;
}

class SocketProbe final : public HandshakeProbe {
 public:
  SocketProbe(DialTarget target, const Login& login)
      : target_(std::move(target)), files_(login.tls_files()) {
    socket_.emplace(target_);
    StartTls();
  }

  std::optional<Status> Poll() override {
    if (!result_.has_value()) result_ = tls_ != nullptr ? PollTls() : PollPlainText();
    // gRPC shares this thread's queue of errors.
    ERR_clear_error();
    if (!result_.has_value() && clock_.Now() >= deadline_) result_ = Status();
    return result_;
  }

 private:
  Status Mismatch(const std::string& why) const { return MismatchAt(target_, why); }

  void StartTls() {
    const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
    if (context != nullptr) {
      SSL_CTX_set_alpn_protos(context.get(), kOffersHttp2.data(), kOffersHttp2.size());
      if (files_ != nullptr) UseFiles(context.get());
      tls_.reset(SSL_new(context.get()), SSL_free);
    }
    if (tls_ == nullptr) {
      result_ = Status();
      return;
    }
    // OpenSSL's own writes to a socket could raise SIGPIPE in the caller's program.
    SSL_set_bio(tls_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(tls_.get());
    // A proxy may choose the node by this name.
    if (target_.host != target_.address) {
      SSL_ctrl(tls_.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
               target_.host.data());
    }
  }

  void UseFiles(SSL_CTX* context) {
    X509_STORE* const store = SSL_CTX_get_cert_store(context);
    // gRPC trusts every certificate in the file, also an intermediate without its root.
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    for (const auto& ca : files_->ca_certs) X509_STORE_add_cert(store, ca.get());
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_cert_verify_callback(context, VerifyNode, this);
    SSL_CTX_set_cert_cb(context, NoteCertificateRequest, this);
    if (files_->chain.empty()) return;
    SSL_CTX_use_certificate(context, files_->chain[0].get());
    SSL_CTX_use_PrivateKey(context, files_->key.get());
    for (size_t i = 1; i < files_->chain.size(); ++i) {
      SSL_CTX_add1_chain_cert(context, files_->chain[i].get());
    }
  }

  static int NoteCertificateRequest(SSL*, void* probe) {
    static_cast<SocketProbe*>(probe)->wants_certificate_ = true;
    return 1;
  }

  static int VerifyNode(X509_STORE_CTX* check, void* probe) {
    auto& self = *static_cast<SocketProbe*>(probe);
    self.distrust_ = self.WhyUntrusted(*check);
    return self.distrust_.empty() ? 1 : 0;
  }

  std::string WhyUntrusted(X509_STORE_CTX& check) const {
    if (X509_verify_cert(&check) != 1) {
      const int error = X509_STORE_CTX_get_error(&check);
      const bool is_outdated =
          error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID;
      return WhyUnverified(check, "this client's CA file") +
             (is_outdated ? "; check the clocks, or renew it (flotilla cert node)"
                          : "; use this cluster's ca.crt (--certs or --ca-file)");
    }
    X509& certificate = *X509_STORE_CTX_get0_cert(&check);
    if (IsValidFor(certificate, target_.host)) return "";
    return "the node's certificate is not valid for " + target_.host + ", only for " +
           HostsIn(certificate) +
           "; connect by one of these names, or add the host to the certificate (flotilla cert "
           "node)";
  }

  std::optional<Status> PollTls() {
    const std::optional<std::string> received = socket_->Receive();
    if (received.has_value() && !received->empty()) {
      if (!std::exchange(has_received_, true)) {
        const char first = received->front();
        if (first == kRedisError) return Mismatch(kRedisPort);
        const bool is_tls = first == SSL3_RT_HANDSHAKE || first == SSL3_RT_ALERT;
        if (files_ == nullptr) return is_tls ? StartPlainText() : Status();
        if (!is_tls) {
          return Mismatch(
              "this client uses TLS, but the port does not; connect without --certs and --ca-file "
              "(FLOTILLA_CERTS, FLOTILLA_CA_FILE), or start the node with --tls.dir");
        }
      }
      BIO_write(SSL_get_rbio(tls_.get()), received->data(), static_cast<int>(received->size()));
    }
    ERR_clear_error();
    char first = 0;
    const int result = SSL_read(tls_.get(), &first, 1);
    if (result > 0) return first == kRedisError ? Mismatch(kRedisPort) : Status();
    if (!distrust_.empty()) return Mismatch(distrust_);
    const int error = SSL_get_error(tls_.get(), result);
    // An orderly close comes from a proxy that has accepted the client, but lacks its node.
    if (error == SSL_ERROR_ZERO_RETURN) return Status();
    if (!received.has_value() || error != SSL_ERROR_WANT_READ) {
      return wants_certificate_ ? Mismatch(WhyRejected()) : Status();
    }
    if (SSL_is_init_finished(tls_.get()) == 1 && !std::exchange(has_greeted_, true)) {
      SSL_write(tls_.get(), kHttp2Preface.data(), static_cast<int>(kHttp2Preface.size()));
    }
    std::string output(BIO_ctrl_pending(SSL_get_wbio(tls_.get())), '\0');
    BIO_read(SSL_get_wbio(tls_.get()), output.data(), static_cast<int>(output.size()));
    socket_->Send(output);
    return std::nullopt;
  }

  // A node that rejects the client's certificate closes the connection without an alert.
  std::string WhyRejected() const {
    if (files_->chain.empty()) {
      return "the node requires a client certificate; pass --certs with --user, or --cert-file and "
             "--key-file (flotilla cert client makes one). A node's peer port always requires one; "
             "clients use the port of --listen-client (6170 by default)";
    }
    const X509& own = *files_->chain[0];
    return "the node rejects the client certificate " + DescribeName(*X509_get_subject_name(&own)) +
           " (issued by " + DescribeName(*X509_get_issuer_name(&own)) + "; " +
           DescribeValidity(own) + "); get a new one from this cluster's CA (flotilla cert client)";
  }

  // The port may accept both, and the earlier failures may have come from a restart.
  std::optional<Status> StartPlainText() {
    tls_.reset();
    socket_.emplace(target_);
    socket_->Send(kHttp2Preface);
    return std::nullopt;
  }

  std::optional<Status> PollPlainText() {
    const std::optional<std::string> received = socket_->Receive();
    if (received.has_value() && received->empty()) {
      socket_->Send("");
      return std::nullopt;
    }
    if (received.has_value() && received->front() == kRedisError) return Mismatch(kRedisPort);
    if (received.has_value() || !socket_->has_sent()) return Status();
    return Mismatch(
        "the node requires TLS; pass --certs DIRECTORY or --ca-file FILE (FLOTILLA_CERTS, "
        "FLOTILLA_CA_FILE)");
  }

  const PosixClock clock_{};
  const MonoTime deadline_ = clock_.Now() + kProbeLimit;
  DialTarget target_;
  const std::shared_ptr<const DecodedTlsFiles> files_;  // null: the client uses plain text
  std::optional<ProbeSocket> socket_;
  std::shared_ptr<SSL> tls_;  // null while the probe tries plain text
  bool has_received_ = false;
  bool has_greeted_ = false;
  bool wants_certificate_ = false;  // set only after the node has been verified
  std::string distrust_;            // why the node's certificate is unacceptable
  std::optional<Status> result_;
};

// A node that dies during a probe looks like one that rejects the client. So two probes in a row
// must find the same cause.
class ConfirmedProbe final : public HandshakeProbe {
 public:
  ConfirmedProbe(DialTarget target, Login login)
      : target_(std::move(target)), login_(std::move(login)) {}

  std::optional<Status> Poll() override {
    if (clock_.Now() >= deadline_) return Status();
    if (probe_ == nullptr) probe_ = std::make_unique<SocketProbe>(target_, login_);
    std::optional<Status> found = probe_->Poll();
    if (!found.has_value() || found->ok()) return found;
    if (!first_.ok()) return found->message() == first_.message() ? first_ : Status();
    first_ = *found;
    probe_.reset();
    return std::nullopt;
  }

 private:
  const PosixClock clock_{};
  const MonoTime deadline_ = clock_.Now() + kProbeLimit;
  const DialTarget target_;
  const Login login_;
  std::unique_ptr<HandshakeProbe> probe_;
  Status first_;  // OK until the first probe has found a cause
};

// For a port that is known not to serve gRPC. It only finds out whether that is a Redis port.
class WrongPortProbe final : public HandshakeProbe {
 public:
  WrongPortProbe(const DialTarget& target, const Login& login)
      : wrong_port_(MismatchAt(target, kWrongPort)) {
    // In plain text, gRPC recognizes only an HTTP port.
    if (login.tls_files() != nullptr) probe_.emplace(target, login);
  }

  std::optional<Status> Poll() override {
    if (!probe_.has_value()) return wrong_port_;
    std::optional<Status> found = probe_->Poll();
    if (!found.has_value() || found->message().ends_with(kRedisPort)) return found;
    return wrong_port_;
  }

 private:
  const Status wrong_port_;
  std::optional<SocketProbe> probe_;
};

}  // namespace

std::unique_ptr<HandshakeProbe> HandshakeProbe::Start(const DialTarget& target, const Login& login,
                                                      const Status& failure) {
  if (IsWrongPortError(failure.message())) return std::make_unique<WrongPortProbe>(target, login);
  return std::make_unique<ConfirmedProbe>(target, login);
}

}  // namespace flotilla::client
