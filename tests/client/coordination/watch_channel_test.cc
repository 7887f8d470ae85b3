// Which gRPC calls the library makes for its watches.
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "flotilla/client.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "flotilla/v1/watch.grpc.pb.h"
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>

namespace flotilla {
namespace {

class ClusterIdService final : public v1::ClusterService::Service {
  grpc::Status GetShardMap(grpc::ServerContext*, const v1::GetShardMapRequest*,
                           v1::GetShardMapResponse* response) override {
    response->set_cluster_id(1);
    return grpc::Status::OK;
  }
};

// Gives each watch ten responses, whose cursors are its key and a number.
class WatchOnlyServer final : public v1::WatchService::Service {
 public:
  static constexpr int kResponses = 10;

  explicit WatchOnlyServer(bool has_watch_many) : has_watch_many_(has_watch_many) {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    server_ = builder.RegisterService(this).RegisterService(&cluster_).BuildAndStart();
  }
  ~WatchOnlyServer() override { server_->Shutdown(std::chrono::system_clock::time_point()); }

  std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  int calls() const { return calls_; }

  grpc::Status Watch(grpc::ServerContext*, const v1::WatchRequest* request,
                     grpc::ServerWriter<v1::WatchResponse>* stream) override {
    ++calls_;
    for (int i = 0; i < kResponses; ++i) stream->Write(ResponseTo(*request, i));
    return {grpc::StatusCode::PERMISSION_DENIED, "no more"};
  }

  grpc::Status WatchMany(
      grpc::ServerContext*,
      grpc::ServerReaderWriter<v1::WatchManyResponse, v1::WatchManyRequest>* stream) override {
    if (!has_watch_many_) return {grpc::StatusCode::UNIMPLEMENTED, ""};
    ++calls_;
    for (v1::WatchManyRequest request; stream->Read(&request);) {
      v1::WatchManyResponse response;
      for (const v1::WatchCommand& command : request.commands()) {
        for (int i = 0; command.has_create() && i <= kResponses; ++i) {
          v1::WatchResult& result = *response.add_results();
          result.set_watch_id(command.watch_id());
          *result.mutable_response() = ResponseTo(command.create().request(), i);
          if (i == kResponses)
            result.mutable_error()->set_code(grpc::StatusCode::PERMISSION_DENIED);
        }
      }
      stream->Write(response);
    }
    return grpc::Status::OK;
  }

 private:
  static v1::WatchResponse ResponseTo(const v1::WatchRequest& request, int number) {
    v1::WatchResponse response;
    response.set_cursor(request.key() + std::to_string(number));
    response.set_synced(true);
    return response;
  }

  const bool has_watch_many_;
  std::atomic<int> calls_ = 0;
  int port_ = 0;
  ClusterIdService cluster_;
  std::unique_ptr<grpc::Server> server_;
};

// Opens three watches, and then reads one after the other to its end.
void ReadThreeWatches(const WatchOnlyServer& server) {
  const auto client = *Client::Connect(server.endpoint());
  const std::vector<std::string> keys = {"a", "b", "c"};
  std::vector<Watcher> watchers;
  watchers.reserve(keys.size());
  for (const std::string& key : keys) watchers.push_back(client->Watch(key));
  for (size_t w = 0; w < keys.size(); ++w) {
    for (int i = 0; i < WatchOnlyServer::kResponses; ++i) {
      const StatusOr<WatchBatch> batch = watchers[w].Next();
      ASSERT_TRUE(batch.ok()) << batch.status();
      EXPECT_EQ(batch->cursor, keys[w] + std::to_string(i));
    }
    EXPECT_EQ(watchers[w].Next().status().code(), StatusCode::kPermissionDenied);
  }
}

TEST(GrpcWatchChannel, WatchesShareOneCallAndEachEndsAfterItsOwnResponses) {
  const WatchOnlyServer server(/*has_watch_many=*/true);
  ReadThreeWatches(server);
  EXPECT_EQ(server.calls(), 1);
}

TEST(GrpcWatchChannel, ANodeWithoutWatchManyGetsACallForEachWatch) {
  const WatchOnlyServer server(/*has_watch_many=*/false);
  ReadThreeWatches(server);
  EXPECT_EQ(server.calls(), 3);
}

}  // namespace
}  // namespace flotilla
