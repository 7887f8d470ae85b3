#include "server/core/rpc/server_calls.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "server/core/rpc/field_count.h"
#include "server/core/rpc/rpc_service.h"

namespace flotilla::server {
namespace {

// About the memory that a parsed field takes beside its contents.
constexpr size_t kParsedFieldBytes = 64;
// Usual messages are spared the count: at worst, they take some megabytes for some milliseconds.
FLOTILLA_LIMIT(size_t, kUncheckedMessageBytes, 128 << 10, 1);

}  // namespace

void ServerCall::SetLoggedIn(bool is_logged_in) {
  is_logged_in_ = is_logged_in;
  if (is_logged_in) transport_->OnLoggedIn();
}

void ServerCall::Read(Message* message, Completion done, size_t max_bytes) {
  Hold(0);
  Receive([this, message, done = std::move(done), max_bytes](bool ok) mutable {
    done(ok && Parse(message, max_bytes));
  });
}

void ServerCall::ReadRequest(Message* message, Task then, size_t max_bytes) {
  Receive([this, message, then = std::move(then), max_bytes](bool ok) mutable {
    if (ok && Parse(message, max_bytes)) return then();
    if (!ok) Refuse(grpc::StatusCode::INTERNAL, "the call has no request");
    End(read_status_);
  });
}

bool ServerCall::Parse(Message* message, size_t max_bytes) {
  const bool ok = ParseReceived(message, max_bytes);
  transport_->DropReceived();
  return ok;
}

bool ServerCall::ParseReceived(Message* message, size_t max_bytes) {
  const size_t size = transport_->ReceivedSize();
  if (size > max_bytes) {
    return Refuse(grpc::StatusCode::RESOURCE_EXHAUSTED,
                  absl::StrCat("this request has at most ", max_bytes, " bytes, not ", size));
  }
  const size_t most = is_logged_in_ ? kMaxFields : kMaxAnonymousFields;
  std::optional<size_t> fields = 0;
  if (!is_logged_in_ || size > kUncheckedMessageBytes) {
    transport_->ReadReceived(
        [&](auto& bytes) { fields = CountFields(*message->GetDescriptor(), bytes, most); });
  }
  if (fields.has_value()) {
    if (*fields > most) {
      return Refuse(grpc::StatusCode::INVALID_ARGUMENT,
                    absl::StrCat("a message has at most ", most,
                                 " fields, those of its operations and its keys included"));
    }
    if (!Hold(held_ + size + *fields * kParsedFieldBytes)) return false;
    bool ok = false;
    transport_->ReadReceived([&](auto& bytes) { ok = message->ParseFromZeroCopyStream(&bytes); });
    if (ok) return true;
  }
  return Refuse(grpc::StatusCode::INTERNAL, "the message is no valid " + message->GetTypeName());
}

bool ServerCall::Hold(size_t bytes) {
  const size_t counted = std::max(bytes, kOpenCallBytes) - kOpenCallBytes;
  const InputShare share = is_logged_in_ ? InputShare::kLoggedIn : InputShare::kAnonymous;
  const bool grows = counted > reservation_.bytes();
  if ((grows && !reservation_.MoveTo(share)) || !reservation_.Resize(counted)) {
    return Refuse(grpc::StatusCode::RESOURCE_EXHAUSTED,
                  "the node has no room for more input (request.max-input-size)");
  }
  held_ = bytes;
  return true;
}

bool ServerCall::Refuse(grpc::StatusCode code, const std::string& why) {
  read_status_ = grpc::Status(code, why);
  return false;
}

}  // namespace flotilla::server
