#include "cli/copy/flotilla_source.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/copy/flotilla_store.h"
#include "client/shell/grpc_connection.h"
#include "flotilla/client.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"

namespace flotilla::cli::copy {

namespace {

// Drops the payloads, which would make the error pass for the target's.
absl::Status AtSource(const absl::Status& status) {
  return absl::Status(status.code(), absl::StrCat("the source: ", status.message()));
}

// Asks any node for its cluster's id, on a connection that it keeps.
class ClusterIdReader {
 public:
  ClusterIdReader(std::vector<std::string> endpoints, client::Login login, Millis timeout)
      : given_(std::move(endpoints)), known_(given_), login_(std::move(login)), timeout_(timeout) {}

  absl::StatusOr<uint64_t> Read() {
    absl::StatusOr<uint64_t> id;
    for (size_t tried = 0; tried < known_.size() && !(id = ReadFromOne()).ok(); ++tried) {
      channel_.reset();
      ++turn_;
      if (absl::IsUnauthenticated(id.status())) {
        return login_.RenewSince(login_.generation()) ? Read() : id;
      }
    }
    return id;
  }

  std::string endpoints() const { return absl::StrJoin(given_, ","); }

 private:
  absl::StatusOr<uint64_t> ReadFromOne() {
    if (channel_ == nullptr) {
      target_ = client::AwaitTargets({known_[turn_ % known_.size()]}, timeout_, timeout_).front();
      channel_ = client::Dial(target_, login_);
    }
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + timeout_ / 2);
    login_.Sign(context);
    v1::GetShardMapResponse map;
    const grpc::Status status = v1::ClusterService::Stub(channel_).GetShardMap(&context, {}, &map);
    if (!status.ok()) return AtSource(ClusterError(client::TakeFailure(status, target_)));
    if (map.cluster_id() == 0) return absl::UnavailableError("the source is still starting");
    known_ = given_;
    for (const v1::Node& node : map.nodes()) {
      if (std::ranges::count(known_, node.client_address()) == 0)
        known_.push_back(node.client_address());
    }
    return map.cluster_id();
  }

  const std::vector<std::string> given_;
  std::vector<std::string> known_;
  const client::Login login_;
  const Millis timeout_;
  size_t turn_ = 0;
  DialTarget target_;
  std::shared_ptr<grpc::Channel> channel_;
};

class FlotillaSource final : public Source {
 public:
  FlotillaSource(SourceOptions options, client::Login login, uint64_t target_id, const Clock& clock)
      : options_(std::move(options)),
        target_id_(target_id),
        clock_(clock),
        ids_(options_.url.endpoints, std::move(login), options_.timeout) {}

  absl::StatusOr<KeyPage> List(const std::string& cursor) override {
    if (id_ == 0) FLOTILLA_RETURN_IF_ERROR(Connect());
    return Confirm(store_->List(cursor));
  }
  absl::StatusOr<std::vector<Item>> Read(Keys keys) override { return Confirm(store_->Read(keys)); }
  absl::StatusOr<FieldPage> ReadFields(const std::string& key, const std::string& cursor,
                                       size_t count) override {
    return Confirm(store_->ReadFields(key, cursor, count));
  }

  absl::StatusOr<Subscribed> Subscribe(const std::string& position) override {
    watcher_.reset();
    FLOTILLA_RETURN_IF_ERROR(Connect());
    const bool is_same = position.starts_with(PositionStem());
    if (is_same) {
      const Status resumed = StartWatch(position.substr(PositionStem().size()));
      if (resumed.ok()) return Subscribed{Continuity::kResumed, position};
      if (resumed.reason() != reason::kCompacted) return AtSource(ClusterError(resumed));
    }
    FLOTILLA_RETURN_IF_ERROR(AtSource(ClusterError(StartWatch(""))));
    const bool is_other = !is_same && !position.empty();
    return Subscribed{is_other ? Continuity::kReplaced : Continuity::kMissed, collected_.position};
  }

  bool subscribed() const override { return watcher_.has_value(); }

  absl::StatusOr<Changes> Poll(Millis wait) override {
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
        watcher_.reset();
        if (batch->status().reason() == reason::kCompacted) break;
        return AtSource(ClusterError(batch->status()));
      }
      Collect(**batch, now);
      if ((*batch)->events.size() >= kBacklogEvents && now < start + kMaxBacklogTime) {
        end = std::max(end, clock_.Now() + kBacklogWait);
      }
    }
    return std::exchange(collected_, Changes{.position = collected_.position});
  }

 private:
  std::string PositionStem() const { return absl::StrCat("flotilla ", id_, " "); }

  absl::Status Connect() {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t id, ids_.Read());
    if (id == target_id_) {
      return backup::WithHint(
          absl::InvalidArgumentError("the source and the target are the same cluster"),
          "name the source in --from, and the target in --endpoints");
    }
    if (id == id_) return absl::OkStatus();
    auto connected = Client::Connect(
        ids_.endpoints(), {.timeout = options_.timeout, .credentials = options_.url.credentials});
    if (!connected.ok()) return AtSource(ClusterError(connected.status()));
    client_ = *std::move(connected);
    store_.emplace(*client_, options_.prefix, clock_);
    id_ = id;
    return absl::OkStatus();
  }

  // The client moves on to a restored cluster without notice.
  template <typename T>
  absl::StatusOr<T> Confirm(absl::StatusOr<T> result) {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t id, ids_.Read());
    if (id != id_) {
      watcher_.reset();
      return absl::DataLossError("another cluster has taken the source's place");
    }
    if (!result.ok()) return AtSource(result.status());
    return result;
  }

  Status StartWatch(std::string cursor) {
    const MonoTime now = clock_.Now();
    Watcher watcher =
        client_->Watch(KeyRange::Prefix(options_.prefix), {.cursor = std::move(cursor),
                                                           .progress_interval = Millis(100),
                                                           .resume_timeout = options_.timeout});
    const StatusOr<WatchBatch> first = watcher.Next();
    if (!first.ok()) return first.status();
    watcher_ = std::move(watcher);
    collected_ = Changes();
    Collect(*first, now);
    return Status();
  }

  // `before` precedes the moment that the batch's lag refers to.
  void Collect(const WatchBatch& batch, MonoTime before) {
    for (const WatchEvent& event : batch.events) collected_.Add(event.entry.key);
    collected_.position = PositionStem() + batch.cursor;
    if (batch.lag.has_value()) collected_.complete_at = before - *batch.lag;
  }

  const SourceOptions options_;
  const uint64_t target_id_;
  const Clock& clock_;
  ClusterIdReader ids_;
  uint64_t id_ = 0;  // of the cluster that client_ was made for
  std::unique_ptr<Client> client_;
  std::optional<FlotillaStore> store_;
  std::optional<Watcher> watcher_;
  Changes collected_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Source>> MakeFlotillaSource(SourceOptions options,
                                                           uint64_t target_id, const Clock& clock) {
  Credentials& credentials = options.url.credentials;
  // Empty credentials would be taken from the environment, which holds the target's. A blank token
  // prevents that, and is not sent.
  if (credentials.user.empty() && credentials.token_file.empty()) credentials.token = " ";
  auto login = client::Login::Of("", credentials);
  if (!login.ok()) return AtSource(ClusterError(login.status()));
  return std::make_unique<FlotillaSource>(std::move(options), *std::move(login), target_id, clock);
}

}  // namespace flotilla::cli::copy
