#include "server/network/peer/peer_link.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/backoff.h"
#include "base/net/connect_error.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

// The poll interval while a name is being resolved.
constexpr Duration kNameInterval = std::chrono::milliseconds(20);

// Watch runs this many times per PeerOptions::silence.
constexpr int kTurnsPerSilence = 4;
constexpr int kSilentTurnsMax = 2 * kTurnsPerSilence;
// A probe gets at least this long, because it may have been sent after the silence began.
constexpr int kLeastUnansweredTurns = kTurnsPerSilence;
// A connection can be dead though others to the peer are alive. On a slow line an answer may take
// its time.
constexpr int kUnansweredTurnsMax = 20 * kTurnsPerSilence;
// The answer to the urgent link's probe shows all three links that the peer is alive, so the other
// two wait this long. That still leaves their probes kLeastUnansweredTurns.
constexpr int kSilentTurnsBeforeAllAsk = kSilentTurnsMax - kLeastUnansweredTurns - 1;
constexpr int kTurnsBetweenQuestions = 4 * kTurnsPerSilence;
// A firewall may block all connections to the peer, and none of those that the peer has dialled.
// All links probe during the second half of this time, so that one lost packet does not decide.
constexpr int kTurnsWithoutAnswerMax = 6 * kTurnsPerSilence;

}  // namespace

std::string_view ToString(node::PeerChannel channel) {
  switch (channel) {
    case node::PeerChannel::kUrgent:
      return "urgent";
    case node::PeerChannel::kAppend:
      return "append";
    case node::PeerChannel::kBulk:
      return "bulk";
  }
  return "unknown";
}

PeerLink::PeerLink(PeerEnvironment& environment, NodeId peer, node::PeerChannel channel,
                   std::string address, const PeerLinkMetrics& metrics)
    : environment_(environment),
      peer_(peer),
      channel_(channel),
      address_(std::move(address)),
      metrics_(metrics),
      pulse_(environment.PulseOf(peer)) {}

void PeerLink::Start() { Dial(); }

void PeerLink::Dial() {
  if (closed_) return;
  target_ = environment_.names.Find(address_);
  if (!target_.is_known()) return AwaitName();
  const std::weak_ptr<PeerLink> weak = weak_from_this();
  Executor& executor = environment_.executor;
  // The events name their stream, so that a late one of a former stream is told apart.
  const auto name = std::make_shared<const PeerStream*>(nullptr);
  PeerStream::Events events;
  events.up = [weak, name](NodeId node) {
    if (const auto link = weak.lock()) link->OnUp(*name, node);
  };
  events.down = [weak, name](const absl::Status& why) {
    if (const auto link = weak.lock()) link->OnDown(*name, why);
  };
  stream_ = PeerStream::Open(environment_, target_, peer_, channel_,
                             environment_.events->LocalHello(), pulse_, std::move(events));
  *name = stream_.get();
  // A peer whose process hangs takes the connection but never answers the hello.
  const Duration patience = 2 * environment_.options.connect_timeout;
  timer_ = executor.PostAt(environment_.clock.Now() + patience, [weak] {
    if (const auto link = weak.lock()) link->GiveUp("it does not answer");
  });
}

void PeerLink::AwaitName() {
  if (!target_.complaint.empty()) LogChange(absl::UnavailableError(target_.DescribeFailure()));
  timer_ = environment_.executor.PostAt(environment_.clock.Now() + kNameInterval,
                                        [weak = weak_from_this()] {
                                          if (const auto link = weak.lock()) link->Dial();
                                        });
}

// Does not wait for the stream to end. gRPC cannot cancel a write that a full socket has blocked,
// so on a busy link that would take until the keep-alive timeout.
void PeerLink::GiveUp(const std::string& why) {
  if (stream_ == nullptr) return;
  stream_->Close();
  OnDown(stream_.get(), absl::DeadlineExceededError(why));
}

// Any message from the peer, on any connection, shows that it is alive. On a slow network the reply
// to a probe may queue behind megabytes.
void PeerLink::Watch() {
  if (stream_ == nullptr) return;
  const uint64_t beats = pulse_->beats();
  silent_turns_ = beats == std::exchange(beats_, beats) ? silent_turns_ + 1 : 0;
  const uint64_t answers = pulse_->answers();
  turns_without_answer_ =
      answers == std::exchange(answers_, answers) ? turns_without_answer_ + 1 : 0;
  const uint64_t question = stream_->OpenQuestion();
  const bool unanswered = question != 0 && question == std::exchange(question_, question);
  unanswered_turns_ = unanswered ? unanswered_turns_ + 1 : 0;
  if (silent_turns_ >= kSilentTurnsMax && unanswered_turns_ >= kLeastUnansweredTurns) {
    return GiveUp("it has stopped responding");
  }
  if (turns_without_answer_ >= kTurnsWithoutAnswerMax &&
      unanswered_turns_ >= kLeastUnansweredTurns) {
    return GiveUp("it sends, but answers on no connection from this node");
  }
  if (unanswered_turns_ >= kUnansweredTurnsMax) {
    if (environment_.events != nullptr) environment_.events->OnPeerStalled(peer_);
    return GiveUp("the connection is dead");
  }
  const int asks_after = channel_ == node::PeerChannel::kUrgent ? 1 : kSilentTurnsBeforeAllAsk;
  if (silent_turns_ >= asks_after || turns_without_answer_ >= kTurnsWithoutAnswerMax / 2 ||
      ++turns_since_question_ >= kTurnsBetweenQuestions) {
    turns_since_question_ = 0;
    stream_->Ask();
  }
  timer_ = environment_.executor.PostAt(
      environment_.clock.Now() + environment_.options.silence / kTurnsPerSilence,
      [weak = weak_from_this()] {
        if (const auto link = weak.lock()) link->Watch();
      });
}

void PeerLink::OnUp(const PeerStream* stream, NodeId node) {
  if (closed_ || stream != stream_.get()) return;
  if (node != peer_) {
    environment_.logger.Warning("peer_is_another_node",
                                {{"peer", peer_}, {"address", address_}, {"actual", node}});
    environment_.names.ReportUnreachable(target_);
    return GiveUp("node " + flotilla::ToString(node) + " answers at this address");
  }
  environment_.executor.Cancel(timer_);
  up_ = true;
  silent_turns_ = unanswered_turns_ = turns_since_question_ = 0;
  Watch();
  failures_ = 0;
  last_complaint_.clear();
  metrics_.connects->Add();
  metrics_.connected->Set(1);
  if (channel_ != node::PeerChannel::kUrgent) return;
  environment_.events->OnPeerConnected(peer_);
}

void PeerLink::OnDown(const PeerStream* stream, const absl::Status& why) {
  if (closed_ || stream != stream_.get()) return;
  environment_.executor.Cancel(timer_);
  stream_.reset();
  if (!up_) environment_.names.ReportUnreachable(target_);
  LogChange(why);
  ReportLost();
  RedialLater();
}

void PeerLink::ReportLost() {
  metrics_.connected->Set(0);
  if (!std::exchange(up_, false) || channel_ != node::PeerChannel::kUrgent) return;
  if (environment_.events != nullptr) environment_.events->OnPeerLost(peer_);
}

// Once per reason, not once per attempt.
void PeerLink::LogChange(const absl::Status& why) {
  const std::string complaint = ExplainConnectError(StdView(why.message()));
  // All links fail to connect for the same reason, but each can break alone.
  if ((channel_ != node::PeerChannel::kUrgent && !up_) || complaint == last_complaint_) return;
  last_complaint_ = complaint;
  environment_.logger.Warning(up_ ? "peer_connection_broke" : "peer_unreachable",
                              {{"peer", peer_},
                               {"address", address_},
                               {"channel", ToString(channel_)},
                               {"why", complaint}});
}

void PeerLink::RedialLater() {
  const PeerOptions& options = environment_.options;
  const Duration wait =
      BackoffDelay({options.redial_least, options.redial_most}, ++failures_, environment_.random);
  timer_ = environment_.executor.PostAt(environment_.clock.Now() + wait, [weak = weak_from_this()] {
    if (const auto link = weak.lock()) link->Dial();
  });
}

void PeerLink::Close() {
  if (std::exchange(closed_, true)) return;
  environment_.executor.Cancel(timer_);
  if (stream_ != nullptr) stream_->Close();
  ReportLost();
}

bool PeerLink::Send(std::string message) {
  const size_t bytes = message.size();
  const bool queued = stream_ != nullptr && stream_->Send(std::move(message));
  if (queued) {
    metrics_.sent_bytes->Add(bytes);
  } else {
    metrics_.dropped_messages->Add();
  }
  return queued;
}

}  // namespace flotilla::server
