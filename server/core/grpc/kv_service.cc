#include <memory>
#include <utility>

#include "base/check.h"
#include "flotilla/v1/kv_service.grpc.pb.h"
#include "flotilla/v1/lease_service.grpc.pb.h"
#include "flotilla/v1/snapshot.grpc.pb.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/message.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/gateway/unary_call.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/call_info.h"
#include "server/core/grpc/pipeline_stream.h"
#include "server/core/grpc/scan_stream.h"
#include "server/core/grpc/services.h"
#include "server/core/grpc/snapshot_read_stream.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {
namespace {

// A unary call of any method. Its request is parsed into its field of a Pipeline's operation.
struct OperationRpc : ServerCall {
  using ServerCall::ServerCall;

  void Finish(const v1::PipelineResult& result, const google::protobuf::FieldDescriptor* response,
              Completion sent) {
    if (result.has_error()) return End(ToGrpcStatus(result.error()), std::move(sent));
    EndWith(v1::PipelineResult::GetReflection()->GetMessage(result, response), std::move(sent));
  }

  v1::PipelineOperation operation;
};

const google::protobuf::FieldDescriptor* FieldOfType(const google::protobuf::Descriptor* message,
                                                     const google::protobuf::Descriptor* type) {
  for (int i = 0; i < message->field_count(); ++i) {
    if (message->field(i)->message_type() == type) return message->field(i);
  }
  FLOTILLA_CHECK_MSG(false, message->name() + " has no field for " + type->name());
}

// Serves the unary methods of a service.
class OperationService : public RpcService {
 public:
  OperationService(const char* name, Gateway& gateway, const RequestCodec& codec)
      : gateway_(gateway), codec_(codec), name_(name) {}

  const char* name() const override { return name_; }

  void Serve(CallAcceptor& calls) override {
    for (int i = 0; i < calls.service().method_count(); ++i) {
      const google::protobuf::MethodDescriptor& method = *calls.service().method(i);
      if (!method.client_streaming() && !method.server_streaming()) {
        ServeUnary(calls, method,
                   FieldOfType(v1::PipelineOperation::descriptor(), method.input_type()));
      }
    }
  }

 protected:
  // Every unary method is an operation of a Pipeline, so a new one needs no code here.
  void ServeUnary(CallAcceptor& calls, const google::protobuf::MethodDescriptor& method,
                  const google::protobuf::FieldDescriptor* request) {
    const auto* const response = v1::PipelineResult::descriptor()->FindFieldByName(request->name());
    FLOTILLA_CHECK(response != nullptr && response->message_type() == method.output_type());
    calls.ServeAs<OperationRpc>(
        method, [this, request, response](const std::shared_ptr<OperationRpc>& call) {
          const auto auth = AuthContextOf(*call, gateway_.guard(), CallLength::kSingle);
          google::protobuf::Message* const message =
              v1::PipelineOperation::GetReflection()->MutableMessage(&call->operation, request);
          ReadKeysRequest(call, message, auth, [this, call, auth, response] {
            // The request is freed once it is decoded, and the node's budget counts what remains.
            v1::PipelineOperation operation = std::move(call->operation);
            call->Hold(0);
            StartUnaryCall(gateway_, codec_, auth, InfoOf(*call, gateway_.clock()), operation,
                           [call, response](v1::PipelineResult& result, Completion sent) {
                             call->Finish(result, response, std::move(sent));
                           });
          });
        });
  }

  Gateway& gateway_;
  const RequestCodec& codec_;

 private:
  const char* const name_;
};

class KvService final : public OperationService {
 public:
  KvService(Gateway& gateway, const RequestCodec& codec)
      : OperationService(v1::KvService::service_full_name(), gateway, codec) {}

  void Serve(CallAcceptor& calls) override {
    using Methods = v1::KvService::AsyncService;
    OperationService::Serve(calls);
    calls.Serve(&Methods::RequestScan,
                [this](const auto& call) { StartScanStream(gateway_, codec_, call); });
    calls.Serve(&Methods::RequestPipeline,
                [this](const auto& call) { PipelineStream::Start(gateway_, codec_, call); });
  }
};

class SnapshotService final : public OperationService {
 public:
  SnapshotService(Gateway& gateway, const RequestCodec& codec)
      : OperationService(v1::SnapshotService::service_full_name(), gateway, codec) {}

  void Serve(CallAcceptor& calls) override {
    // The type of its request would stand for a plain batch_get.
    ServeUnary(calls, *calls.service().FindMethodByName("BatchGet"),
               v1::PipelineOperation::descriptor()->FindFieldByNumber(
                   v1::PipelineOperation::kSnapshotGetFieldNumber));
    calls.Serve(&v1::SnapshotService::AsyncService::RequestScan,
                [this](const auto& call) { StartSnapshotStream(gateway_, codec_, call); });
  }
};

}  // namespace

std::unique_ptr<RpcService> NewSnapshotService(Gateway& gateway, const RequestCodec& codec) {
  return std::make_unique<SnapshotService>(gateway, codec);
}

std::unique_ptr<RpcService> NewLeaseService(Gateway& gateway, const RequestCodec& codec) {
  return std::make_unique<OperationService>(v1::LeaseService::service_full_name(), gateway, codec);
}

std::unique_ptr<RpcService> NewKvService(Gateway& gateway, const RequestCodec& codec) {
  return std::make_unique<KvService>(gateway, codec);
}

}  // namespace flotilla::server
