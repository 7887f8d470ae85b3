#include "bench/load/stream_calls.h"

#include <deque>
#include <utility>

#include "bench/load/unary_calls.h"

namespace flotilla::bench {

namespace {

// What the completion queue's tags point to.
using StreamStep = std::function<void(bool ok)>;

}  // namespace

struct StreamCalls::Stream {
  Receiver receiver;
  grpc::ClientContext context;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call;
  grpc::ByteBuffer received;
  grpc::Status status;
  std::deque<grpc::ByteBuffer> unsent;
  bool is_writing = true;  // until the call has started
  StreamStep started, written, read, finished;
};

StreamCalls::StreamCalls(const std::vector<std::string>& endpoints, int connections)
    : stubs_(ConnectStubs(endpoints, connections)), poller_([this] {
        void* step = nullptr;
        bool ok = false;
        while (events_.Next(&step, &ok)) (*static_cast<StreamStep*>(step))(ok);
      }) {}

StreamCalls::~StreamCalls() {
  {
    MutexLock lock(mu_);
    is_closing_ = true;
    for (const auto& stream : streams_) stream->context.TryCancel();
  }
  events_.Shutdown();
  poller_.join();
}

size_t StreamCalls::Open(const std::string& method, Receiver receiver) {
  MutexLock lock(mu_);
  const size_t number = streams_.size();
  Stream& stream = *streams_.emplace_back(std::make_unique<Stream>());
  stream.receiver = std::move(receiver);
  stream.started = [this, &stream](bool ok) {
    OnWritten(stream, ok);
    Read(stream);
  };
  stream.written = [this, &stream](bool ok) { OnWritten(stream, ok); };
  stream.read = [this, &stream](bool ok) { OnRead(stream, ok); };
  stream.finished = [&stream](bool) {
    stream.receiver.on_end(
        absl::UnavailableError("a stream has ended: " + stream.status.error_message()));
  };
  if (is_closing_) return number;
  stream.call = stubs_[number % stubs_.size()].PrepareCall(&stream.context, method, &events_);
  stream.call->StartCall(&stream.started);
  return number;
}

void StreamCalls::Send(size_t stream, const google::protobuf::MessageLite& message) {
  const grpc::Slice bytes(message.SerializeAsString());
  MutexLock lock(mu_);
  streams_[stream]->unsent.emplace_back(&bytes, 1);
  if (!streams_[stream]->is_writing) WriteNext(*streams_[stream]);
}

void StreamCalls::WriteNext(Stream& stream) {
  stream.is_writing = !stream.unsent.empty();
  if (!stream.is_writing || is_closing_) return;
  grpc::WriteOptions options;
  if (stream.unsent.size() > 1) options.set_buffer_hint();
  stream.call->Write(stream.unsent.front(), options, &stream.written);
  stream.unsent.pop_front();
}

void StreamCalls::OnWritten(Stream& stream, bool ok) {
  MutexLock lock(mu_);
  if (ok) WriteNext(stream);
}

void StreamCalls::Read(Stream& stream) {
  MutexLock lock(mu_);
  if (!is_closing_) stream.call->Read(&stream.received, &stream.read);
}

void StreamCalls::OnRead(Stream& stream, bool ok) {
  if (ok) {
    stream.receiver.on_message(stream.received);
    return Read(stream);
  }
  MutexLock lock(mu_);
  if (!is_closing_) stream.call->Finish(&stream.status, &stream.finished);
}

}  // namespace flotilla::bench
