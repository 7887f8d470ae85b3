#include "cli/copy/etcd_source.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <thread>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "backup/hint.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "cli/copy/etcd_connection.h"
#include "etcdserverpb/etcd.pb.h"
#include "flotilla/types.h"

namespace flotilla::cli::copy {

namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

// etcd's default limit on a transaction.
constexpr size_t kEtcdTxnKeys = 128;
// This bounds a response, which has no limit in bytes.
constexpr size_t kEtcdPageKeys = 1250;
// etcd counts all remaining keys for each page, so small pages would take quadratic time.
constexpr size_t kEtcdListKeys = 20'000;

struct EtcdPosition {
  uint64_t cluster_id = 0;
  int64_t revision = 0;
  // The latest write of a key up to that revision, if one is known. A cluster that is restored or
  // set up anew keeps its id and may pass the revision again, but is unlikely to repeat this key's
  // revision.
  int64_t key_revision = 0;
  std::string key{};

  std::string Encode() const {
    return absl::StrCat("etcd ", cluster_id, " ", revision, " ", key_revision, " ", key);
  }
  static EtcdPosition Decode(const std::string& text) {
    const std::vector<std::string> words = absl::StrSplit(text, absl::MaxSplits(' ', 4));
    if (words.size() != 5 || words[0] != "etcd") return {};
    return {ParseNumber<uint64_t>(words[1]).value_or(0), ParseNumber<int64_t>(words[2]).value_or(0),
            ParseNumber<int64_t>(words[3]).value_or(0), words[4]};
  }
};

// In earlier releases, a progress notification can overtake events, or never be sent.
bool HasReliableProgress(const std::string& text) {
  using Version = std::array<int, 3>;
  const std::vector<std::string> parts = absl::StrSplit(text, absl::ByAnyChar(".-+"));
  Version version{};
  for (size_t i = 0; i < std::min(parts.size(), version.size()); ++i) {
    version[i] = ParseNumber<int>(parts[i]).value_or(0);
  }
  return version >= Version{3, 5, 13} ||
         (version >= Version{3, 4, 31} && version < Version{3, 5, 0});
}

// To etcd, a zero byte stands for either end of all keys.
std::string EtcdBound(const std::string& key) { return key.empty() ? std::string(1, '\0') : key; }

Item TakeItem(etcdserverpb::Row& row) {
  if (row.lease() != 0) return Item::Unsupported(kLeasedReason);
  return {Item::Kind::kString, std::move(*row.mutable_value())};
}

class EtcdSource final : public Source {
 public:
  EtcdSource(SourceOptions options, const Clock& clock)
      : range_(KeyRange::Prefix(options.prefix)),
        timeout_(options.timeout),
        clock_(clock),
        etcd_(std::move(options)) {}

  absl::StatusOr<KeyPage> List(const std::string& cursor) override {
    return ListRange({cursor.empty() ? range_.from : cursor, range_.to});
  }
  absl::StatusOr<std::vector<std::string>> FindAbsent(Keys keys) override {
    return FindUnlisted(keys, [this](const KeyRange& range) { return ListRange(range); });
  }

  // Several responses make one page, because the target writes large batches more cheaply.
  absl::StatusOr<std::vector<Item>> Read(Keys keys) override {
    keys = keys.first(std::min(keys.size(), kEtcdPageKeys));
    std::vector<Item> items;
    for (size_t bytes = 0; items.size() < keys.size() && bytes < kPageBytes;) {
      // After one linearizable read, the member's own state is recent enough.
      FLOTILLA_ASSIGN_OR_RETURN(std::vector<Item> part,
                                ReadSome(keys.subspan(items.size()), /*is_local=*/!items.empty()));
      bytes += part.size() * row_bytes_;
      std::ranges::move(part, std::back_inserter(items));
    }
    return items;
  }

  absl::StatusOr<Subscribed> Subscribe(const std::string& position) override {
    etcd_.EndWatch();
    barrier_.reset();
    latest_.Clear();
    FLOTILLA_ASSIGN_OR_RETURN(const RangeResponse first, ListFirst(range_, 1));
    Continuity continuity = Continuity::kMissed;
    position_ = EtcdPosition::Decode(position);
    if (!position.empty()) {
      FLOTILLA_ASSIGN_OR_RETURN(continuity, ContinuitySince(position_));
    }
    if (continuity != Continuity::kResumed) {
      position_ = {first.header().cluster_id(), first.header().revision()};
      for (const etcdserverpb::Row& row : first.rows()) {
        position_.key_revision = row.mod_revision();
        position_.key = row.key();
      }
    }
    partial_ = position_;
    FLOTILLA_RETURN_IF_ERROR(StartWatch());
    was_replaced_ = false;
    return Subscribed{continuity, position_.Encode()};
  }

  bool subscribed() const override { return etcd_.is_watching(); }

  absl::StatusOr<Changes> Poll(Millis wait) override {
    if (!barrier_.has_value()) {
      std::this_thread::sleep_for(barrier_time_ + wait - clock_.Now());
      barrier_time_ = clock_.Now();
      FLOTILLA_ASSIGN_OR_RETURN(const RangeResponse now, Find(EtcdBound(range_.from), 0));
      barrier_ = now.header().revision();
    }
    Changes changes;
    while (subscribed() && position_.revision < *barrier_ && !changes.full()) {
      FLOTILLA_RETURN_IF_ERROR(AwaitResponse(changes));
    }
    if (position_.revision >= *barrier_) {
      changes.complete_at = barrier_time_;
      barrier_.reset();
    }
    changes.position = position_.Encode();
    return changes;
  }

 private:
  // gRPC reconnects without notice, so each response has to show that it is from the same store.
  template <typename Response>
  absl::StatusOr<Response> Call(const auto& request, bool is_local = false) {
    Response response;
    FLOTILLA_RETURN_IF_ERROR(etcd_.Call(request, response));
    const etcdserverpb::Header& header = response.header();
    if (header.revision() < latest_.revision() ||
        (latest_.cluster_id() != 0 && header.cluster_id() != latest_.cluster_id())) {
      if (is_local) return absl::AbortedError("a member of etcd is behind the others");
      etcd_.EndWatch();
      was_replaced_ = true;
      return absl::DataLossError("etcd has been replaced or restored");
    }
    latest_ = header;
    return response;
  }

  absl::StatusOr<KeyPage> ListRange(const KeyRange& range) {
    // etcd loads the values even though it sends only keys, so their size limits the page.
    const size_t limit = std::clamp<size_t>(4 * kPageBytes / row_bytes_, 1, kEtcdListKeys);
    absl::StatusOr<RangeResponse> listed = ListFirst(range, limit);
    if (!listed.ok()) {
      row_bytes_ = std::min(4 * row_bytes_, kPageBytes);
      return listed.status();
    }
    KeyPage page;
    for (auto& row : *listed->mutable_rows()) page.keys.push_back(std::move(*row.mutable_key()));
    if (listed->more() && !page.keys.empty()) page.cursor = page.keys.back() + '\0';
    return page;
  }

  absl::StatusOr<RangeResponse> ListFirst(const KeyRange& range, size_t limit) {
    RangeRequest request;
    request.set_key(EtcdBound(range.from));
    request.set_range_end(EtcdBound(range.to));
    request.set_limit(static_cast<int64_t>(limit));
    request.set_keys_only(true);
    return Call<RangeResponse>(request);
  }

  absl::StatusOr<RangeResponse> Find(const std::string& key, int64_t revision) {
    RangeRequest request;
    request.set_key(key);
    request.set_revision(revision);
    request.set_keys_only(true);
    return Call<RangeResponse>(request);
  }

  absl::StatusOr<std::vector<Item>> ReadSome(Keys keys, bool is_local) {
    keys = keys.first(std::min(keys.size(), read_keys_));
    auto items = std::ranges::is_sorted(keys) ? ReadAsRange(keys, is_local) : ReadEach(keys);
    if (items.ok()) {
      size_t bytes = 0;
      for (size_t i = 0; i < items->size(); ++i) bytes += keys[i].size() + (*items)[i].ByteSize();
      row_bytes_ = 1 + bytes / items->size();
      read_keys_ = backup::NextPageSize(read_keys_, read_keys_ * row_bytes_, kEtcdPageKeys);
      return items;
    }
    // The cache of a proxy would give the same outdated answer again.
    if (is_local && absl::IsAborted(items.status())) return ReadSome(keys, /*is_local=*/false);
    read_keys_ = 1 + keys.size() / 8;
    const bool is_too_much =
        absl::IsResourceExhausted(items.status()) || absl::IsInvalidArgument(items.status());
    if (is_too_much && keys.size() > 1) return ReadSome(keys, is_local);
    return items;
  }

  // The keys of a scan are neighbours, and one range costs etcd much less than one for each.
  absl::StatusOr<std::vector<Item>> ReadAsRange(Keys keys, bool is_local) {
    // A few keys may be in order by chance, with millions between them.
    if (keys.size() < 8) return ReadEach(keys);
    RangeRequest request;
    request.set_key(keys.front());
    request.set_range_end(keys.back() + '\0');
    request.set_limit(static_cast<int64_t>(keys.size() + keys.size() / 8));
    request.set_serializable(is_local);
    FLOTILLA_ASSIGN_OR_RETURN(RangeResponse response, Call<RangeResponse>(request, is_local));
    if (response.more()) return ReadEach(keys);
    std::vector<Item> items(keys.size());
    for (etcdserverpb::Row& row : *response.mutable_rows()) {
      const auto found = std::ranges::lower_bound(keys, row.key());
      if (found != keys.end() && *found == row.key()) items[found - keys.begin()] = TakeItem(row);
    }
    return items;
  }

  absl::StatusOr<std::vector<Item>> ReadEach(Keys keys) {
    keys = keys.first(std::min(keys.size(), kEtcdTxnKeys));
    etcdserverpb::TxnRequest request;
    for (const std::string& key : keys) request.add_steps()->mutable_range()->set_key(key);
    FLOTILLA_ASSIGN_OR_RETURN(auto response, Call<etcdserverpb::TxnResponse>(request));
    std::vector<Item> items;
    for (auto& step : *response.mutable_steps()) {
      auto& rows = *step.mutable_range()->mutable_rows();
      items.push_back(rows.empty() ? Item() : TakeItem(rows[0]));
    }
    if (items.size() != keys.size()) return absl::InternalError("etcd's response is incomplete");
    return items;
  }

  // Reading at the revision also rules out a watch that starts exactly at a compaction, for which
  // some releases drop a deletion.
  absl::StatusOr<Continuity> ContinuitySince(const EtcdPosition& old) {
    if (was_replaced_ || old.cluster_id != latest_.cluster_id() ||
        old.revision > latest_.revision()) {
      return Continuity::kReplaced;
    }
    if (old.key.empty()) return Continuity::kRestarted;
    absl::StatusOr<RangeResponse> then = Find(old.key, old.revision);
    if (then.ok() && then->rows().empty()) then = Find(old.key, old.key_revision);
    if (absl::StrContains(then.status().message(), "compacted")) return Continuity::kRestarted;
    FLOTILLA_RETURN_IF_ERROR(then.status());
    const bool is_same = !then->rows().empty() && then->rows(0).mod_revision() == old.key_revision;
    return is_same ? Continuity::kResumed : Continuity::kReplaced;
  }

  // A watch of all keys sees every revision, and so needs no progress notifications.
  absl::Status StartWatch() {
    if (!range_.from.empty()) {
      const absl::StatusOr<std::string> version = etcd_.Version();
      // Only recent releases keep their version from ordinary users.
      if (!absl::IsPermissionDenied(version.status())) FLOTILLA_RETURN_IF_ERROR(version.status());
      uses_progress_ = !version.ok() || HasReliableProgress(*version);
    }
    etcdserverpb::WatchRequest request;
    auto& create = *request.mutable_create();
    create.set_key(EtcdBound(uses_progress_ ? range_.from : ""));
    create.set_range_end(EtcdBound(uses_progress_ ? range_.to : ""));
    create.set_start_revision(position_.revision + 1);
    create.set_fragment(true);
    absl::Status started = etcd_.StartWatch(request);
    if (uses_progress_ || !absl::IsPermissionDenied(started)) return started;
    return backup::WithHint(std::move(started),
                            "let the user read all keys; before 3.4.31 and 3.5.13, etcd cannot say "
                            "how far the watch of a prefix has come");
  }

  absl::Status AwaitResponse(Changes& changes) {
    etcdserverpb::WatchResponse response;
    const MonoTime end = clock_.Now() + timeout_;
    for (Millis wait(2); clock_.Now() < end; wait = Millis(50)) {
      FLOTILLA_ASSIGN_OR_RETURN(const bool has_read, etcd_.ReadWatch(response, wait));
      if (has_read) {
        Apply(response, changes);
        return absl::OkStatus();
      }
      // etcd ignores the request while the watch is catching up.
      if (uses_progress_) etcd_.RequestProgress();
    }
    etcd_.LeaveMember();
    return absl::UnavailableError(
        uses_progress_ ? "etcd sends no progress notifications for the watch. A proxy such as etcd "
                         "grpc-proxy withholds them, so name etcd's own members in --from"
                       : "the watch on etcd has stalled");
  }

  void Apply(const etcdserverpb::WatchResponse& response, Changes& changes) {
    if (response.canceled() || response.compact_revision() != 0) return etcd_.EndWatch();
    if (response.events().empty() && uses_progress_) {
      partial_.revision = std::max(partial_.revision, response.header().revision());
    }
    for (const auto& event : response.events()) {
      const etcdserverpb::Row& row = event.row();
      partial_.revision = row.mod_revision();
      if (!row.key().starts_with(range_.from)) continue;
      changes.Add(row.key());
      if (event.is_delete()) continue;
      partial_.key = row.key();
      partial_.key_revision = row.mod_revision();
    }
    if (!response.fragment()) position_ = partial_;
  }

  const KeyRange range_;
  const Millis timeout_;
  const Clock& clock_;
  EtcdConnection etcd_;
  etcdserverpb::Header latest_;
  bool was_replaced_ = false;  // its revision may have passed the former one by now
  size_t read_keys_ = 8;
  size_t row_bytes_ = 64 << 10;  // on average, in the latest read
  bool uses_progress_ = false;
  EtcdPosition position_;
  EtcdPosition partial_;  // may lie inside a revision, between two fragments
  // The store's revision after barrier_time_, until the watch has reached it.
  std::optional<int64_t> barrier_;
  MonoTime barrier_time_;
};

}  // namespace

std::unique_ptr<Source> MakeEtcdSource(SourceOptions options, const Clock& clock) {
  return std::make_unique<EtcdSource>(std::move(options), clock);
}

}  // namespace flotilla::cli::copy
