// gRPC's own implementation takes a thread for each stream and parses whatever arrives, and anybody
// may call it. This one runs on the loop, under the limits of all other calls.
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "google/protobuf/descriptor.h"
#include "google/protobuf/descriptor.pb.h"
#include "grpc/reflection/v1alpha/reflection.grpc.pb.h"
#include "server/core/grpc/services.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {
namespace {

namespace reflection_wire = grpc::reflection::v1alpha;

class ReflectionService final : public RpcService {
 public:
  explicit ReflectionService(const std::vector<RpcService*>& others) {
    for (const RpcService* const other : others) names_.emplace_back(other->name());
    names_.emplace_back(reflection_wire::ServerReflection::service_full_name());
  }

  const char* name() const override {
    return reflection_wire::ServerReflection::service_full_name();
  }

  void Serve(CallAcceptor& calls) override {
    calls.Serve(&reflection_wire::ServerReflection::AsyncService::RequestServerReflectionInfo,
                [this](const auto& call) { AnswerNext(call); });
  }

 private:
  using Question = reflection_wire::ServerReflectionRequest;
  using Answer = reflection_wire::ServerReflectionResponse;
  using File = google::protobuf::FileDescriptor;

  void AnswerNext(const std::shared_ptr<StreamRpc>& call) {
    const auto answer = std::make_shared<Answer>();
    const auto on_read = [this, call, answer](bool ok) {
      if (!ok) return call->End(call->read_status());
      Fill(answer->original_request(), *answer);
      call->Write(*answer, [this, call](bool written) {
        written ? AnswerNext(call) : call->End(grpc::Status::CANCELLED);
      });
    };
    call->Read(answer->mutable_original_request(), on_read, ServerCall::kMaxOpenRequestBytes);
  }

  void Fill(const Question& question, Answer& answer) const {
    answer.set_valid_host(question.host());
    switch (question.message_request_case()) {
      case Question::kListServices:
        for (const std::string& one : names_) {
          answer.mutable_list_services_response()->add_service()->set_name(one);
        }
        return;
      case Question::kFileByFilename:
        return Describe(pool_.FindFileByName(question.file_by_filename()), answer);
      case Question::kFileContainingSymbol:
        return Describe(pool_.FindFileContainingSymbol(question.file_containing_symbol()), answer);
      // The API has no extensions.
      case Question::kFileContainingExtension:
        return Describe(nullptr, answer);
      case Question::kAllExtensionNumbersOfType:
        if (pool_.FindMessageTypeByName(question.all_extension_numbers_of_type()) == nullptr) {
          return Describe(nullptr, answer);
        }
        return answer.mutable_all_extension_numbers_response()->set_base_type_name(
            question.all_extension_numbers_of_type());
      default:
        answer.mutable_error_response()->set_error_code(grpc::StatusCode::UNIMPLEMENTED);
    }
  }

  // Answers with the file, followed by all that it imports.
  static void Describe(const File* file, Answer& answer) {
    if (file == nullptr) {
      answer.mutable_error_response()->set_error_code(grpc::StatusCode::NOT_FOUND);
      answer.mutable_error_response()->set_error_message("the API has no such name");
      return;
    }
    std::vector<const File*> files = {file};
    std::set<const File*> seen = {file};
    for (size_t i = 0; i < files.size(); ++i) {
      google::protobuf::FileDescriptorProto described;
      files[i]->CopyTo(&described);
      answer.mutable_file_descriptor_response()->add_file_descriptor_proto(
          described.SerializeAsString());
      for (int j = 0; j < files[i]->dependency_count(); ++j) {
        const File* const imported = files[i]->dependency(j);
        if (seen.insert(imported).second) files.push_back(imported);
      }
    }
  }

  const google::protobuf::DescriptorPool& pool_ =
      *google::protobuf::DescriptorPool::generated_pool();
  std::vector<std::string> names_;
};

}  // namespace

std::unique_ptr<RpcService> NewReflectionService(const std::vector<RpcService*>& others) {
  return std::make_unique<ReflectionService>(others);
}

}  // namespace flotilla::server
