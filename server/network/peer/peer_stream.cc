#include "server/network/peer/peer_stream.h"

#include <optional>
#include <utility>

#include "flotilla/internal/v1/peer.grpc.pb.h"
#include "grpcpp/channel.h"
#include "grpcpp/client_context.h"
#include "server/network/peer/peer_dialer.h"
#include "server/network/peer/send_queue.h"

namespace flotilla::server {
namespace {

namespace peer_wire = internal::v1;

class Stream : public PeerStream, public std::enable_shared_from_this<Stream> {
 public:
  Stream(PeerEnvironment& environment, const DialTarget& target, NodeId peer,
         node::PeerChannel channel, std::string hello, std::shared_ptr<PeerPulse> pulse,
         Events events)
      : ticket_(std::in_place, environment.outstanding),
        environment_(environment),
        pulse_(std::move(pulse)),
        events_(std::move(events)),
        stub_(peer_wire::PeerService::NewStub(DialPeer(environment, target, peer))),
        // The entry of a large transaction may exceed a small queue, and its shard depends on it.
        queue_(environment.options.max_queued_bytes[static_cast<int>(channel)],
               /*takes_any_size=*/channel == node::PeerChannel::kAppend) {
    request_.set_hello(std::move(hello));
    request_.set_channel(static_cast<uint32_t>(channel));
  }

  void Start() {
    call_ = stub_->PrepareAsyncStream(&context_, environment_.queue);
    call_->StartCall(Tag(&Stream::OnStarted));
  }

  bool Send(std::string message) override {
    if (!up_ || broken_ || !queue_.Push(std::move(message))) return false;
    WriteQueued();
    return true;
  }

  void Ask() override {
    queue_.WantAnswer();
    WriteQueued();
  }

  uint64_t OpenQuestion() const override { return queue_.open_question(); }

  void Close() override { context_.TryCancel(); }

 private:
  Completion* Tag(void (Stream::*handler)(bool ok)) {
    return Then([self = shared_from_this(), handler](bool ok) { (*self.*handler)(ok); });
  }

  void OnStarted(bool ok) {
    if (!ok) return Break();
    Read();
    Write();  // the hello
  }

  void Read() {
    reading_ = true;
    call_->Read(&response_, Tag(&Stream::OnRead));
  }

  void OnRead(bool ok) {
    reading_ = false;
    if (!ok) return Break();
    pulse_->Answer();
    if (std::exchange(up_, true)) {
      queue_.OnAnswer(response_.received_bytes(), environment_.clock.Now());
    } else {
      queue_.SetAnswers(response_.answers());
      events_.up(NodeId(response_.node_id()));
    }
    Read();
    WriteQueued();
  }

  // Everything that queued while the last write was under way goes as one message, as far as the
  // window lets it.
  void WriteQueued() {
    if (up_ && !writing_ && !broken_ && queue_.Fill(request_, environment_.clock.Now())) Write();
  }

  void Write() {
    writing_ = true;
    call_->Write(request_, Tag(&Stream::OnWritten));
  }

  void OnWritten(bool ok) {
    writing_ = false;
    if (!ok || broken_) return Break();
    WriteQueued();
  }

  // The last operation to complete asks for the call's status.
  void Break() {
    broken_ = true;
    if (reading_ || writing_) return;
    call_->Finish(&status_, Tag(&Stream::OnFinished));
  }

  void OnFinished(bool) {
    events_.down({static_cast<absl::StatusCode>(status_.error_code()), status_.error_message()});
    ticket_.reset();
  }

  std::optional<Outstanding::Ticket> ticket_;
  PeerEnvironment& environment_;
  const std::shared_ptr<PeerPulse> pulse_;
  const Events events_;
  const std::unique_ptr<peer_wire::PeerService::Stub> stub_;
  grpc::ClientContext context_;
  std::unique_ptr<
      grpc::ClientAsyncReaderWriter<peer_wire::StreamRequest, peer_wire::StreamResponse>>
      call_;
  peer_wire::StreamRequest request_;
  peer_wire::StreamResponse response_;  // of the one read under way
  grpc::Status status_;

  SendQueue queue_;
  bool up_ = false;
  bool reading_ = false;
  bool writing_ = false;
  bool broken_ = false;
};

}  // namespace

std::shared_ptr<PeerStream> PeerStream::Open(PeerEnvironment& environment, const DialTarget& target,
                                             NodeId peer, node::PeerChannel channel,
                                             std::string hello, std::shared_ptr<PeerPulse> pulse,
                                             Events events) {
  auto stream = std::make_shared<Stream>(environment, target, peer, channel, std::move(hello),
                                         std::move(pulse), std::move(events));
  stream->Start();
  return stream;
}

}  // namespace flotilla::server
