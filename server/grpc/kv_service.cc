#include <memory>
#include <utility>

#include "base/check.h"
#include "flotilla/v1/kv_service.grpc.pb.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/message.h"
#include "server/codec/grpc_status.h"
#include "server/gateway/unary_call.h"
#include "server/grpc/call_info.h"
#include "server/grpc/pipeline_stream.h"
#include "server/grpc/scan_stream.h"
#include "server/grpc/services.h"
#include "server/rpc/call_acceptor.h"

namespace flotilla::server {
namespace {

// A unary call of any method. Its request is parsed into its field of a Pipeline's operation.
struct OperationRpc : ServerCall {
  using ServerCall::ServerCall;

  void Finish(const v1::PipelineResult& result, const google::protobuf::FieldDescriptor* response,
              Completion sent) {
    Completion* const tag = KeepUntil(std::move(sent));
    if (result.has_error()) return responder.FinishWithError(ToGrpcStatus(result.error()), tag);
    responder.Finish(v1::PipelineResult::GetReflection()->GetMessage(result, response),
                     grpc::Status::OK, tag);
  }

  grpc::ServerContext context;
  grpc::ServerAsyncResponseWriter<google::protobuf::Message> responder{&context};
  v1::PipelineOperation operation;
};

const google::protobuf::FieldDescriptor* FieldOfType(const google::protobuf::Descriptor* message,
                                                     const google::protobuf::Descriptor* type) {
  for (int i = 0; i < message->field_count(); ++i) {
    if (message->field(i)->message_type() == type) return message->field(i);
  }
  FLOTILLA_CHECK_MSG(false, message->name() + " has no field for " + type->name());
}

class KvService final : public RpcService {
 public:
  KvService(Gateway& gateway, const RequestCodec& codec) : gateway_(gateway), codec_(codec) {}

  grpc::Service& methods() override { return methods_; }

  void Serve(CallAcceptor& calls) override {
    const google::protobuf::ServiceDescriptor* const service =
        google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(
            v1::KvService::service_full_name());
    FLOTILLA_CHECK(service != nullptr);
    for (int i = 0; i < service->method_count(); ++i) {
      const google::protobuf::MethodDescriptor& method = *service->method(i);
      if (!method.client_streaming() && !method.server_streaming()) ServeUnary(calls, method);
    }
    calls.Serve(methods_, &Methods::RequestScan,
                [this](const auto& call) { StartScanStream(gateway_, codec_, call); });
    calls.Serve(methods_, &Methods::RequestPipeline,
                [this](const auto& call) { PipelineStream::Start(gateway_, codec_, call); });
  }

 private:
  struct Methods : v1::KvService::AsyncService {
    using grpc::Service::RequestAsyncUnary;
  };

  // Every unary method is an operation of a Pipeline, so a new one needs no code here.
  void ServeUnary(CallAcceptor& calls, const google::protobuf::MethodDescriptor& method) {
    const auto* const request =
        FieldOfType(v1::PipelineOperation::descriptor(), method.input_type());
    const auto* const response =
        FieldOfType(v1::PipelineResult::descriptor(), method.output_type());
    const auto ask = [this, index = method.index(), request](
                         OperationRpc& call, grpc::ServerCompletionQueue* queue, void* tag) {
      google::protobuf::Message* const message =
          v1::PipelineOperation::GetReflection()->MutableMessage(&call.operation, request);
      methods_.RequestAsyncUnary(index, &call.context, message, &call.responder, queue, queue, tag);
    };
    calls.ServeWith<OperationRpc>(ask, [this, response](const std::shared_ptr<OperationRpc>& call) {
      const auto auth = AuthContextOf(call->context, gateway_.guard(), CallLength::kSingle);
      auth->Identify([this, call, auth, response] {
        // The request is freed once it is decoded, because no budget counts it while it waits.
        v1::PipelineOperation operation = std::move(call->operation);
        StartUnaryCall(gateway_, codec_, auth, InfoOf(call->context, gateway_.clock()), operation,
                       [call, response](v1::PipelineResult& result, Completion sent) {
                         call->Finish(result, response, std::move(sent));
                       });
      });
    });
  }

  Methods methods_;
  Gateway& gateway_;
  const RequestCodec& codec_;
};

}  // namespace

std::unique_ptr<RpcService> NewKvService(Gateway& gateway, const RequestCodec& codec) {
  return std::make_unique<KvService>(gateway, codec);
}

}  // namespace flotilla::server
