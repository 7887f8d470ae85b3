#include "cli/copy/other_copies.h"

#include <map>
#include <utility>

#include "backup/hint.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "cli/copy/flotilla_store.h"
#include "cli/io/context.h"

namespace flotilla::cli::copy {

namespace {

bool Covers(const CopyScope& outer, const CopyScope& inner) {
  return inner.prefix.starts_with(outer.prefix) && !IsExcluded(outer.excluded, inner.prefix);
}

bool Overlap(const CopyScope& a, const CopyScope& b) {
  return a.database == b.database && (Covers(a, b) || Covers(b, a));
}

absl::Status RefuseOverlap(const CopyScope& own, const ListedCopy& other) {
  const std::string& prefix = other.scope.prefix;
  const bool is_finished = other.state.is_finished;
  std::string hint = "choose another --prefix";
  if (prefix.size() > own.prefix.size()) hint = "add --exclude " + Quoted(prefix);
  if (prefix.size() < own.prefix.size()) {
    hint = is_finished ? "copy without --follow and --delete"
                       : "begin that copy again with --exclude " + Quoted(own.prefix);
  }
  const std::string why = std::string("these keys overlap the ") +
                          (is_finished ? "finished" : "unfinished") + " copy of " +
                          (prefix.empty() ? "all keys" : Quoted(prefix)) + " from " +
                          other.state.source + ", whose keys could be deleted";
  return backup::WithHint(absl::FailedPreconditionError(why),
                          hint + "; to abandon that copy, run flotilla del " +
                              Quoted(StateKeys(prefix, own.database).state));
}

}  // namespace

absl::StatusOr<std::vector<ListedCopy>> ListCopies(KvClient& target) {
  std::map<std::pair<uint32_t, std::string>, ListedCopy> found;
  for (auto& entry : target.Scan(KeyRange::Prefix(kStatePrefix))) {
    if (!entry.ok()) return ClusterError(entry.status());
    const size_t slash = entry->key.find('/');
    const std::string role = entry->key.substr(0, slash);
    const std::string prefix = entry->key.substr(slash + 1);
    const uint32_t database = ParseNumber<uint32_t>(role.substr(role.find('@') + 1)).value_or(0);
    const StateKeys keys(prefix, database);
    // The keys sort as lock, state and unfinished, so each corrects the ones before it.
    if (entry->key == keys.unfinished) {
      const auto known = found.find({database, prefix});
      if (known != found.end()) known->second.state.is_finished = false;
      continue;
    }
    ListedCopy& copy = found[{database, prefix}];
    copy.state = DecodeState(entry->value).value_or(CopyState{.source = "another source"});
    copy.scope = {database, prefix, copy.state.excluded};
    copy.is_running |= entry->key == keys.lock;
    copy.state.is_finished = entry->key == keys.state && copy.state.update != 0;
  }
  std::vector<ListedCopy> copies;
  copies.reserve(found.size());
  for (auto& [name, copy] : found) copies.push_back(std::move(copy));
  return copies;
}

absl::Status CheckNoOverlap(KvClient& target, const CopyScope& scope) {
  FLOTILLA_ASSIGN_OR_RETURN(const auto copies, ListCopies(target));
  for (const ListedCopy& other : copies) {
    if (other.scope.prefix == scope.prefix || other.state.is_finished) continue;
    if (Overlap(scope, other.scope)) return RefuseOverlap(scope, other);
  }
  return absl::OkStatus();
}

absl::Status CheckMayDelete(KvClient& target, const std::string& source, const CopyScope& scope) {
  const auto copies = ListCopies(target);
  // A copy without --follow needs no permission on the states.
  if (absl::IsPermissionDenied(copies.status())) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(copies.status());
  for (const ListedCopy& other : *copies) {
    if (other.state.update == 0 || other.state.source == source) continue;
    if (Overlap(scope, other.scope)) return RefuseOverlap(scope, other);
  }
  return absl::OkStatus();
}

}  // namespace flotilla::cli::copy
