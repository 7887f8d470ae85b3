#include "cli/copy/other_copies.h"

#include <utility>

#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/copy/flotilla_store.h"
#include "cli/io/context.h"

namespace flotilla::cli::copy {

namespace {

bool Covers(const std::string& outer, const Prefixes& excluded, const std::string& inner) {
  return inner.starts_with(outer) && !IsExcluded(excluded, inner);
}

absl::Status RefuseOverlap(const std::string& why, const std::string& prefix,
                           const std::string& other, const CopyState& state) {
  std::string hint = "choose another --prefix";
  if (other.size() > prefix.size()) hint = "add --exclude " + Quoted(other);
  if (other.size() < prefix.size())
    hint = "finish that copy, or begin it again with --exclude " + Quoted(prefix);
  return backup::WithHint(
      absl::FailedPreconditionError(why + " copy of " +
                                    (other.empty() ? "all keys" : Quoted(other)) + " from " +
                                    state.source),
      hint + "; to abandon that copy, run flotilla del " + Quoted(StateKeys(other).state));
}

}  // namespace

absl::StatusOr<std::map<std::string, CopyState>> ListCopies(KvClient& target) {
  std::map<std::string, CopyState> copies;
  for (auto& entry : target.Scan(KeyRange::Prefix(kStatePrefix))) {
    if (!entry.ok()) return ClusterError(entry.status());
    const std::string prefix = entry->key.substr(entry->key.find('/') + 1);
    // A state sorts after its lock, and so replaces it here.
    copies[prefix] = DecodeState(entry->value).value_or(CopyState{.source = "another source"});
  }
  return copies;
}

absl::Status CheckNoOverlap(KvClient& target, const std::string& prefix, const Prefixes& excluded) {
  FLOTILLA_ASSIGN_OR_RETURN(const auto copies, ListCopies(target));
  for (const auto& [other, state] : copies) {
    if (other == prefix || state.is_finished) continue;
    if (Covers(prefix, excluded, other) || Covers(other, state.excluded, prefix)) {
      return RefuseOverlap("these keys overlap the unfinished", prefix, other, state);
    }
  }
  return absl::OkStatus();
}

absl::Status CheckMayDelete(KvClient& target, const std::string& source, const std::string& prefix,
                            const Prefixes& excluded) {
  const auto copies = ListCopies(target);
  // A copy without --follow needs no permission on the states.
  if (absl::IsPermissionDenied(copies.status())) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(copies.status());
  for (const auto& [other, state] : *copies) {
    if (state.update != 0 && state.source != source && Covers(prefix, excluded, other)) {
      return RefuseOverlap("this would delete the keys of the", prefix, other, state);
    }
  }
  return absl::OkStatus();
}

}  // namespace flotilla::cli::copy
