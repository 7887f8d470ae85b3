#include "server/peer/peer_stream.h"

#include <utility>

#include "flotilla/internal/v1/peer.grpc.pb.h"
#include "grpcpp/channel.h"
#include "grpcpp/client_context.h"
#include "server/peer/peer_dialer.h"
#include "server/peer/send_queue.h"

namespace flotilla::server {
namespace {

namespace wire = internal::v1;

// A hold keeps gRPC from ending the call while Send may still start a write; it is let go when the
// stream is closing and no write is under way.
class Stream : public PeerStream,
               public grpc::ClientBidiReactor<wire::StreamRequest, wire::StreamResponse> {
 public:
  Stream(PeerEnvironment& environment, const DialTarget& target, node::PeerChannel channel,
         std::string hello, std::shared_ptr<PeerPulse> pulse, Events events)
      : environment_(environment),
        pulse_(std::move(pulse)),
        events_(std::move(events)),
        stub_(wire::PeerService::NewStub(DialPeer(environment, target))),
        queue_(environment.options.max_queued_bytes[static_cast<int>(channel)]) {
    request_.set_hello(std::move(hello));
    request_.set_channel(static_cast<uint32_t>(channel));
  }

  void Start(std::shared_ptr<Stream> self) {
    environment_.outstanding.Add();
    self_ = std::move(self);
    stub_->async()->Stream(&context_, this);
    AddHold();
    StartRead(&response_);
    StartWrite(&request_);
    StartCall();
  }

  bool Send(std::string message) override {
    {
      MutexLock lock(mu_);
      if (!up_ || closing_ || !queue_.Push(std::move(message))) return false;
    }
    WriteQueued();
    return true;
  }

  void Ask() override {
    {
      MutexLock lock(mu_);
      queue_.WantAnswer();
    }
    WriteQueued();
  }

  uint64_t OpenQuestion() const override {
    MutexLock lock(mu_);
    return queue_.open_question();
  }

  void Close() override { context_.TryCancel(); }

 private:
  void OnReadDone(bool ok) override {
    if (!ok) return EndSoon();
    pulse_->Beat();
    bool first = false;
    {
      MutexLock lock(mu_);
      first = !std::exchange(up_, true);
      if (first) {
        queue_.SetAnswers(response_.answers());
      } else {
        queue_.OnAnswer(response_.received_bytes(), environment_.clock.Now());
      }
    }
    if (first) events_.up(NodeId(response_.node_id()));
    StartRead(&response_);
    WriteQueued();
  }

  void OnWriteDone(bool ok) override {
    bool let_go = false;
    {
      MutexLock lock(mu_);
      writing_ = false;
      closing_ = closing_ || !ok;
      let_go = LetGo();
    }
    if (let_go) return RemoveHold();
    WriteQueued();
  }

  void OnDone(const grpc::Status& status) override {
    events_.down(
        absl::Status(static_cast<absl::StatusCode>(status.error_code()), status.error_message()));
    environment_.outstanding.Remove();
    self_.reset();
  }

  void EndSoon() {
    bool let_go = false;
    {
      MutexLock lock(mu_);
      closing_ = true;
      let_go = LetGo();
    }
    if (let_go) RemoveHold();
  }

  // Whether the caller must release the hold. Returns true at most once.
  bool LetGo() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return closing_ && !writing_ && !std::exchange(let_go_, true);
  }

  // Everything that queued while the last write was under way goes as one message, as far as the
  // window lets it.
  void WriteQueued() {
    {
      MutexLock lock(mu_);
      if (writing_ || closing_ || !up_) return;
      if (!queue_.Fill(request_, environment_.clock.Now())) return;
      writing_ = true;
    }
    StartWrite(&request_);
  }

  PeerEnvironment& environment_;
  const std::shared_ptr<PeerPulse> pulse_;
  const Events events_;
  const std::unique_ptr<wire::PeerService::Stub> stub_;
  grpc::ClientContext context_;
  std::shared_ptr<Stream> self_;   // from Start to OnDone
  wire::StreamRequest request_;    // of the one write under way
  wire::StreamResponse response_;  // of the one read under way

  mutable Mutex mu_;
  SendQueue queue_ ABSL_GUARDED_BY(mu_);
  bool up_ ABSL_GUARDED_BY(mu_) = false;
  bool writing_ ABSL_GUARDED_BY(mu_) = true;  // the hello, from the start
  bool closing_ ABSL_GUARDED_BY(mu_) = false;
  bool let_go_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace

std::shared_ptr<PeerStream> PeerStream::Open(PeerEnvironment& environment, const DialTarget& target,
                                             node::PeerChannel channel, std::string hello,
                                             std::shared_ptr<PeerPulse> pulse, Events events) {
  auto stream = std::make_shared<Stream>(environment, target, channel, std::move(hello),
                                         std::move(pulse), std::move(events));
  stream->Start(stream);
  return stream;
}

}  // namespace flotilla::server
