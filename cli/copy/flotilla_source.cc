#include "cli/copy/flotilla_source.h"

#include <algorithm>
#include <set>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "backup/hint.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "cli/copy/cluster_nodes.h"
#include "cli/copy/flotilla_store.h"
#include "cli/io/context.h"
#include "cli/io/database_clients.h"
#include "cli/io/text_encoding.h"
#include "flotilla/client.h"

namespace flotilla::cli::copy {

namespace {

// Drops the payloads, which would make the error pass for the target's.
absl::Status AtSource(const absl::Status& status) {
  return absl::Status(status.code(), absl::StrCat("the source: ", status.message()));
}

class FlotillaSource final : public Source {
 public:
  FlotillaSource(SourceOptions options, client::Login login, uint64_t target_id, const Clock& clock)
      : options_(std::move(options)),
        target_id_(target_id),
        clock_(clock),
        nodes_(options_.url.endpoints, std::move(login), options_.timeout) {}

  absl::StatusOr<KeyPage> List(const std::string& cursor) override {
    if (id_ == 0) FLOTILLA_RETURN_IF_ERROR(Connect());
    if (cursor.empty()) FLOTILLA_RETURN_IF_ERROR(FindOmissions());
    return Confirm(store_->List(cursor));
  }
  absl::StatusOr<std::vector<Item>> Read(Keys keys) override { return Confirm(store_->Read(keys)); }
  absl::Status ReadElements(const std::string& key, kv::ValueType type,
                            const ElementVisitor& visit) override {
    return Confirm(store_->ReadElements(key, type, visit));
  }
  absl::StatusOr<std::vector<std::string>> FindAbsent(Keys keys) override {
    return Confirm(FindUnlisted(keys, std::bind_front(&FlotillaStore::ListRange, &*store_)));
  }

  absl::StatusOr<Subscribed> Subscribe(const std::string& position) override {
    Unsubscribe();
    FLOTILLA_RETURN_IF_ERROR(Connect());
    const bool is_same = position.starts_with(PositionStem());
    Continuity continuity = position.empty() ? Continuity::kMissed : Continuity::kReplaced;
    if (is_same) {
      const Status resumed = Resume(position.substr(PositionStem().size()));
      if (resumed.ok() && (reports_changes() || !HaveAllNodesRestarted()))
        return Subscribed{Continuity::kResumed, position};
      if (!resumed.ok() && resumed.reason() != reason::kCompacted)
        return AtSource(ClusterError(resumed));
      FLOTILLA_ASSIGN_OR_RETURN(continuity, ContinuityWithoutHistory());
    }
    if (continuity != Continuity::kMissed) latest_put_ = Entry();
    FLOTILLA_RETURN_IF_ERROR(AtSource(ClusterError(StartWatch(""))));
    serving_at_ = clock_.Now();
    return Subscribed{continuity, EncodePosition()};
  }

  bool subscribed() const override { return is_subscribed_; }
  // Only database 0 has watches.
  bool reports_changes() const override { return own_database() == 0; }
  std::vector<Omission> omissions() const override { return omissions_; }
  // The nodes do not count deletions. With a watch, the copier has applied those before the
  // restart. Without one, any number may have happened since the previous scan.
  absl::StatusOr<uint64_t> MostDeletedSinceRestart() override {
    return reports_changes() ? 0 : UINT64_MAX;
  }
  void RefreshOmissions() override { next_search_ = MonoTime(); }
  bool has_unreadable_databases() const override {
    return clients_.has_value() && clients_->has_denied();
  }

  absl::StatusOr<Changes> Poll(Millis wait) override {
    if (!reports_changes()) {
      std::this_thread::sleep_for(wait);
      return Changes();
    }
    FLOTILLA_RETURN_IF_ERROR(FindOmissions());
    // The client reads only a few batches ahead, so a backlog arrives piece by piece.
    constexpr Millis kBacklogWait{10};
    constexpr Millis kMaxBacklogTime{500};
    constexpr size_t kBacklogEvents = 100;
    const MonoTime start = clock_.Now();
    MonoTime end = start + std::max(wait, kBacklogWait);
    for (MonoTime now = start; now < end && !collected_.full(); now = clock_.Now()) {
      const auto batch = watcher_->Next(kBacklogWait);
      if (!batch.has_value()) continue;
      if (!batch->ok()) {
        Unsubscribe();
        if (batch->status().reason() == reason::kCompacted) return Changes();
        return AtSource(ClusterError(batch->status()));
      }
      Collect(**batch, now);
      if ((*batch)->events.size() >= kBacklogEvents && now < start + kMaxBacklogTime) {
        end = std::max(end, clock_.Now() + kBacklogWait);
      }
    }
    if (collected_.complete_at.has_value()) {
      FLOTILLA_ASSIGN_OR_RETURN(collected_.may_have_shifted_ttls,
                                HadOutageBefore(*collected_.complete_at));
    }
    collected_.position = EncodePosition();
    return std::exchange(collected_, Changes());
  }

 private:
  uint32_t own_database() const { return options_.url.database.value_or(0); }
  std::string PositionStem() const {
    return absl::StrCat("flotilla ", id_,
                        own_database() == 0 ? "" : absl::StrCat("/", own_database()), " ");
  }

  std::string EncodePosition() const {
    const WallTime serving = clock_.WallNow() - (clock_.Now() - serving_at_);
    return absl::StrCat(PositionStem(), serving.time_since_epoch() / Millis(1), ":",
                        latest_put_.version, ":", ToBase64(latest_put_.key), " ", cursor_);
  }

  // `rest` is a position without its stem.
  Status Resume(const std::string& rest) {
    const size_t space = rest.find(' ');
    std::vector<std::string> fields = absl::StrSplit(rest.substr(0, space), ':');
    fields.resize(3);  // release 0.4.0 wrote only the first
    latest_put_ = {.key = FromBase64(fields[2]).value_or(""),
                   .version = ParseNumber<uint64_t>(fields[1]).value_or(0)};
    const WallTime serving(Millis(ParseNumber<int64_t>(fields[0]).value_or(0)));
    serving_at_ = clock_.Now() - std::chrono::abs(clock_.WallNow() - serving);
    return StartWatch(rest.substr(space + 1));
  }

  absl::StatusOr<Continuity> ContinuityWithoutHistory() {
    if (!latest_put_.key.empty()) {
      const auto got = client_->BatchGet({latest_put_.key});
      if (!got.ok()) return AtSource(ClusterError(got.status()));
      if (const std::optional<Entry>& now = got->entries[0];
          now.has_value() && now->version <= latest_put_.version) {
        return now->version < latest_put_.version ? Continuity::kReplaced : Continuity::kMissed;
      }
    }
    return HaveAllNodesRestarted() ? Continuity::kRestarted : Continuity::kMissed;
  }

  // A cluster whose disks were put back to older snapshots keeps its id, but restarts all nodes.
  bool HaveAllNodesRestarted() const {
    return std::ranges::none_of(nodes_.Describe().nodes, [this](const NodeStatus& node) {
      return node.resources.has_value() && !HasStartedInGap(node);
    });
  }

  bool HasStartedInGap(const NodeStatus& node) const {
    const auto seconds = (clock_.Now() - serving_at_) / std::chrono::seconds(1);
    return node.resources.has_value() &&
           std::cmp_less_equal(node.resources->uptime_seconds, seconds);
  }

  // Called whenever the source has answered. A gap between two calls may be the copier's own
  // fault, so it counts as an outage only if a node has started since the gap began.
  absl::StatusOr<bool> HadOutageBefore(MonoTime serving_at) {
    constexpr Millis kHarmlessGap{2000};
    bool has_restarted = false;
    if (serving_at - serving_at_ > kHarmlessGap) {
      const ClusterStatus cluster = nodes_.Describe();
      if (cluster.shards().empty()) return absl::UnavailableError("the source reports no shards");
      has_restarted = std::ranges::any_of(
          cluster.nodes, [this](const NodeStatus& node) { return HasStartedInGap(node); });
      // The wait for a silent node would otherwise be the next gap.
      if (AllShardsHaveLeaders(cluster)) serving_at = clock_.Now();
    }
    serving_at_ = std::max(serving_at_, serving_at);
    return has_restarted;
  }

  absl::StatusOr<uint64_t> ReadId() {
    absl::StatusOr<uint64_t> id = nodes_.ReadId();
    return id.ok() ? id : AtSource(id.status());
  }

  absl::Status Connect() {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t id, ReadId());
    if (id == target_id_) {
      return backup::WithHint(
          absl::InvalidArgumentError("the source and the target are the same cluster"),
          "name the source in --from, and the target in --endpoints");
    }
    if (id == id_) return absl::OkStatus();
    DatabaseClients clients([this](uint32_t database) -> StatusOr<std::unique_ptr<KvClient>> {
      auto client = Client::Connect(nodes_.endpoints(), {.timeout = options_.timeout,
                                                         .credentials = options_.url.credentials,
                                                         .database = database});
      if (!client.ok()) return client.status();
      return std::unique_ptr<KvClient>(*std::move(client));
    });
    const StatusOr<KvClient*> connected = clients.Get(own_database());
    if (!connected.ok()) return AtSource(ClusterError(connected.status()));
    store_.reset();  // it may still be reading from the former client
    clients_ = std::move(clients);
    client_ = *connected;
    store_.emplace(*client_, options_.prefix, clock_);
    id_ = id;
    return absl::OkStatus();
  }

  // The client moves on to a restored cluster without notice, and takes any other for an outage.
  absl::Status Confirm(const absl::Status& read) {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t id, ReadId());
    if (id != id_) {
      Unsubscribe();
      return absl::DataLossError("another cluster has taken the source's place");
    }
    if (!read.ok() || !is_subscribed_ || reports_changes()) return AtSource(read);
    // Without a watch, only a gap between two reads shows an outage.
    if (clock_.Now() - serving_at_ > Millis(500) && HaveAllNodesRestarted()) {
      Unsubscribe();
      return absl::DataLossError("all nodes of the source have restarted");
    }
    serving_at_ = clock_.Now();
    return absl::OkStatus();
  }
  template <typename T>
  absl::StatusOr<T> Confirm(absl::StatusOr<T> result) {
    FLOTILLA_RETURN_IF_ERROR(Confirm(result.status()));
    return result;
  }

  void Unsubscribe() {
    is_subscribed_ = false;
    watcher_.reset();
  }

  // Looks for keys in other databases, unless the user has chosen one.
  absl::Status FindOmissions() {
    if (options_.url.database.has_value() || clock_.Now() < next_search_) return absl::OkStatus();
    const KeyRange range = KeyRange::Prefix(options_.prefix);
    const StatusOr<std::set<uint32_t>> others = clients_->FindOthers(range);
    if (!others.ok()) return Confirm(ClusterError(others.status()));
    std::erase_if(omissions_,
                  [&](const Omission& one) { return !others->contains(*one.database); });
    for (const uint32_t database : *others) {
      // Counting reads all keys, so it is done once.
      if (std::ranges::count(omissions_, database, &Omission::database) != 0) continue;
      const StatusOr<uint64_t> keys = (*clients_->Get(database))->Count(range);
      if (!keys.ok()) return Confirm(ClusterError(keys.status()));
      if (*keys != 0) omissions_.push_back(Omission::OfDatabase(database, *keys));
    }
    next_search_ = clock_.Now() + std::chrono::seconds(5);
    return absl::OkStatus();
  }

  Status StartWatch(std::string cursor) {
    if (!reports_changes()) {
      is_subscribed_ = true;
      return Status();
    }
    const MonoTime now = clock_.Now();
    Watcher watcher =
        client_->Watch(KeyRange::Prefix(options_.prefix), {.cursor = std::move(cursor),
                                                           .progress_interval = Millis(100),
                                                           .resume_timeout = options_.timeout});
    const StatusOr<WatchBatch> first = watcher.Next();
    if (!first.ok()) return first.status();
    watcher_ = std::move(watcher);
    is_subscribed_ = true;
    collected_ = Changes();
    Collect(*first, now);
    return Status();
  }

  // `before` precedes the moment that the batch's lag refers to.
  void Collect(const WatchBatch& batch, MonoTime before) {
    for (const WatchEvent& event : batch.events) {
      collected_.Add(event.entry.key);
      if (event.type == WatchEvent::Type::kPut)
        latest_put_ = {.key = event.entry.key, .version = event.entry.version};
    }
    cursor_ = batch.cursor;
    if (batch.lag.has_value()) collected_.complete_at = before - *batch.lag;
  }

  const SourceOptions options_;
  const uint64_t target_id_;
  const Clock& clock_;
  ClusterNodes nodes_;
  uint64_t id_ = 0;  // of the cluster that client_ was made for
  std::optional<DatabaseClients> clients_;
  KvClient* client_ = nullptr;
  std::optional<FlotillaStore> store_;
  std::optional<Watcher> watcher_;
  bool is_subscribed_ = false;
  Changes collected_;
  std::string cursor_;   // after the collected changes
  MonoTime serving_at_;  // Poll has reported all outages before this time
  Entry latest_put_;     // only its key and version
  std::vector<Omission> omissions_;
  MonoTime next_search_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Source>> MakeFlotillaSource(SourceOptions options,
                                                           uint64_t target_id, const Clock& clock) {
  Credentials& credentials = options.url.credentials;
  // The environment holds the settings of the target.
  credentials.ignore_environment = true;
  auto login = client::Login::Of("", credentials);
  if (!login.ok()) return AtSource(ClusterError(login.status()));
  return std::make_unique<FlotillaSource>(std::move(options), *std::move(login), target_id, clock);
}

}  // namespace flotilla::cli::copy
