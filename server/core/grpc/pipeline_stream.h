// The server's end of one Pipeline stream, which carries many operations in each message. The
// stream hands a message's operations to the gateway together, and writes all answers from one turn
// of the executor as one message.
//
// The size of a read's answer is unknown in advance. So a stream submits few reads at first, and
// more if the answers turn out small, but only as many as the budget for unsent answers allows.
// Further operations wait here, which applies backpressure to the client.
#ifndef FLOTILLA_SERVER_CORE_GRPC_PIPELINE_STREAM_H_
#define FLOTILLA_SERVER_CORE_GRPC_PIPELINE_STREAM_H_

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/limit.h"
#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/rpc/server_calls.h"

namespace flotilla::server {

// Lives until the call has ended and its last operation is answered.
class PipelineStream : public AnswerSink, public std::enable_shared_from_this<PipelineStream> {
 public:
  using Rpc = StreamRpc;

  // A message with more operations ends the stream.
  static constexpr int kMaxMessageOperations = 4096;
  // At this limit the stream stops reading until answers have been sent. Waiting locks do not
  // count, or they would hold up the renewals and revocations behind them. The node's request
  // budget limits their number.
  FLOTILLA_LIMIT(size_t, kMaxPendingOperations, 20'000, 2);
  // Limits the operations handed to the node in one task, because its executor has other work.
  FLOTILLA_LIMIT(size_t, kMaxTaskOperations, 512, 1);
  // Limits the answer bytes in one message, so that one large batch does not delay all others.
  FLOTILLA_LIMIT(size_t, kMessageBytes, 1 << 20, 1);
  // About the memory of an operation or its answer, beside keys and values.
  static constexpr size_t kOperationBytes = 512;
  // The assumed size of a read's answer until the stream has seen one.
  FLOTILLA_LIMIT(size_t, kFirstReadBytes, 1 << 20, 64);

  static void Start(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<Rpc> rpc);

  void OnAnswer(ClientAnswer answer) override;

 private:
  PipelineStream(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<Rpc> rpc);

  void OnRead(bool ok);
  // Parses and decodes the message that has arrived. Returns why it is refused, if it is.
  grpc::Status Accept();
  void OnEnd();

  // Writes, submits, reads or finishes, as far as the state allows.
  void Advance();
  void ReadNext();
  void Submit(size_t count);
  void HandOver(std::vector<ClientOperation> operations);
  void WriteSome();

  // How many of the accepted operations may be submitted now.
  size_t Submittable() const;
  // Whether operations of the latest message may have to wait for room in the budget.
  bool IsShortOfRoom() const;
  // Runs while operations wait. Submits those whose deadline has passed, since they
  // no longer need room.
  void WatchDeadlines();
  void TrackReadSize(const ClientAnswer& answer);
  // Drops all waiting operations and unsent answers, because nobody will read them.
  void Abort();

  Gateway& gateway_;
  const RequestCodec& codec_;
  std::shared_ptr<Rpc> rpc_;  // null once finished

  std::vector<ClientOperation> accepted_;  // the operations of the last message
  size_t submitted_ = 0;                   // the gateway has this many of accepted_
  size_t accepted_bytes_ = 0;              // the memory of the last message
  std::deque<ClientAnswer> unsent_;
  size_t pending_ = 0;                   // operations without an answer in a finished write
  size_t reads_in_flight_ = 0;           // submitted and not answered
  size_t locks_in_flight_ = 0;           // likewise
  size_t read_bytes_ = kFirstReadBytes;  // expected size of a read's answer
  grpc::Status final_status_;            // the stream finishes with this status
  bool watching_ = false;                // WatchDeadlines is scheduled
  bool reading_ = false;
  bool flushing_ = false;  // an Advance is posted for new answers
  bool writing_ = false;
  bool half_closed_ = false;  // the client sends no more
  // Nobody will read answers. The writes that wait in the node share it.
  const std::shared_ptr<bool> aborted_ = std::make_shared<bool>(false);
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_PIPELINE_STREAM_H_
