#include "server/network/console/survey.h"

#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "flotilla/console/v1/report.grpc.pb.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "grpcpp/channel.h"
#include "grpcpp/client_context.h"
#include "server/network/peer/peer_dialer.h"

namespace flotilla::server {

namespace {

namespace report_wire = console::v1;

constexpr Duration kFreshFor = std::chrono::milliseconds(500);
constexpr Duration kPatience = std::chrono::seconds(2);

struct Addresses {
  std::string peer;
  std::string client;
};

// The metadata shard's addresses are the newer ones, but it lacks a node that has only just come.
std::map<uint64_t, Addresses> OthersOf(const v1::GetClusterStatusResponse& status) {
  std::map<uint64_t, Addresses> others;
  for (const v1::Node& node : status.nodes()) {
    if (node.connected() || status.directory().nodes().empty())
      others[node.node_id()] = {node.peer_address(), node.client_address()};
  }
  for (const v1::DirectoryNode& node : status.directory().nodes())
    others[node.node_id()] = {node.peer_address(), node.client_address()};
  others.erase(status.node_id());
  return others;
}

std::string WhySilent(const grpc::Status& status) {
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) return "no answer within 2 s";
  // gRPC tells the whole chain of causes, and the last one is the useful one.
  const std::string chain = status.error_message();
  const size_t last = chain.rfind(": ");
  return "no answer: " + (last == std::string::npos ? chain : chain.substr(last + 2));
}

// One node's part of a round. It lives until that node has answered, or its time is up.
struct Question {
  explicit Question(Outstanding& calls) : ticket(calls) {}

  grpc::ClientContext* NewContext() {
    context.emplace().set_deadline(deadline);
    return &*context;
  }

  const Outstanding::Ticket ticket;
  const std::chrono::system_clock::time_point deadline =
      std::chrono::system_clock::now() + kPatience;
  uint64_t node_id = 0;
  Addresses addresses;
  std::shared_ptr<grpc::Channel> channel;
  std::optional<grpc::ClientContext> context;
  report_wire::NodeReport report;
  grpc::Status status;
};

class PeerSurvey final : public Survey {
 public:
  PeerSurvey(Reporter& reporter, PeerEnvironment& peers) : reporter_(reporter), peers_(peers) {}

  void Take(std::function<void(const Answers&)> done) override {
    if (peers_.clock.Now() < fresh_until_) return done(last_);
    waiting_.push_back(std::move(done));
    if (waiting_.size() == 1) BeginRound();
  }

 private:
  void BeginRound() {
    const auto own = std::make_shared<report_wire::NodeReport>();
    reporter_.Describe(*own);
    const v1::GetClusterStatusResponse& status = own->status();
    answers_ = {{status.node_id(), status.nodes(0).client_address(), own, ""}};
    const std::map<uint64_t, Addresses> others = OthersOf(status);
    std::erase_if(channels_, [&](const auto& one) { return !others.contains(one.first); });
    expected_ = 1 + others.size();
    if (others.empty()) return EndRound();
    for (const auto& [node_id, addresses] : others) {
      const auto question = std::make_shared<Question>(peers_.outstanding);
      question->node_id = node_id;
      question->addresses = addresses;
      Ask(question);
    }
  }

  void Ask(const std::shared_ptr<Question>& question) {
    question->channel = channels_[question->node_id];
    if (question->channel == nullptr && !Dial(*question, question->addresses.peer)) return;
    channels_[question->node_id] = question->channel;
    Completion* const answered = Then([this, question](bool) {
      if (question->status.error_code() == grpc::StatusCode::UNIMPLEMENTED)
        return AskForStatus(question);
      OnAnswer(*question);
    });
    report_wire::ReportService::NewStub(question->channel)
        ->AsyncGetReport(question->NewContext(), {}, peers_.queue)
        ->Finish(&question->report, &question->status, answered);
  }

  // A build without reports still tells its clients its status. Otherwise its shards would seem
  // to lack their leaders during an upgrade.
  void AskForStatus(const std::shared_ptr<Question>& question) {
    if (!Dial(*question, question->addresses.client)) return;
    Completion* const answered = Then([this, question](bool) { OnAnswer(*question); });
    v1::ClusterService::NewStub(question->channel)
        ->AsyncGetClusterStatus(question->NewContext(), {}, peers_.queue)
        ->Finish(question->report.mutable_status(), &question->status, answered);
  }

  // Settles the question if the name is unknown.
  bool Dial(Question& question, const std::string& address) {
    const DialTarget target = peers_.names.Find(address);
    if (target.is_known()) {
      question.channel = DialPeer(peers_, target, NodeId(question.node_id));
    } else {
      Settle(question, target.DescribeFailure());
    }
    return target.is_known();
  }

  void OnAnswer(Question& question) {
    if (!question.status.ok()) return Settle(question, WhySilent(question.status));
    const v1::GetClusterStatusResponse& said = question.report.status();
    const uint64_t cluster = answers_.front().report->status().cluster_id();
    const bool is_foreign = cluster != 0 && said.cluster_id() != 0 && said.cluster_id() != cluster;
    const bool is_other = is_foreign || said.node_id() != question.node_id;
    Settle(question, is_other ? "another node answers at its address" : "");
  }

  void Settle(Question& question, std::string why_silent) {
    NodeAnswer answer{question.node_id, question.addresses.client, nullptr, std::move(why_silent)};
    if (answer.why_silent.empty()) {
      answer.report = std::make_shared<report_wire::NodeReport>(std::move(question.report));
    } else {
      // A new channel gets the newest address and certificate.
      channels_.erase(question.node_id);
    }
    answers_.push_back(std::move(answer));
    if (answers_.size() == expected_) EndRound();
  }

  void EndRound() {
    last_ = std::make_shared<std::vector<NodeAnswer>>(std::exchange(answers_, {}));
    fresh_until_ = peers_.clock.Now() + kFreshFor;
    for (const auto& done : std::exchange(waiting_, {})) done(last_);
  }

  Reporter& reporter_;
  PeerEnvironment& peers_;
  std::map<uint64_t, std::shared_ptr<grpc::Channel>> channels_;  // by node id

  // A round runs while somebody waits.
  std::vector<std::function<void(const Answers&)>> waiting_;
  std::vector<NodeAnswer> answers_;
  size_t expected_ = 0;

  Answers last_;
  MonoTime fresh_until_ = MonoTime::min();
};

}  // namespace

std::unique_ptr<Survey> Survey::Create(Reporter& reporter, PeerEnvironment& peers) {
  return std::make_unique<PeerSurvey>(reporter, peers);
}

}  // namespace flotilla::server
