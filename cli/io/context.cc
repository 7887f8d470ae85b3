#include "cli/io/context.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/net/certificate_names.h"
#include "cli/io/text_encoding.h"

namespace flotilla::cli {

namespace {

bool HasCertificateInDir(const Credentials& given) {
  const std::string certificate = ClientStem(given.certs_folder, given.user) + ".crt";
  return !given.certs_folder.empty() && ::access(certificate.c_str(), F_OK) == 0;
}

bool NeedsPassword(const Credentials& given) {
  if (given.user.empty() || !given.password.empty() || !given.token.empty()) return false;
  return given.cert_file.empty() && !HasCertificateInDir(given);
}

// A node refuses a new user with NOT_READY until it has confirmed its copy of the users.
bool MayAnswerSoon(const ClusterStatus& cluster) {
  bool is_any_unready = false;
  for (const NodeStatus& node : cluster.nodes) {
    if (node.status.ok()) return false;
    is_any_unready |= node.status.reason() == "NOT_READY";
  }
  return is_any_unready;
}

}  // namespace

void Context::PreferLoginOptions(const LoginOptions& given) {
  Credentials& login = environment_.credentials;
  if (login.token.empty() || given.token_file) return;
  if (login.user.empty() || !(given.user || given.password_file)) return;
  // FLOTILLA_PASSWORD belongs to FLOTILLA_USER, and FLOTILLA_CERT_FILE may name anyone.
  const bool is_other_user = !inherited_user_.empty() && inherited_user_ != login.user;
  const bool has_password = !login.password.empty() && (given.password_file || !is_other_user);
  const bool has_certificate =
      login.cert_file.empty() ? HasCertificateInDir(login) : given.cert_file;
  if (!has_password && !has_certificate) {
    // Scripts pass --user together with that user's token.
    owes_token_warning_ = true;
    return;
  }
  login.token.clear();
  if (!has_password) login.password.clear();
}

const Credentials& Context::LoginCredentials() const {
  Credentials& given = environment_.credentials;
  if (std::exchange(owes_token_warning_, false)) {
    environment_.err << "warning: logging in with FLOTILLA_TOKEN, because --user " << given.user
                     << " has no password or certificate; give one, or unset FLOTILLA_TOKEN\n";
  }
  // With standard error redirected, nobody would see the prompt.
  const bool can_prompt = environment_.ask_secret != nullptr && environment_.err_is_terminal;
  if (can_prompt && !has_prompted_ && NeedsPassword(given)) {
    has_prompted_ = true;
    given.password = environment_.ask_secret("Password for " + given.user + ": ");
  }
  return given;
}

StatusOr<std::unique_ptr<KvClient>> Context::NewClient(uint32_t database) const {
  ClientOptions client_options;
  client_options.timeout = TimeoutOr(client_options.timeout);
  client_options.zone = options.zone;
  client_options.credentials = LoginCredentials();
  client_options.database = database;
  return environment_.connect(options.endpoints, client_options);
}

KvClient* Context::Connect() {
  const StatusOr<KvClient*> client = databases_.Get(0);
  if (client.ok()) return *client;
  (void)Report("connect", client.status());
  return nullptr;
}

StatusOr<ClusterStatus> Context::DescribeCluster() {
  // describe_cluster takes the credentials from the environment.
  (void)LoginCredentials();
  const auto describe = [this] {
    return environment_.describe_cluster(options.endpoints, TimeoutOr(std::chrono::seconds(2)));
  };
  const auto end = environment_.now() + ForAnyNode().timeout;
  StatusOr<ClusterStatus> cluster = describe();
  while (cluster.ok() && MayAnswerSoon(*cluster) && environment_.now() < end &&
         environment_.pause(std::chrono::milliseconds(500))) {
    cluster = describe();
  }
  if (!cluster.ok()) return cluster;
  for (const NodeStatus& node : cluster->nodes) {
    if (node.status.ok()) return cluster;
  }
  if (Status error = HandshakeErrorOf(*cluster); !error.ok()) return error;
  if (cluster->nodes.empty()) return Status(StatusCode::kUnavailable, "no node is known");
  return cluster->nodes.front().status;
}

AdminOptions Context::ForAnyNode() const {
  return {.timeout = TimeoutOr(std::chrono::seconds(10)), .credentials = LoginCredentials()};
}

Printer Context::MakePrinter() const {
  return Printer(environment_.out, options.output, environment_.out_is_terminal);
}

void Context::Confirm(std::string_view line) const {
  if (WantsSentences()) environment_.out << line << "\n";
}

void Context::PrintResult(const Row& row, std::string_view sentence) const {
  if (WantsSentences()) return Confirm(sentence);
  MakePrinter().PrintSingle(row);
}

Status HandshakeErrorOf(const ClusterStatus& cluster) {
  Status error;
  for (const NodeStatus& node : cluster.nodes) {
    if (node.status.ok()) return Status();
    if (node.status.reason() == reason::kHandshakeFailed) error = node.status;
  }
  return error;
}

bool AllShardsHaveLeaders(const ClusterStatus& cluster) {
  return cluster.knows_all_shards() &&
         std::ranges::count(cluster.shards(), uint64_t{0}, &ShardStatus::leader_node_id) == 0;
}

std::string Quoted(std::string_view key) {
  std::string text = EscapeField(key);
  return '"' + (IsUtf8(text) ? text : "base64:" + ToBase64(key)) + '"';
}

}  // namespace flotilla::cli
