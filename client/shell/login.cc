#include "client/shell/login.h"

#include <openssl/crypto.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "base/mutex.h"
#include "base/net/address_text.h"
#include "base/net/certificate_names.h"
#include "base/net/tls_files.h"
#include "base/posix/posix_small_file.h"
#include "base/posix/posix_tls_files.h"
#include "base/status_macros.h"
#include "client/shell/handles/forks.h"
#include "client/shell/secret_line.h"
#include <grpcpp/client_context.h>
#include <grpcpp/security/credentials.h>

namespace flotilla::client {

namespace {

constexpr std::pair<const char*, std::string Credentials::*> kVariables[] = {
    {"FLOTILLA_CERTS", &Credentials::certs_folder},  {"FLOTILLA_CA_FILE", &Credentials::ca_file},
    {"FLOTILLA_CERT_FILE", &Credentials::cert_file}, {"FLOTILLA_KEY_FILE", &Credentials::key_file},
    {"FLOTILLA_USER", &Credentials::user},           {"FLOTILLA_PASSWORD", &Credentials::password},
    {"FLOTILLA_TOKEN", &Credentials::token}};

// OpenSSL would free its state when the program exits, while gRPC's threads and global clients
// still use it. Only its first initialization can prevent that, so this one runs at load time.
[[maybe_unused]] const int kIsOpenSslReady = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

// A login of the environment must not replace the certificate that a program has named.
void AddEnvironment(Credentials& given) {
  if (given.ignore_environment || !given.certs_folder.empty() || !given.ca_file.empty() ||
      !given.cert_file.empty() || !given.key_file.empty()) {
    return;
  }
  const Credentials environment = Credentials::FromEnvironment();
  const bool has_secret = !given.password.empty() || !given.password_file.empty() ||
                          !given.token.empty() || !given.token_file.empty();
  if (!has_secret && given.user.empty()) given = environment;
  given.certs_folder = environment.certs_folder;
  given.ca_file = environment.ca_file;
  // Without a secret, the certificate is the login, so it must be that user's.
  if (!has_secret && given.user != environment.user) return;
  given.cert_file = environment.cert_file;
  given.key_file = environment.key_file;
}

void FindFiles(Credentials& given) {
  if (given.certs_folder.empty()) return;
  if (given.ca_file.empty()) given.ca_file = CaStem(given.certs_folder) + ".crt";
  const std::string stem = ClientStem(given.certs_folder, given.user);
  if (!given.cert_file.empty() || ::access((stem + ".crt").c_str(), F_OK) != 0) return;
  given.cert_file = stem + ".crt";
  given.key_file = stem + ".key";
}

std::string ComplaintAbout(const Credentials& given, std::string_view endpoints) {
  if (given.cert_file.empty() != given.key_file.empty())
    return "a client certificate needs both --cert-file and --key-file; they may name the same "
           "file";
  if (!given.cert_file.empty() && given.ca_file.empty())
    return "a client certificate also needs the CA certificate; set --ca-file or --certs";
  // The system's CAs are trusted only when named, since a cluster usually has its own.
  if (given.ca_file.empty() && AsksForTls(endpoints)) {
    return "an https endpoint needs TLS, but no CA is given to verify the nodes; set "
           "--ca-file or --certs (FLOTILLA_CA_FILE, FLOTILLA_CERTS)";
  }
  if (!std::ranges::all_of(given.token, absl::ascii_isgraph)) return "the token is malformed";
  if (!given.password.empty() && given.user.empty()) return "a password needs a user";
  if (!given.user.empty() && given.password.empty() && given.token.empty() &&
      given.cert_file.empty()) {
    const std::string missing =
        given.certs_folder.empty()
            ? "no certificate directory is set (FLOTILLA_CERTS)"
            : "there is no " + ClientStem(given.certs_folder, given.user) + ".crt";
    return "user " + given.user + " needs a password, a token or a certificate; " + missing;
  }
  return "";
}

// Replaces the token or the password with the first line of its file. A token takes precedence.
absl::Status ReadSecretFile(Credentials& given) {
  constexpr size_t kMaxSecretFileBytes = 64 << 10;
  const bool is_token = !given.token.empty() || !given.token_file.empty();
  const std::string& path = is_token ? given.token_file : given.password_file;
  if (path.empty()) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::string content, ReadSmallFile(path, kMaxSecretFileBytes));
  std::istringstream lines(content);
  StatusOr<std::string> line = ReadSecretLine(lines);
  if (!line.ok()) return absl::InvalidArgumentError(path + ": " + line.status().message());
  if (is_token) absl::StripAsciiWhitespace(&*line);
  if (is_token && (line->empty() || !std::ranges::all_of(*line, absl::ascii_isgraph))) {
    return absl::InvalidArgumentError(path + ": the token is malformed");
  }
  (is_token ? given.token : given.password) = *std::move(line);
  return absl::OkStatus();
}

std::string AuthorizationOf(const Credentials& given) {
  if (!given.token.empty()) return "Bearer " + given.token;
  return "Basic " + absl::Base64Escape(given.user + ":" + given.password);
}

Status BadCredentials(std::string_view why) {
  return Status(StatusCode::kInvalidArgument, "credentials: " + std::string(why),
                reason::kInvalidRequest);
}

}  // namespace

class Login::Tls {
 public:
  explicit Tls(TlsFiles names) : names_(std::move(names)) {}

  // Takes the files if they have changed and are usable.
  absl::Status Read() {
    FLOTILLA_ASSIGN_OR_RETURN(TlsFiles contents, ReadTlsFiles(names_));
    MutexLock lock(mu_);
    if (files_ != nullptr && contents == contents_) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(
        DecodedTlsFiles files,
        DecodeTlsFiles(names_, contents, TlsRole::kClient, std::time(nullptr)));
    contents_ = std::move(contents);
    files_ = std::make_shared<const DecodedTlsFiles>(std::move(files));
    ++generation_;
    return absl::OkStatus();
  }

  // Precondition: Read has succeeded once. Given no CA, gRPC would trust the system's.
  std::shared_ptr<const DecodedTlsFiles> files() const {
    MutexLock lock(mu_);
    return files_;
  }

  uint64_t generation() const { return generation_; }

 private:
  const TlsFiles names_;
  std::atomic<uint64_t> generation_{0};
  mutable Mutex mu_;
  TlsFiles contents_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<const DecodedTlsFiles> files_ ABSL_GUARDED_BY(mu_);
};

// It is kept until a node refuses it, so a file may hold the next password before that is valid.
class Login::Secret {
 public:
  explicit Secret(Credentials given) : given_(std::move(given)) {}

  void Read() {
    MutexLock lock(mu_);
    const std::string before = AuthorizationOf(given_);
    if (ReadSecretFile(given_).ok() && AuthorizationOf(given_) != before) ++generation_;
  }

  std::string authorization() const {
    MutexLock lock(mu_);
    return AuthorizationOf(given_);
  }

  uint64_t generation() const { return generation_; }

 private:
  std::atomic<uint64_t> generation_{0};
  mutable Mutex mu_;
  Credentials given_ ABSL_GUARDED_BY(mu_);
};

StatusOr<Login> Login::Of(std::string_view endpoints, Credentials credentials) {
  Login login;
  // Every call will fail, and reading the files could meet a lock of the parent's threads.
  if (IsForkedChild()) return login;
  login.open_ = std::make_shared<OpenClient>();
  AddEnvironment(credentials);
  if (credentials.token.empty() &&
      (credentials.password.empty() || !credentials.token_file.empty())) {
    const absl::Status read = ReadSecretFile(credentials);
    if (!read.ok()) return BadCredentials(StdView(read.message()));
  }
  FindFiles(credentials);
  absl::StripAsciiWhitespace(&credentials.token);
  const std::string complaint = ComplaintAbout(credentials, endpoints);
  if (!complaint.empty()) return BadCredentials(complaint);
  if (!credentials.ca_file.empty()) {
    login.tls_ = std::make_shared<Tls>(
        TlsFiles{credentials.ca_file, credentials.cert_file, credentials.key_file});
    const absl::Status usable = login.tls_->Read();
    if (!usable.ok()) return BadCredentials(StdView(usable.message()));
  }
  if (!credentials.token.empty() || !credentials.password.empty()) {
    login.secret_ = std::make_shared<Secret>(std::move(credentials));
  }
  return login;
}

std::shared_ptr<grpc::ChannelCredentials> Login::ForChannel() const {
  if (tls_ == nullptr) return grpc::InsecureChannelCredentials();
  // A renewal may be half done, or the caller may have closed its pipe.
  tls_->Read().IgnoreError();
  const TlsFiles pem = tls_->files()->pem;
  return grpc::SslCredentials({pem.ca_certs, pem.key, pem.certificate});
}

std::shared_ptr<const DecodedTlsFiles> Login::tls_files() const {
  return tls_ == nullptr ? nullptr : tls_->files();
}

void Login::Sign(grpc::ClientContext& call) const {
  if (secret_ != nullptr) call.AddMetadata("authorization", secret_->authorization());
}

uint64_t Login::generation() const {
  return (tls_ == nullptr ? 0 : tls_->generation()) +
         (secret_ == nullptr ? 0 : secret_->generation());
}

bool Login::RenewSince(uint64_t used) const {
  if (generation() != used) return true;
  // Unusable files are no renewal, and the caller reports the node's refusal.
  if (tls_ != nullptr) tls_->Read().IgnoreError();
  if (secret_ != nullptr) secret_->Read();
  return generation() != used;
}

void WarnOfPlainLogin(const std::string& host, std::string_view address) {
  static std::atomic<bool> has_warned{false};
  if (IsLoopbackHost(address) || has_warned.exchange(true)) return;
  std::fprintf(stderr,
               "flotilla: warning: the password or token goes to %s without TLS, so others on the "
               "network can read it\n",
               host.c_str());
}

Status ReconnectAfterRenewal(const std::string& endpoint) {
  return Status(StatusCode::kUnavailable,
                endpoint + ": the client reconnects with its renewed credentials",
                reason::kUnreachable);
}

}  // namespace flotilla::client

namespace flotilla {
inline namespace client_v1 {

Credentials Credentials::FromEnvironment() {
  Credentials credentials;
  for (const auto& [name, field] : client::kVariables) {
    std::string& text = credentials.*field;
    if (const char* value = ::secure_getenv(name)) text = value;
    // A variable that is filled from a file often keeps that file's last line end.
    text.erase(text.find_last_not_of("\r\n") + 1);
  }
  return credentials;
}

}  // namespace client_v1
}  // namespace flotilla
