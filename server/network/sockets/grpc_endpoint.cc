#include "server/network/sockets/grpc_endpoint.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <climits>
#include <cstdint>
#include <future>
#include <thread>
#include <utility>

#include "grpc/grpc.h"
#include "grpcpp/resource_quota.h"
#include "grpcpp/security/server_credentials.h"
#include "grpcpp/server.h"
#include "grpcpp/server_builder.h"
#include "server/network/rpc/input_watch.h"
#include "server/network/sockets/client_socket.h"
#include "server/network/sockets/grpc_calls.h"
#include "server/network/sockets/grpc_handshakes.h"

namespace flotilla::server {
namespace {

using Acceptor = grpc::experimental::ExternalConnectionAcceptor;

// Further calls wait in the client. One stream serves thousands of callers.
constexpr int kCallsPerConnection = 2000;
// How long clients get to read that a stopping node has cancelled their calls.
constexpr Duration kTimeToCancel = std::chrono::seconds(1);

int Millis(Duration duration) {
  return static_cast<int>(std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

// A peer that answers no ping has failed. Its connection blocks nothing, so the timeout is long: on
// a slow network a ping's reply may queue behind megabytes. A client may be suspended for any time,
// so its pings only keep proxies from closing an idle connection, and the listener finds dead
// hosts. Clients may ping at most every five seconds.
void SetKeepalive(grpc::ServerBuilder& builder, Audience audience) {
  using std::chrono::milliseconds;
  using std::chrono::seconds;
  const bool peers = audience == Audience::kPeers;
  const Duration time = peers ? Duration(seconds(10)) : Duration(seconds(30));
  constexpr int kNoTimeout = INT_MAX;
  const Duration least = peers ? Duration(milliseconds(100)) : Duration(seconds(5));
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, Millis(time));
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS,
                             peers ? Millis(seconds(20)) : kNoTimeout);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, Millis(least));
  if (peers) builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
}

// gRPC checks a message's size only after decompressing it, so a megabyte of compressed zeros would
// take a gigabyte of memory.
void RefuseCompression(grpc::ServerBuilder& builder) {
  for (const auto algorithm : {GRPC_COMPRESS_DEFLATE, GRPC_COMPRESS_GZIP}) {
    builder.SetCompressionAlgorithmSupportStatus(algorithm, false);
  }
  // The refusal comes too late for a message that arrives together with its headers.
  builder.AddChannelArgument(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0);
}

// The last resort, for input that the watch's estimate misses. Beyond its quota gRPC cancels calls
// at random, whoever has caused it, so the quota lies well above the budget.
void SetQuota(grpc::ServerBuilder& builder, const InputBudget& budget) {
  grpc::ResourceQuota quota;
  quota.Resize(std::min<size_t>(budget.limit(InputShare::kLoggedIn), INT64_MAX / 2) * 2);
  builder.SetResourceQuota(quota);
}

// Both servers of a node report to the loop's one queue. gRPC's core allows that, but its builder
// makes a queue for each server, and shows the core's server in time only to a port's credentials.
// So this poses as a port, and binds nothing.
class QueueRegistration : public grpc::ServerCredentials {
 public:
  explicit QueueRegistration(grpc::CompletionQueue& queue) : queue_(queue) {}

 private:
  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {}
  int AddPortToServer(const std::string&, grpc_server* server) override {
    grpc_server_register_completion_queue(server, queue_.cq(), nullptr);
    return 1;
  }

  grpc::CompletionQueue& queue_;
};

std::unique_ptr<Acceptor> AddAcceptor(grpc::ServerBuilder& builder,
                                      std::shared_ptr<grpc::ServerCredentials> credentials) {
  return builder.experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
      std::move(credentials));
}

class GrpcEndpointImpl : public GrpcEndpoint {
 public:
  GrpcEndpointImpl(GrpcLoop& loop, std::unique_ptr<Listener> listener,
                   CredentialsFactory& credentials, const std::vector<RpcService*>& services,
                   const Options& options)
      : address_(listener->address()),
        listener_(std::move(listener)),
        watch_(std::make_shared<InputWatch>(loop, options.budget, options.max_message_bytes)),
        calls_(loop, *watch_, services) {
    grpc::ServerBuilder builder;
    const int max_message_bytes = static_cast<int>(options.max_message_bytes);
    builder.SetMaxReceiveMessageSize(max_message_bytes);
    // The answer to a write that has taken effect may exceed a lowered limit.
    constexpr int kAcceptedByClients = 16 << 20;
    builder.SetMaxSendMessageSize(std::max(max_message_bytes, kAcceptedByClients));
    RefuseCompression(builder);
    SetQuota(builder, watch_->budget());
    builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS,
                               Millis(std::chrono::seconds(20)));
    SetKeepalive(builder, options.audience);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, kCallsPerConnection);
    calls_.Register(builder);
    unused_queue_ = builder.AddCompletionQueue();
    builder.AddListeningPort("loop", std::make_shared<QueueRegistration>(*loop.queue()));
    if (credentials.TakesPlainText(options.audience)) {
      plain_ = AddAcceptor(builder, grpc::InsecureServerCredentials());
    }
    if (credentials.TakesTls()) {
      AmendGrpcHandshakes(credentials.logger());
      tls_ = AddAcceptor(builder, credentials.ForTlsListener(options.audience));
    }
    server_ = builder.BuildAndStart();
    calls_.Start();
    watch_->Start();
    if (tls_ != nullptr) {
      listener_->OpenToSpeakers(
          [this, &logger = credentials.logger()](int fd) { ChooseProtocol(fd, logger); });
    } else {
      listener_->Open([this](int fd) { Welcome(*plain_, fd); });
    }
  }
  ~GrpcEndpointImpl() override { Shutdown(Duration(0)); }

  const Address& address() const override { return address_; }

  void Shutdown(Duration limit) override {
    listener_->Close();
    // At the limit gRPC cancels all calls, but it cannot cancel a write that a full socket blocks.
    std::promise<void> done;
    std::thread resetter([this, limit, is_done = done.get_future()] {
      if (is_done.wait_for(limit + kTimeToCancel) == std::future_status::timeout) {
        listener_->ResetWatched();
      }
    });
    server_->Shutdown(std::chrono::system_clock::now() + limit);
    calls_.WaitForAllCalls();
    done.set_value();
    resetter.join();
  }

 private:
  void ChooseProtocol(int fd, Logger& logger) {
    const FirstByte first = PeekFirstByte(fd);
    if (first == FirstByte::kTls) {
      NoteClientHello(fd);
      return Welcome(*tls_, fd);
    }
    if (plain_ != nullptr) return Welcome(*plain_, fd);
    const Descriptor refused(fd);
    if (first != FirstByte::kPlainText) return;
    logger.Warning("handshake_failed",
                   {{"address", PeerAddressOf(fd)},
                    {"why", "the client sent plain text to " + FormatValue(address_) +
                                ", which requires TLS"}});
    // Closing a socket with unread bytes would reset it.
    std::array<char, 4096> unread{};
    ::recv(fd, unread.data(), unread.size(), 0);
  }

  void Welcome(Acceptor& acceptor, int fd) {
    listener_->WatchHost(fd);
    watch_->Add(fd);
    Acceptor::NewConnectionParameters connection;
    connection.fd = fd;
    acceptor.HandleNewConnection(&connection);
  }

  const Address address_;
  const std::unique_ptr<Listener> listener_;
  const std::shared_ptr<InputWatch> watch_;
  GrpcCalls calls_;
  std::unique_ptr<grpc::ServerCompletionQueue> unused_queue_;  // the builder insists on one
  // At least one of these two is set.
  std::unique_ptr<Acceptor> plain_;
  std::unique_ptr<Acceptor> tls_;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace

std::unique_ptr<GrpcEndpoint> GrpcEndpoint::Start(GrpcLoop& loop,
                                                  std::unique_ptr<Listener> listener,
                                                  CredentialsFactory& credentials,
                                                  const std::vector<RpcService*>& services,
                                                  const Options& options) {
  return std::make_unique<GrpcEndpointImpl>(loop, std::move(listener), credentials, services,
                                            options);
}

}  // namespace flotilla::server
