#include "server/network/peer/peer_dialer.h"

#include <chrono>

#include "base/net/certificate_names.h"
#include "grpcpp/channel.h"
#include "grpcpp/create_channel.h"
#include "grpcpp/support/channel_arguments.h"

namespace flotilla::server {
namespace {

constexpr Duration kKeepalive = std::chrono::seconds(20);

int ToMilliseconds(Duration duration) {
  return static_cast<int>(std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

}  // namespace

std::shared_ptr<grpc::Channel> DialPeer(PeerEnvironment& environment, const DialTarget& target,
                                        NodeId peer) {
  const PeerOptions& options = environment.options;
  grpc::ChannelArguments arguments;
  // Without it all channels to one address share one connection, and bulk delays heartbeats.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // Despite its name this is also how long one attempt to connect may take.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, ToMilliseconds(options.connect_timeout));
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, ToMilliseconds(options.redial_least));
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, ToMilliseconds(options.redial_most));
  // PeerLink detects dead peers. A short gRPC keep-alive would mistake a slow network for a dead
  // peer: it counts only ping replies, which queue behind all earlier data.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, ToMilliseconds(kKeepalive));
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, ToMilliseconds(kKeepalive));
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // gRPC gets only resolved addresses. Otherwise it would resolve the name for every connection,
  // within the connect timeout. TLS checks the authority against the certificate.
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY,
                      environment.credentials.DialsTls() ? CertifiedNameOf(peer) : target.endpoint);
  arguments.SetMaxReceiveMessageSize(static_cast<int>(options.max_message_bytes));
  arguments.SetMaxSendMessageSize(static_cast<int>(options.max_message_bytes));
  return grpc::CreateCustomChannel(target.uri, environment.credentials.ForDialer(), arguments);
}

}  // namespace flotilla::server
