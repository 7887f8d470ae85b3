#include "flotilla/v1/kv_service.grpc.pb.h"
#include "server/codec/grpc_status.h"
#include "server/gateway/unary_call.h"
#include "server/grpc/call_info.h"
#include "server/grpc/pipeline_stream.h"
#include "server/grpc/scan_stream.h"
#include "server/grpc/services.h"
#include "server/rpc/call_acceptor.h"

namespace flotilla::server {
namespace {

class KvService final : public RpcService {
 public:
  KvService(Gateway& gateway, const RequestCodec& codec) : gateway_(gateway), codec_(codec) {}

  grpc::Service& methods() override { return methods_; }

  void Serve(CallAcceptor& calls) override {
    Unary(calls, &Methods::RequestGet, &Operation::mutable_get, &Result::mutable_get);
    Unary(calls, &Methods::RequestBatchGet, &Operation::mutable_batch_get,
          &Result::mutable_batch_get);
    Unary(calls, &Methods::RequestPut, &Operation::mutable_put, &Result::mutable_put);
    Unary(calls, &Methods::RequestDelete, &Operation::mutable_delete_, &Result::mutable_delete_);
    Unary(calls, &Methods::RequestCompareAndSwap, &Operation::mutable_compare_and_swap,
          &Result::mutable_compare_and_swap);
    Unary(calls, &Methods::RequestIncrement, &Operation::mutable_increment,
          &Result::mutable_increment);
    Unary(calls, &Methods::RequestAppend, &Operation::mutable_append, &Result::mutable_append);
    Unary(calls, &Methods::RequestDeleteRange, &Operation::mutable_delete_range,
          &Result::mutable_delete_range);
    Unary(calls, &Methods::RequestBatch, &Operation::mutable_batch, &Result::mutable_batch);
    Unary(calls, &Methods::RequestTxn, &Operation::mutable_txn, &Result::mutable_txn);
    Unary(calls, &Methods::RequestOpenSession, &Operation::mutable_open_session,
          &Result::mutable_open_session);
    Unary(calls, &Methods::RequestCloseSession, &Operation::mutable_close_session,
          &Result::mutable_close_session);
    Unary(calls, &Methods::RequestKeepSessionAlive, &Operation::mutable_keep_session_alive,
          &Result::mutable_keep_session_alive);
    calls.Serve(methods_, &Methods::RequestScan,
                [this](const auto& call) { StartScanStream(gateway_, codec_, call); });
    calls.Serve(methods_, &Methods::RequestPipeline,
                [this](const auto& call) { PipelineStream::Start(gateway_, codec_, call); });
  }

 private:
  using Methods = v1::KvService::AsyncService;
  using Operation = v1::PipelineOperation;
  using Result = v1::PipelineResult;

  // The last two say where the operation keeps this kind of request, and the result its response.
  void Unary(CallAcceptor& calls, auto method, auto request_in, auto response_in) {
    calls.Serve(methods_, method, [this, request_in, response_in](const auto& call) {
      const auto auth = AuthContextOf(call->context, gateway_.guard(), CallLength::kSingle);
      auth->Identify([this, call, auth, request_in, response_in] {
        Operation operation;
        (operation.*request_in)()->Swap(&call->request);
        StartUnaryCall(gateway_, codec_, auth, InfoOf(call->context, gateway_.clock()), operation,
                       ReplyTo(call, response_in));
      });
    });
  }

  static UnaryReply ReplyTo(const auto& call, auto response_in) {
    return [call, response_in](Result& result, Completion sent) {
      if (result.has_error()) return call->Finish(ToGrpcStatus(result.error()), std::move(sent));
      call->response.Swap((result.*response_in)());
      call->Finish(grpc::Status::OK, std::move(sent));
    };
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
