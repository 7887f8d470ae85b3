// load_generator: one load, the same for each back end. Prints one line of JSON.
//
//   load_generator --store flotilla --endpoints 127.0.0.1:6170 --callers 256
//   load_generator --store etcd --endpoints 127.0.0.1:2379 --connections 16 --style events
//   load_generator --endpoints 127.0.0.1:6170 --coordination watch --keys 1 --watchers 1000
//
// --scale and --probe print more lines, which scale_load.h and probe_load.h describe.

#include <chrono>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "bench/load/coordination_loads.h"
#include "bench/load/echo.h"
#include "bench/load/flotilla_store.h"
#include "bench/load/load.h"
#include "bench/load/probe_load.h"
#include "bench/load/scale_load.h"
#include "bench/load/txn_loads.h"
#include "bench/load/unary_stores.h"
#include "bench/load/workload.h"
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

namespace flotilla::bench {

namespace {

constexpr double kTtlSecondsMax = 1e9;
// Fewer keys might all be in one shard.
constexpr uint64_t kPairedKeysMin = 100;

struct Arguments {
  std::string store = "flotilla";
  std::vector<std::string> endpoints;
  int connections = 16;
  double timeout_seconds = 0;
  std::string mix = "put";
  std::string coordination = "none";
  size_t watchers = 1;
  bool share_streams = false;
  double warm_up_seconds = 2;
  double seconds = 5;
  double ttl_seconds = 0;
  double begin_at = 0;
  bool serves_echo = false;
  bool stale = false;
  std::string held_lock;
  ClientOptions client;
  WorkloadOptions workload;
  LoadOptions load;
  ScaleOptions scale;
  double probes_per_second = 0;
};

Duration FromSeconds(double seconds) {
  return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
}

void Describe(CLI::App& app, Arguments& arguments) {
  static const std::map<std::string, CallStyle> kStyles = {{"threads", CallStyle::kThreads},
                                                           {"events", CallStyle::kEvents}};
  static const std::map<std::string, ValueKind> kValues = {{"noise", ValueKind::kNoise},
                                                           {"json", ValueKind::kJson}};
  app.add_option("--store", arguments.store)
      ->check(CLI::IsMember({"flotilla", "unary", "etcd", "echo"}));
  app.add_flag("--serve-echo", arguments.serves_echo, "be the server for --store echo");
  app.add_option("--endpoints", arguments.endpoints, "host:port,...")->delimiter(',')->required();
  app.add_option("--connections", arguments.connections, "etcd, unary: TCP connections")
      ->check(CLI::PositiveNumber);
  app.add_option("--timeout", arguments.timeout_seconds, "etcd, unary: seconds for a call");
  app.add_option("--pending-bytes", arguments.client.max_pending_bytes,
                 "flotilla: what the client admits");
  app.add_option("--zone", arguments.client.zone, "flotilla: the client's zone");
  app.add_option("--hold-lock", arguments.held_lock, "flotilla: the load's client holds this key");
  app.add_flag("--stale", arguments.stale, "flotilla: gets are stale reads");
  app.add_option("--workload", arguments.mix,
                 "fill writes each key once, and ends; insert writes only new keys")
      ->check(CLI::IsMember(Mixes()));
  app.add_option("--coordination", arguments.coordination,
                 "watch: the puts are watched; watch-each: one caller, who waits for the events; "
                 "renew: --keys leases; lock: one lock; idle-keys, idle-prefixes: only watches; "
                 "transfers: Transact on --keys accounts; snapshots: the pause of writers")
      ->check(CLI::IsMember({"none", "watch", "watch-each", "renew", "lock", "idle-keys",
                             "idle-prefixes", "transfers", "snapshots"}));
  app.add_option("--watchers", arguments.watchers)->check(CLI::PositiveNumber);
  app.add_option("--share-streams", arguments.share_streams,
                 "true puts all watches of a connection on one stream");
  app.add_option("--rate", arguments.load.per_second, "an open loop: operations a second")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--style", arguments.load.style, "threads (synchronous calls) or events")
      ->transform(CLI::CheckedTransformer(kStyles));
  app.add_option("--callers", arguments.load.callers)->check(CLI::PositiveNumber);
  app.add_option("--keys", arguments.workload.keys)->check(CLI::PositiveNumber);
  app.add_option("--key-bytes", arguments.workload.key_bytes)->check(CLI::PositiveNumber);
  app.add_option("--value-bytes", arguments.workload.value_bytes);
  app.add_option("--values", arguments.workload.values, "noise, or json, which compresses")
      ->transform(CLI::CheckedTransformer(kValues));
  app.add_option("--first-key", arguments.workload.first_key, "the number of the first key");
  app.add_option("--ttl", arguments.ttl_seconds, "flotilla, unary: seconds until a key expires")
      ->check(CLI::Range(0.0, kTtlSecondsMax));
  app.add_option("--fill-batch", arguments.workload.fill_batch, "etcd: keys in each call of a fill")
      ->check(CLI::PositiveNumber);
  app.add_option("--seed", arguments.load.seed, "another seed draws other keys");
  app.add_option("--warm-up", arguments.warm_up_seconds, "seconds");
  app.add_option("--seconds", arguments.seconds, "measured")->check(CLI::PositiveNumber);
  app.add_option("--begin-at", arguments.begin_at, "the Unix time at which the warm-up ends");
  app.add_option("--operations", arguments.load.operations, "end after so many");
  app.add_option("--server-pids", arguments.load.servers, "whose CPU time is measured")
      ->delimiter(',');
  app.add_option("--scale", arguments.scale.step, "flotilla: one step on --keys checked rows")
      ->check(CLI::IsMember({"fill", "read", "delete-half", "verify"}));
  app.add_option("--every", arguments.scale.every, "--scale read: one key in so many")
      ->check(CLI::PositiveNumber);
  app.add_flag("--half-deleted", arguments.scale.half_deleted, "--scale verify: after delete-half");
  app.add_option("--probe", arguments.probes_per_second, "flotilla: puts a second, to time pauses")
      ->check(CLI::PositiveNumber)
      ->excludes("--scale");
}

UnaryOptions UnaryOptionsOf(const Arguments& arguments) {
  return {arguments.endpoints, arguments.connections, FromSeconds(arguments.timeout_seconds)};
}

absl::StatusOr<std::unique_ptr<Client>> ConnectClient(const Arguments& arguments) {
  auto client = Client::Connect(absl::StrJoin(arguments.endpoints, ","), arguments.client);
  if (!client.ok()) return absl::InvalidArgumentError(client.status().ToString());
  return *std::move(client);
}

absl::StatusOr<std::unique_ptr<Store>> Connect(const Arguments& arguments,
                                               std::optional<HeldLock>* lock) {
  const UnaryOptions unary = UnaryOptionsOf(arguments);
  if (arguments.stale && arguments.store != "flotilla") {
    return absl::InvalidArgumentError("--stale needs --store flotilla");
  }
  if (arguments.store == "etcd") {
    if (arguments.ttl_seconds > 0) return absl::InvalidArgumentError("--store etcd lacks --ttl");
    return NewEtcdStore(unary);
  }
  if (arguments.workload.fill_batch > 1) {
    return absl::InvalidArgumentError("--fill-batch needs --store etcd");
  }
  if (arguments.store == "echo") return NewEchoStore(arguments.endpoints);
  if (arguments.store == "unary") return NewUnaryFlotillaStore(unary);
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<Client> client, ConnectClient(arguments));
  if (!arguments.held_lock.empty()) {
    StatusOr<HeldLock> held = client->Lock(arguments.held_lock);
    if (!held.ok()) return AbslStatusOf(held.status());
    lock->emplace(*std::move(held));
  }
  return std::make_unique<FlotillaStore>(
      std::move(client), arguments.stale ? ReadLevel::kStale : ReadLevel::kLinearizable);
}

// Watchers get connections and a thread of their own, as they would in another process.
absl::StatusOr<std::unique_ptr<Coordinator>> ConnectCoordinator(const Arguments& arguments) {
  if (arguments.store == "etcd") return NewEtcdCoordinator(UnaryOptionsOf(arguments));
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<Client> client, ConnectClient(arguments));
  return NewFlotillaCoordinator(std::move(client), UnaryOptionsOf(arguments));
}

absl::Status RunCoordination(const Arguments& arguments, Store& store, const Workload& workload,
                             LoadResult* result) {
  const std::string& kind = arguments.coordination;
  const bool is_idle = kind.starts_with("idle-");
  const bool is_of_txn = kind == "transfers" || kind == "snapshots";
  if (arguments.store == "unary" || ((is_idle || is_of_txn) && arguments.store == "etcd"))
    return absl::InvalidArgumentError("--store " + arguments.store + " lacks " + kind);
  if (arguments.mix != "put" || arguments.load.per_second > 0)
    return absl::InvalidArgumentError("--coordination takes no --workload or --rate");
  if (kind == "watch-each" && arguments.load.callers != 1)
    return absl::InvalidArgumentError("--coordination watch-each needs --callers 1");
  if (kind == "transfers" && arguments.workload.keys < 2)
    return absl::InvalidArgumentError("--coordination transfers needs at least 2 --keys");
  if (is_of_txn) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, ConnectClient(arguments));
    return kind == "snapshots"
               ? RunSnapshotLoad(*client, arguments.load, result)
               : RunTransferLoad(*client, arguments.workload.keys, arguments.load, result);
  }
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<Coordinator> coordinator,
                            ConnectCoordinator(arguments));
  if (is_idle) {
    return RunIdleWatches(std::move(coordinator),
                          {arguments.watchers, kind == "idle-prefixes", arguments.share_streams},
                          arguments.load, result);
  }
  if (kind == "lock") return RunLockLoad(*coordinator, arguments.load, result);
  if (kind == "renew")
    return RunRenewalLoad(*coordinator, arguments.workload.keys, arguments.load, result);
  // All keys consist of digits.
  WatchLoad watches{"0", ":", arguments.watchers, kind == "watch-each", arguments.share_streams};
  if (arguments.workload.keys == 1) {
    Random random(0);
    watches.key = workload.Draw(random).key;
    watches.end.clear();
  }
  return RunWatchLoad(store, std::move(coordinator), watches, workload, arguments.load, result);
}

double Milliseconds(Duration duration) {
  return std::chrono::duration<double, std::milli>(duration).count();
}

nlohmann::ordered_json Report(const Arguments& arguments, const LoadResult& result) {
  const auto count = static_cast<double>(result.latencies.count());
  const auto per_operation = [&](Duration cpu) {
    return count == 0 ? 0 : Milliseconds(cpu) * 1000 / count;
  };
  const auto percentile = [&](double share) {
    return Milliseconds(result.latencies.Percentile(share));
  };
  nlohmann::ordered_json seconds = nlohmann::ordered_json::array();
  for (const LatencyHistogram& second : result.seconds) {
    seconds.push_back(
        {{"per_s", second.count()}, {"p99_ms", Milliseconds(second.Percentile(0.99))}});
  }
  nlohmann::ordered_json report = {
      {"store", arguments.store},
      {"callers", arguments.load.callers},
      {"operations", result.latencies.count()},
      {"failures", result.failures},
      {"unmeasured_failures", result.unmeasured_failures},
      {"first_failure", std::string(result.first_failure.message())},
      {"per_s", count / Milliseconds(result.span) * 1000},
      {"p50_ms", percentile(0.5)},
      {"p99_ms", percentile(0.99)},
      {"p999_ms", percentile(0.999)},
      {"max_ms", percentile(1)},
      {"server_cpu_us", per_operation(result.server_cpu)},
      {"generator_cpu_us", per_operation(result.generator_cpu)},
      {"longest_gap_ms", Milliseconds(result.longest_gap)},
      {"started", result.started},
      {"seconds", seconds},
  };
  for (const auto& [name, figure] : result.figures) report[name] = figure;
  return report;
}

absl::Status RunScaleOrProbe(Arguments arguments) {
  if (arguments.store != "flotilla") {
    return absl::InvalidArgumentError("--scale and --probe need --store flotilla");
  }
  arguments.client.timeout = std::chrono::seconds(60);
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<Client> client, ConnectClient(arguments));
  if (arguments.scale.step.empty()) {
    RunProbeLoad(std::move(client), arguments.probes_per_second);
    return absl::OkStatus();
  }
  arguments.scale.keys = arguments.workload.keys;
  arguments.scale.callers = arguments.load.callers;
  const Status status = RunScaleLoad(*client, arguments.scale);
  return status.ok() ? absl::OkStatus() : absl::UnknownError(status.ToString());
}

absl::Status RunAndReport(Arguments arguments) {
  arguments.load.warm_up = FromSeconds(arguments.warm_up_seconds);
  arguments.load.measured = FromSeconds(arguments.seconds);
  const Mix& mix = arguments.workload.mix = Mixes().at(arguments.mix);
  arguments.workload.ttl =
      std::chrono::ceil<std::chrono::milliseconds>(FromSeconds(arguments.ttl_seconds));
  const Workload workload(arguments.workload);
  if (arguments.load.operations > 0) {
    arguments.load.measured = std::chrono::hours(1);
  } else {
    arguments.load.operations = workload.Length();
  }

  std::optional<HeldLock> lock;
  const auto store = Connect(arguments, &lock);
  if (arguments.begin_at > 0) {
    arguments.load.warm_up =
        FromSeconds(arguments.begin_at) - std::chrono::system_clock::now().time_since_epoch();
  }
  absl::Status status = store.status();
  LoadResult result;
  if (store.ok() && !(*store)->Takes(mix.usual)) {
    status = absl::InvalidArgumentError("--store " + arguments.store + " lacks " + arguments.mix);
  } else if (mix.pairs != Pairs::kNone && arguments.workload.keys < kPairedKeysMin) {
    status = absl::InvalidArgumentError("--workload txn2 needs at least 100 --keys");
  } else if (store.ok() && arguments.coordination != "none") {
    status = RunCoordination(arguments, **store, workload, &result);
  } else if (store.ok()) {
    status = RunLoad(**store, workload, arguments.load, &result);
  }
  if (lock.has_value()) result.figures["locks_lost"] = lock->Lost() ? 1 : 0;
  if (status.ok()) std::puts(Report(arguments, result).dump().c_str());
  return status;
}

absl::Status RunChosenMode(const Arguments& arguments) {
  if (arguments.serves_echo) return ServeEcho(arguments.endpoints.front());
  if (!arguments.scale.step.empty() || arguments.probes_per_second > 0)
    return RunScaleOrProbe(arguments);
  return RunAndReport(arguments);
}

int Main(int argc, char** argv) {
  Arguments arguments;
  CLI::App app("Measures a key-value store under load.");
  Describe(app, arguments);
  CLI11_PARSE(app, argc, argv);
  const absl::Status status = RunChosenMode(arguments);
  if (status.ok()) return 0;
  std::fprintf(stderr, "load_generator: %s\n", status.ToString().c_str());
  return 1;
}

}  // namespace

}  // namespace flotilla::bench

int main(int argc, char** argv) { return flotilla::bench::Main(argc, argv); }
