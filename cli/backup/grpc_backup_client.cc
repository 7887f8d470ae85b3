#include "cli/backup/grpc_backup_client.h"

#include <map>
#include <random>
#include <set>
#include <thread>
#include <utility>

#include "backup/hint.h"
#include "base/net/connect_error.h"
#include "base/posix/posix_clock.h"
#include "cli/io/client_port.h"
#include "client/shell/node_contact.h"
#include <google/protobuf/message.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

namespace flotilla::cli {

namespace {

class GrpcBackupClient final : public BackupClient {
 public:
  GrpcBackupClient(client::AnyNode seeds, uint64_t reader)
      : BackupClient(seeds.endpoints, seeds.timeout, reader), seeds_(std::move(seeds)) {}

  MonoTime Now() override { return clock_.Now(); }
  void Pause(Duration time) override { std::this_thread::sleep_for(time); }

 private:
  struct Link {
    client::NodeContact contact;
    uint64_t login_generation = 0;  // of the contact's channel
  };

  absl::Status Send(const NodeAddress& address, const std::string& method, const Message& request,
                    Message& response, Duration timeout) override {
    Link& link = links_[address];
    client::NodeContact& contact = link.contact;
    if (contact.channel == nullptr) {
      link.login_generation = seeds_.login.generation();
      const auto timeout_ms = std::chrono::ceil<std::chrono::milliseconds>(timeout);
      contact =
          client::ContactNodes({address}, {seeds_.endpoints, seeds_.login, timeout_ms}).front();
    }
    if (!contact.node.status.ok()) {
      MarkUnreachable(address);
      return ToAbsl(contact.node.status);
    }
    const grpc::Status status = CallAndWait(contact, method, request, response, timeout);
    if (status.ok()) return absl::OkStatus();
    const Status failure = client::TakeFailure(status, contact.target);
    if (failure.code() == StatusCode::kUnauthenticated &&
        seeds_.login.RenewSince(link.login_generation)) {
      contact.channel.reset();
      return Send(address, method, request, response, timeout);
    }
    if (contact.channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY ||
        failure.code() == StatusCode::kDeadlineExceeded) {
      contact.channel.reset();
      MarkUnreachable(address);
    }
    // A node that passes the calls on may have lost its peer, which another still reaches.
    if (failure.reason() == reason::kUnreachable) contact.channel.reset();
    if (failure.code() == StatusCode::kUnimplemented) {
      return backup::WithHint(
          absl::UnimplementedError(address.endpoint + " runs a release without backups"),
          "upgrade that node (docs/upgrades.md)");
    }
    return ToAbsl(failure);
  }

  grpc::Status CallAndWait(const client::NodeContact& contact, const std::string& method,
                           const Message& request, Message& response, Duration timeout) {
    const std::string path = "/" + method;
    grpc::CompletionQueue queue;
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + timeout);
    seeds_.login.Sign(context);
    contact.Address(context);
    const auto call = grpc::TemplatedGenericStub<Message, Message>(contact.channel)
                          .PrepareUnaryCall(&context, path, request, &queue);
    grpc::Status status;
    void* tag = &status;
    call->StartCall();
    call->Finish(&response, &status, tag);
    for (bool ok = false; queue.Next(&tag, &ok);) queue.Shutdown();
    return status;
  }

  std::vector<NodeAddress> ConnectedNodes() const override {
    std::vector<NodeAddress> addresses;
    std::set<uint64_t> nodes;
    for (const auto& [address, link] : links_) {
      if (link.contact.channel != nullptr && nodes.insert(link.contact.node.node_id).second)
        addresses.push_back(address);
    }
    return addresses;
  }

  absl::Status DiagnoseFirstContact(const absl::Status& failure) override {
    if (!IsHandshakeError(StdView(failure.message()))) return absl::OkStatus();
    return ToAbsl(seeds_.FindMismatch());
  }

  const client::AnyNode seeds_;
  const PosixClock clock_{};
  std::map<NodeAddress, Link> links_;
};

}  // namespace

std::unique_ptr<BackupClient> NewGrpcBackupClient(client::AnyNode seeds) {
  std::random_device device;
  return std::make_unique<GrpcBackupClient>(std::move(seeds), uint64_t{device()} << 32 | device());
}

}  // namespace flotilla::cli
