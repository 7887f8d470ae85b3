#include "server/network/sockets/grpc_handshakes.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "openssl/err.h"
#include "openssl/ssl.h"
#include "server/network/sockets/client_socket.h"

namespace flotilla::server {

namespace {

// gRPC hides the socket from OpenSSL. The random number in the client's first message is what
// connects a handshake with its address.
using ClientRandom = std::array<unsigned char, SSL3_RANDOM_SIZE>;

class RecentClients {
 public:
  static RecentClients& OfProcess() {
    // gRPC's threads may still run while the process exits.
    static auto* clients = new RecentClients();
    return *clients;
  }

  // Returns false if a logger was set before.
  bool SetLogger(Logger& logger) {
    MutexLock lock(mu_);
    return std::exchange(logger_, &logger) == nullptr;
  }

  void Add(const ClientRandom& random, std::string address) {
    MutexLock lock(mu_);
    if (clients_.size() == kClientsMax) clients_.pop_front();
    clients_.emplace_back(random, std::move(address));
  }

  void LogFailure(const ClientRandom& random, LogLevel level, const std::string& why) {
    MutexLock lock(mu_);
    if (!logger_->Enabled(level)) return;
    const auto client = std::ranges::find(clients_, random, &Client::first);
    const std::string address = client == clients_.end() ? "unknown" : client->second;
    logger_->Write(level, "handshake_failed", {{"address", address}, {"why", why}});
  }

 private:
  using Client = std::pair<ClientRandom, std::string>;
  static constexpr size_t kClientsMax = 1024;

  Mutex mu_;
  Logger* logger_ ABSL_GUARDED_BY(mu_) = nullptr;
  std::deque<Client> clients_ ABSL_GUARDED_BY(mu_);
};

std::string WhyAlerted(const SSL& tls, int where, int alert) {
  if ((where & SSL_CB_READ) != 0) {
    return std::string("the client gave up: ") + SSL_alert_desc_string_long(alert);
  }
  const auto verified = SSL_get_verify_result(&tls);
  if (verified != X509_V_OK) {
    return std::string("the client's certificate is rejected: ") +
           X509_verify_cert_error_string(verified);
  }
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  return reason != nullptr ? reason : SSL_alert_desc_string_long(alert);
}

void OnTlsEvent(const SSL* tls, int where, int alert) {
  const bool is_fatal = (where & SSL_CB_ALERT) != 0 && (alert >> 8) == SSL3_AL_FATAL;
  if (!is_fatal) return;
  // Load balancers check a port without a certificate, and HAProxy in SSL 3.
  const bool may_be_port_check =
      SSL_client_version(tls) == SSL3_VERSION ||
      ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE;
  ClientRandom random{};
  SSL_get_client_random(tls, random.data(), random.size());
  RecentClients::OfProcess().LogFailure(random,
                                        may_be_port_check ? LogLevel::kDebug : LogLevel::kWarning,
                                        WhyAlerted(*tls, where, alert));
}

int OnClientHello(SSL* tls, int*, void*) {
  // The Redis and HTTP ports give OpenSSL their sockets, and need none of this.
  if (SSL_get_fd(tls) >= 0) return SSL_CLIENT_HELLO_SUCCESS;
  std::array curves = {NID_X9_62_prime256v1, NID_secp384r1, NID_secp521r1};
  SSL_ctrl(tls, SSL_CTRL_SET_GROUPS, curves.size(), curves.data());
  SSL_set_info_callback(tls, OnTlsEvent);
  return SSL_CLIENT_HELLO_SUCCESS;
}

// The reasons of VerifyErrorLibrary are OpenSSL's X509_V_ERR codes, which are below the first of
// these, and two more for which OpenSSL does not say whose certificate is meant.
constexpr int kCaExpired = 256;
constexpr int kCaNotYetValid = 257;

// Registers the texts that ExplainConnectError looks for.
int VerifyErrorLibrary() {
  static const int kLibrary = ERR_get_next_error_library();
  // OpenSSL keeps pointers into the table.
  [[maybe_unused]] static const auto* const kTexts = [] {
    auto* const table = new std::vector<ERR_STRING_DATA>{
        {ERR_PACK(kLibrary, 0, 0), "certificate verify failed"},
        {ERR_PACK(kLibrary, 0, kCaExpired), "CA certificate has expired"},
        {ERR_PACK(kLibrary, 0, kCaNotYetValid), "CA certificate is not yet valid"}};
    for (int error = 1; error < kCaExpired; ++error) {
      table->push_back({ERR_PACK(kLibrary, 0, error), X509_verify_cert_error_string(error)});
    }
    table->push_back({0, nullptr});
    ERR_load_strings_const(table->data());
    return table;
  }();
  return kLibrary;
}

// Verifies as OpenSSL does by default. gRPC's status quotes the first error in the thread's queue,
// so that is how the cause reaches the call that has dialled.
int VerifyAndKeepCause(X509_STORE_CTX* check, void*) {
  if (X509_verify_cert(check) == 1) return 1;
  const auto* const tls = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
  if (tls == nullptr || SSL_is_server(tls) == 1) return 0;
  int reason = X509_STORE_CTX_get_error(check);
  if (X509_STORE_CTX_get_error_depth(check) > 0) {
    if (reason == X509_V_ERR_CERT_HAS_EXPIRED) reason = kCaExpired;
    if (reason == X509_V_ERR_CERT_NOT_YET_VALID) reason = kCaNotYetValid;
  }
  const int library = VerifyErrorLibrary();
  ERR_clear_error();
  ERR_raise(library, reason);
  return 0;
}

void OnNewTlsContext(void* context, void*, CRYPTO_EX_DATA*, int, long, void*) {  // NOLINT
  SSL_CTX_set_client_hello_cb(static_cast<SSL_CTX*>(context), OnClientHello, nullptr);
  SSL_CTX_set_cert_verify_callback(static_cast<SSL_CTX*>(context), VerifyAndKeepCause, nullptr);
}

}  // namespace

void AmendGrpcHandshakes(Logger& logger) {
  if (!RecentClients::OfProcess().SetLogger(logger)) return;
  // OpenSSL calls the constructor of application data for every context, including gRPC's.
  SSL_CTX_get_ex_new_index(0, nullptr, OnNewTlsContext, nullptr, nullptr);
}

void NoteClientHello(int socket) {
  // The headers of the record and of the message come first, and then the version.
  constexpr size_t kOffset = SSL3_RT_HEADER_LENGTH + SSL3_HM_HEADER_LENGTH + 2;
  std::array<unsigned char, kOffset + SSL3_RANDOM_SIZE> hello{};
  if (::recv(socket, hello.data(), hello.size(), MSG_PEEK) != std::ssize(hello)) return;
  ClientRandom random{};
  std::copy(hello.begin() + kOffset, hello.end(), random.begin());
  RecentClients::OfProcess().Add(random, PeerAddressOf(socket));
}

}  // namespace flotilla::server
