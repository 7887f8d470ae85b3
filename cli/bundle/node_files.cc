#include "cli/bundle/node_files.h"

#include <deque>
#include <map>
#include <memory>
#include <thread>
#include <utility>

#include "client/shell/grpc_connection.h"
#include "client/shell/node_contact.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "flotilla/v1/debug.grpc.pb.h"
#include <google/protobuf/util/json_util.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/support/async_unary_call.h>

namespace flotilla::cli {

namespace {

template <typename Response>
struct NodeRpc {
  grpc::ClientContext context;
  Response response;
  grpc::Status status;
};

struct NodeQuery {
  uint64_t node = 0;
  client::NodeContact contact;
  std::unique_ptr<v1::ClusterService::Stub> cluster;
  std::unique_ptr<v1::DebugService::Stub> debug;
  NodeRpc<v1::GetClusterStatusResponse> status;
  NodeRpc<v1::GetDiagnosticsResponse> diagnostics;
};

void Prepare(grpc::ClientContext& context, const client::NodeContact& contact,
             const client::Login& login, std::chrono::milliseconds timeout) {
  login.Sign(context);
  contact.Address(context);
  context.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                    gpr_time_from_millis(timeout.count(), GPR_TIMESPAN)));
}

void Begin(NodeQuery& query, const client::Login& login, std::chrono::milliseconds timeout,
           grpc::CompletionQueue& queue) {
  const std::shared_ptr<grpc::Channel>& channel = query.contact.channel;
  if (channel == nullptr) return;
  query.cluster = v1::ClusterService::NewStub(channel);
  query.debug = v1::DebugService::NewStub(channel);
  const auto begin = [&](auto& stub, auto method, auto& call) {
    Prepare(call.context, query.contact, login, timeout);
    (stub.*method)(&call.context, {}, &queue)->Finish(&call.response, &call.status, &call);
  };
  begin(*query.cluster, &v1::ClusterService::Stub::AsyncGetClusterStatus, query.status);
  begin(*query.debug, &v1::DebugService::Stub::AsyncGetDiagnostics, query.diagnostics);
}

Status ResultOfQuery(const grpc::Status& call, const client::NodeContact& contact) {
  return call.ok() ? contact.node.status : client::StatusOfCall(call, contact.target);
}

template <typename Response>
StatusOr<std::string> JsonOf(const NodeRpc<Response>& call, const client::NodeContact& contact) {
  if (Status failure = ResultOfQuery(call.status, contact); !failure.ok()) return failure;
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = true;
  options.always_print_primitive_fields = true;
  options.preserve_proto_field_names = true;
  std::string json;
  const auto printed = google::protobuf::util::MessageToJsonString(call.response, &json, options);
  if (!printed.ok()) return Status(StatusCode::kInternal, printed.ToString());
  return json;
}

// Only the directory's leader answers, and it may have changed since the cluster was described.
StatusOr<std::string> AskForOperations(const std::deque<NodeQuery>& queries,
                                       const client::Login& login,
                                       std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds kRetryDelay{50};
  constexpr std::chrono::seconds kRetryPeriod{1};
  const auto deadline = std::chrono::steady_clock::now() + kRetryPeriod;
  do {
    for (const NodeQuery& query : queries) {
      if (query.cluster == nullptr || !query.status.status.ok()) continue;
      NodeRpc<v1::ListOperationsResponse> call;
      Prepare(call.context, query.contact, login, timeout);
      call.status = query.cluster->ListOperations(&call.context, {}, &call.response);
      const grpc::StatusCode code = call.status.error_code();
      if (code != grpc::FAILED_PRECONDITION && code != grpc::UNAVAILABLE &&
          code != grpc::DEADLINE_EXCEEDED) {
        return JsonOf(call, query.contact);
      }
    }
    std::this_thread::sleep_for(kRetryDelay);
  } while (std::chrono::steady_clock::now() < deadline);
  return Status(StatusCode::kUnavailable, "the metadata shard has no reachable leader");
}

std::string SettingsText(const google::protobuf::Map<std::string, std::string>& settings) {
  std::string text;
  const std::map<std::string, std::string> sorted(settings.begin(), settings.end());
  for (const auto& [name, value] : sorted) text += name + "=" + value + "\n";
  return text;
}

void AddFiles(const NodeQuery& query, std::vector<BundleFile>& files) {
  const std::string dir = "nodes/" + std::to_string(query.node) + "/";
  files.push_back({dir + "status.json", JsonOf(query.status, query.contact)});
  const NodeRpc<v1::GetDiagnosticsResponse>& call = query.diagnostics;
  const Status result = ResultOfQuery(call.status, query.contact);
  const auto add = [&](const char* name, std::string text) {
    if (result.ok()) {
      files.push_back({dir + name, std::move(text)});
    } else {
      files.push_back({dir + name, result});
    }
  };
  add("settings.txt", SettingsText(call.response.settings()));
  add("metrics.txt", call.response.metrics());
  add("log.jsonl", call.response.log());
}

}  // namespace

std::vector<BundleFile> CollectNodeFiles(const ClusterStatus& cluster, const client::Login& login,
                                         std::chrono::milliseconds timeout) {
  std::deque<NodeQuery> queries;
  std::vector<client::NodeAddress> nodes;
  for (const NodeStatus& node : cluster.nodes) {
    if (!node.status.ok()) continue;
    queries.emplace_back().node = node.node_id;
    nodes.push_back({node.endpoint, node.node_id});
  }
  std::vector<client::NodeContact> contacts = client::ContactNodes(nodes, {{}, login, timeout});
  grpc::CompletionQueue queue;
  for (size_t i = 0; i < queries.size(); ++i) {
    queries[i].contact = std::move(contacts[i]);
    Begin(queries[i], login, timeout, queue);
  }
  queue.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue.Next(&tag, &ok)) {
  }
  std::vector<BundleFile> files = {{"operations.json", AskForOperations(queries, login, timeout)}};
  for (const NodeQuery& query : queries) AddFiles(query, files);
  return files;
}

}  // namespace flotilla::cli
