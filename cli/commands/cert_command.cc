#include "cli/commands/cert_command.h"

#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "base/net/certificate_names.h"
#include "cli/certs/ca.h"
#include "cli/io/output_file.h"

namespace flotilla::cli {

namespace {

constexpr std::chrono::days kYear{365};

class CertDir {
 public:
  CertDir(Context& context, const CertArguments& arguments)
      : context_(context),
        arguments_(arguments),
        path_(context.environment().credentials.certs_folder) {
    if (path_.empty()) path_ = "certs";
    ca_certs_ = CaStem(path_) + ".crt";
    key_ = arguments.ca_key.empty() ? CaStem(path_) + ".key" : arguments.ca_key;
  }

  const std::string& path() const { return path_; }

  Status MakeCa() {
    std::error_code ignored;
    if (!arguments_.rotate &&
        (std::filesystem::exists(ca_certs_, ignored) || std::filesystem::exists(key_, ignored))) {
      return Status(StatusCode::kAlreadyExists,
                    path_ + " already has a CA; use --rotate to replace it");
    }
    const StatusOr<std::string> former = arguments_.rotate ? Read(ca_certs_) : std::string();
    if (!former.ok()) return former.status();
    std::filesystem::create_directories(path_, ignored);
    const PemPair made = cli::MakeCa(LifetimeOr(10 * kYear));
    // The former key stays usable if the second write fails.
    const Status written = Write(ca_certs_, made.certificate + *former, /*is_secret=*/false);
    return written.ok() ? Write(key_, made.key, /*is_secret=*/true) : written;
  }

  Status RetireFormerCas() {
    const StatusOr<PemPair> ca = ReadCa();
    if (!ca.ok()) return ca.status();
    const StatusOr<std::string> own = OwnCertificate(*ca);
    return own.ok() ? Write(ca_certs_, *own, /*is_secret=*/false) : own.status();
  }

  Status Issue(const std::string& stem, const std::string& name,
               const std::vector<std::string>& hosts) {
    const StatusOr<PemPair> ca = ReadCa();
    if (!ca.ok()) return ca.status();
    const StatusOr<PemPair> issued = cli::Issue({name, hosts, LifetimeOr(kYear)}, *ca);
    if (!issued.ok()) return issued.status();
    const Status written = Write(stem + ".key", issued->key, /*is_secret=*/true);
    return written.ok() ? Write(stem + ".crt", issued->certificate, /*is_secret=*/false) : written;
  }

 private:
  std::chrono::seconds LifetimeOr(std::chrono::days usual) const {
    return std::chrono::ceil<std::chrono::seconds>(arguments_.lifetime.value_or(usual));
  }

  StatusOr<PemPair> ReadCa() const {
    const StatusOr<std::string> certificate = Read(ca_certs_);
    const StatusOr<std::string> key = certificate.ok() ? Read(key_) : certificate.status();
    if (!key.ok()) return key.status();
    return PemPair{*certificate, *key};
  }

  static StatusOr<std::string> Read(const std::string& path) {
    std::string text;
    if (std::getline(std::ifstream(path), text, '\0')) return text;
    return Status(StatusCode::kFailedPrecondition,
                  "cannot read " + path + "; flotilla cert ca creates it");
  }

  Status Write(const std::string& path, const std::string& text, bool is_secret) {
    const mode_t usual = ::umask(is_secret ? 077 : 022);
    OutputFile file;
    const bool written = file.Open(path) && file.Write(text) && file.Commit();
    ::umask(usual);
    if (!written)
      return Status(StatusCode::kInternal, "cannot write " + path + ": " + std::strerror(errno));
    context_.PrintResult({{"file", path, Field::Use::kValue}}, "Wrote " + path);
    return Status();
  }

  Context& context_;
  const CertArguments& arguments_;
  std::string path_;
  std::string ca_certs_;
  std::string key_;
};

ExitCode Conclude(Context& context, const Status& status) {
  return status.ok()
             ? kExitOk
             : ReportError(context.environment().err, "create a certificate", status,
                           "flotilla " + context.command + " --help; --certs names the directory");
}

}  // namespace

ExitCode RunCertCa(Context& context, const CertArguments& arguments) {
  CertDir dir(context, arguments);
  return Conclude(context, arguments.retire ? dir.RetireFormerCas() : dir.MakeCa());
}

ExitCode RunCertNode(Context& context, const CertArguments& arguments) {
  const NodeId node(arguments.node);
  std::vector<std::string> hosts = arguments.hosts;
  hosts.insert(hosts.end(), {"localhost", "127.0.0.1", "::1"});
  for (const NodeId named : {node, NodeId()}) hosts.push_back(CertifiedNameOf(named));
  CertDir dir(context, arguments);
  return Conclude(context,
                  dir.Issue(NodeStem(dir.path(), node), "Flotilla node " + ToString(node), hosts));
}

ExitCode RunCertClient(Context& context, const CertArguments& arguments) {
  if (!IsUserName(arguments.user))
    return Conclude(context, Status(StatusCode::kInvalidArgument, kNameRule));
  CertDir dir(context, arguments);
  return Conclude(context, dir.Issue(ClientStem(dir.path(), arguments.user), arguments.user, {}));
}

}  // namespace flotilla::cli
