// The tag for one kind of operation of a gRPC stream, of which at most one is pending. It keeps the
// stream alive until the operation completes, which happens even after a cancellation.
#ifndef FLOTILLA_CLIENT_SHELL_STREAM_EVENT_H_
#define FLOTILLA_CLIENT_SHELL_STREAM_EVENT_H_

#include <memory>
#include <utility>

#include "client/shell/grpc_event_loop.h"

namespace flotilla::client {

template <typename Stream>
class StreamEvent final : public CompletionEvent {
 public:
  using Handler = void (Stream::*)(bool ok);
  explicit StreamEvent(Handler handler) : handler_(handler) {}

  void* Arm(std::shared_ptr<Stream> stream) {
    stream_ = std::move(stream);
    return static_cast<CompletionEvent*>(this);
  }
  bool armed() const { return stream_ != nullptr; }
  void OnCompletion(bool ok) override {
    const std::shared_ptr<Stream> stream = std::move(stream_);
    ((*stream).*handler_)(ok);
  }

 private:
  const Handler handler_;
  std::shared_ptr<Stream> stream_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_STREAM_EVENT_H_
