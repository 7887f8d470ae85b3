#include "cli/coordination/lease_commands.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/time/time.h"
#include "cli/coordination/admin_commands.h"
#include "cli/io/duration_text.h"
#include "cli/io/entry_fields.h"
#include "cli/io/input.h"

namespace flotilla::cli {

namespace {

std::string LeaseTimeText(std::chrono::milliseconds time) {
  return absl::FormatDuration(absl::FromChrono(time));
}

void PrintRenewal(Context& context, std::chrono::milliseconds ttl, const char* outlook) {
  context.PrintResult({{"ttl_ms", int64_t{ttl.count()}, Field::Use::kValue}},
                      "Renewed for " + LeaseTimeText(ttl) + outlook);
}

// etcdctl takes the TTL, in seconds, where this command takes the key.
void WarnIfKeyLooksLikeTtl(Context& context, const LeaseArguments& arguments) {
  const bool is_number = std::ranges::all_of(arguments.key, absl::ascii_isdigit);
  const std::string ttl = arguments.key + (is_number ? "s" : "");
  if (arguments.has_ttl || !ParseTtl(ttl).has_value()) return;
  context.environment().err << "warning: " << Quoted(arguments.key)
                            << " is taken as the lease's key, and its TTL is "
                            << LeaseTimeText(arguments.ttl)
                            << "; to set the TTL, use: flotilla lease grant KEY --ttl " << ttl
                            << "\n";
}

}  // namespace

std::optional<std::string> ParseLeaseId(std::string_view text) {
  const bool is_hex = std::ranges::all_of(text, [](char c) { return absl::ascii_isxdigit(c); });
  if (text.empty() || text.size() % 2 != 0 || !is_hex) return std::nullopt;
  return absl::HexStringToBytes(std::string(text));
}

ExitCode RunLeaseGrant(Context& context, const LeaseArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  WarnIfKeyLooksLikeTtl(context, arguments);
  const auto grant = client->leases().Grant(arguments.key, {.ttl = arguments.ttl});
  if (!grant.ok()) {
    return context.ReportWrite("lease grant " + Quoted(arguments.key), grant.status());
  }
  context.MakePrinter().PrintSingle(
      {{"lease", absl::BytesToHexString(grant->lease_id), Field::Use::kValue},
       {"ttl_ms", int64_t{arguments.ttl.count()}, Field::Use::kDetail}});
  return kExitOk;
}

ExitCode RunLeasePut(Context& context, const LeaseArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  std::optional<std::string> value =
      arguments.value.has_value() ? arguments.value : ReadInput(context, kMaxValueBytes);
  if (!value.has_value()) return kExitUsage;
  const auto put = client->leases().Put(arguments.id, arguments.key, *std::move(value));
  if (!put.ok()) return context.ReportWrite("lease put " + Quoted(arguments.key), put.status());
  context.PrintResult({{"key", arguments.key}, {"version", put->version, Field::Use::kValue}},
                      "OK (version " + std::to_string(put->version) + ")");
  return kExitOk;
}

ExitCode RunLeaseRevoke(Context& context, const LeaseArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  auto revoke = client->leases().Revoke(arguments.id);
  // A lease of the caller's own that has ended is no error, so this one is somebody else's.
  if (!revoke.ok() && revoke.status().reason() == reason::kLeaseNotFound) {
    auto forced = RevokeAsAdministrator(context, arguments.id);
    const StatusCode code = forced.status().code();
    if (code != StatusCode::kPermissionDenied && code != StatusCode::kUnimplemented) {
      revoke = std::move(forced);
    }
  }
  if (!revoke.ok()) return context.ReportWrite("lease revoke", revoke.status());
  context.PrintResult({{"deleted", revoke->deleted, Field::Use::kValue},
                       {"found", revoke->found, Field::Use::kDetail}},
                      revoke->found
                          ? "Revoked the lease and deleted " + CountOfKeys(revoke->deleted)
                          : "Not revoked: there is no such lease, or it has ended");
  return revoke->found ? kExitOk : kExitNotFound;
}

ExitCode RunLeaseTtl(Context& context, const LeaseArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  const auto lease = client->leases().TimeToLive(arguments.id);
  if (!lease.ok()) return context.Report("lease ttl", lease.status());
  if (arguments.keys) {
    Printer printer = context.MakePrinter();
    for (const std::string& key : lease->keys) printer.Print({{"key", key, Field::Use::kValue}});
    if (lease->keys.empty()) context.Confirm("The lease has no keys");
    return kExitOk;
  }
  context.PrintResult({{"remaining_ms", int64_t{lease->remaining.count()}, Field::Use::kValue},
                       {"ttl_ms", int64_t{lease->ttl.count()}, Field::Use::kDetail},
                       {"keys", uint64_t{lease->keys.size()}, Field::Use::kDetail}},
                      LeaseTimeText(lease->remaining) + " left of " + LeaseTimeText(lease->ttl) +
                          ", with " + CountOfKeys(lease->keys.size()));
  return kExitOk;
}

ExitCode RunLeaseKeepAlive(Context& context, const LeaseArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  if (arguments.once) {
    const auto renewal = client->leases().Renew(arguments.id);
    if (!renewal.ok()) return context.Report("lease keep-alive", renewal.status());
    PrintRenewal(context, renewal->ttl, "");
    return kExitOk;
  }
  auto lease = client->AdoptLease(arguments.id);
  if (!lease.ok()) return context.Report("lease keep-alive", lease.status());
  PrintRenewal(context, lease->ttl(), "; renewing until interrupted");
  const bool has_printed = context.environment().out.flush().good();
  if (has_printed) (void)context.Report("lease keep-alive", lease->WaitUntilLost());
  // The lease is not this process's to revoke, and another one may be renewing it.
  lease->Detach();
  return has_printed ? kExitLost : kExitOther;
}

}  // namespace flotilla::cli
