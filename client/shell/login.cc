#include "client/shell/login.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "base/net/certificate_names.h"
#include <grpcpp/client_context.h>
#include <grpcpp/security/credentials.h>

namespace flotilla::client {

namespace {

constexpr std::pair<const char*, std::string Credentials::*> kVariables[] = {
    {"FLOTILLA_CERTS", &Credentials::certs_folder},  {"FLOTILLA_CA_FILE", &Credentials::ca_file},
    {"FLOTILLA_CERT_FILE", &Credentials::cert_file}, {"FLOTILLA_KEY_FILE", &Credentials::key_file},
    {"FLOTILLA_USER", &Credentials::user},           {"FLOTILLA_PASSWORD", &Credentials::password},
    {"FLOTILLA_TOKEN", &Credentials::token}};

// Returns "" unless the file holds PEM.
std::string ReadPem(const std::string& path) {
  std::string text;
  std::getline(std::ifstream(path), text, '\0');
  return text.find("-----BEGIN ") == std::string::npos ? "" : text;
}

void FindFiles(Credentials& given) {
  if (given.certs_folder.empty()) return;
  if (given.ca_file.empty()) given.ca_file = AuthorityStem(given.certs_folder) + ".crt";
  const std::string stem = ClientStem(given.certs_folder, given.user);
  if (!given.cert_file.empty() || ::access((stem + ".crt").c_str(), F_OK) != 0) return;
  given.cert_file = stem + ".crt";
  given.key_file = stem + ".key";
}

std::string ComplaintAbout(const Credentials& given) {
  if (given.cert_file.empty() != given.key_file.empty())
    return "a certificate and its key come together";
  if (!given.cert_file.empty() && given.ca_file.empty())
    return "a certificate needs the authority's file too";
  for (const std::string& path : {given.ca_file, given.cert_file, given.key_file}) {
    if (!path.empty() && ReadPem(path).empty())
      return path + " is missing, unreadable, or not in PEM";
  }
  if (!std::ranges::all_of(given.token, absl::ascii_isgraph)) return "the token is malformed";
  if (!given.password.empty() && given.user.empty()) return "a password needs a user";
  if (!given.user.empty() && given.password.empty() && given.token.empty() &&
      given.cert_file.empty()) {
    return "user " + given.user + " needs a password, a token or a certificate";
  }
  return "";
}

}  // namespace

StatusOr<Login> Login::Of(Credentials credentials) {
  const auto is_empty = [&](const auto& variable) {
    return (credentials.*variable.second).empty();
  };
  if (std::ranges::all_of(kVariables, is_empty)) credentials = Credentials::FromEnvironment();
  FindFiles(credentials);
  absl::StripAsciiWhitespace(&credentials.token);
  if (const std::string complaint = ComplaintAbout(credentials); !complaint.empty()) {
    return Status(StatusCode::kInvalidArgument, "credentials: " + complaint,
                  reason::kInvalidRequest);
  }
  Login login;
  login.ca_file_ = credentials.ca_file;
  login.cert_file_ = credentials.cert_file;
  login.key_file_ = credentials.key_file;
  if (!credentials.token.empty()) {
    login.authorization_ = "Bearer " + credentials.token;
  } else if (!credentials.password.empty()) {
    login.authorization_ =
        "Basic " + absl::Base64Escape(credentials.user + ":" + credentials.password);
  }
  return login;
}

std::shared_ptr<grpc::ChannelCredentials> Login::ForChannel() const {
  if (ca_file_.empty()) return grpc::InsecureChannelCredentials();
  const grpc::SslCredentialsOptions pem{ReadPem(ca_file_), ReadPem(key_file_), ReadPem(cert_file_)};
  // Given no authority, gRPC would trust those of the system.
  const bool is_whole =
      !pem.pem_root_certs.empty() &&
      (cert_file_.empty() || (!pem.pem_private_key.empty() && !pem.pem_cert_chain.empty()));
  return is_whole ? grpc::SslCredentials(pem) : nullptr;
}

void Login::Sign(grpc::ClientContext& call) const {
  if (!authorization_.empty()) call.AddMetadata("authorization", authorization_);
}

}  // namespace flotilla::client

namespace flotilla {
inline namespace client_v1 {

Credentials Credentials::FromEnvironment() {
  Credentials credentials;
  for (const auto& [name, field] : client::kVariables) {
    if (const char* value = ::secure_getenv(name)) credentials.*field = value;
  }
  return credentials;
}

}  // namespace client_v1
}  // namespace flotilla
