#include "tests/simulation/users/guarded_port.h"

#include <chrono>

#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "server/codec/error_codec.h"
#include "server/gateway/unary_call.h"

namespace flotilla::simulation {

GuardedPort::GuardedPort(SimMachine& machine, Duration max_age, Random random)
    : machine_(machine),
      random_(random),
      pool_(machine.sequences().NewSequence(SequenceSource::Use::kBulk, machine.executor())),
      guard_(machine.clock(), machine.executor(), pool_, logger_, max_age) {}

void GuardedPort::Attach(node::Node& node) {
  rows_.emplace(node, machine_.clock());
  watch_.emplace(
      guard_, server::PolicyWatch::Environment{NodeOf(machine_.node()), *rows_, machine_.executor(),
                                               machine_.disk(), pool_, "/data/ACCESS"});
  watch_->Start();
  editor_.emplace(guard_, *rows_, node, [this](size_t count) {
    std::string bytes(count, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random_.Next());
    return bytes;
  });
  gateway_.emplace(node, machine_.executor(), machine_.clock(), logger_, metrics_,
                   server::Gateway::Options{.guard = &guard_});
  shards_ = std::make_shared<server::ShardCaller>(node, *gateway_);
}

std::shared_ptr<server::AuthContext> GuardedPort::Identify(const Login& login) {
  std::shared_ptr<server::AuthContext>& auth = connections_[{login.user, login.token}];
  if (auth == nullptr) {
    server::CallerCredentials credentials{.address = "caller:" + std::to_string(login.token)};
    if (login.token != 0) {
      credentials.TakeHeader("Bearer " + login.secret);
    } else {
      credentials.certified_user = login.user;
      credentials.certified_until = login.end;
    }
    auth = std::make_shared<server::AuthContext>(&guard_, std::move(credentials));
  }
  auth->Check();
  return auth;
}

void GuardedPort::Call(const Login& login, v1::PipelineOperation operation,
                       std::function<void(const v1::PipelineResult&)> done) {
  const MonoTime now = machine_.clock().Now();
  server::StartUnaryCall(
      *gateway_, codec_, Identify(login), {.now = now, .deadline = now + std::chrono::seconds(2)},
      operation,
      [done = std::move(done)](v1::PipelineResult& result, absl::AnyInvocable<void(bool)> sent) {
        done(result);
        sent(true);
      });
}

void GuardedPort::CallRedis(const Login& login, kv::redis::Call call,
                            std::function<void(const v1::PipelineResult&)> done) {
  const auto answer = [done = std::move(done)](const node::WriteReply& reply) {
    v1::PipelineResult result;
    if (!reply.error.ok()) {
      server::EncodeError(reply.error, server::Effect::kWrite, result.mutable_error());
    }
    done(result);
  };
  const std::shared_ptr<server::AuthContext> auth = Identify(login);
  if (!auth->refusal().ok()) return answer({.error = auth->refusal()});
  const sharding::Slot slot = sharding::SlotOf(*call.FirstKey());
  shards_->Write({redis_policy_, *auth, nullptr}, slot, std::move(call), answer);
}

void GuardedPort::Change(
    const Login& login, const v1::ChangeAccessRequest& request,
    std::function<void(const absl::Status&, const v1::ChangeAccessResponse&)> done) {
  const std::shared_ptr<server::AuthContext> auth = Identify(login);
  const node::Error& refusal = auth->refusal();
  if (!refusal.ok()) return done(absl::Status(refusal.code, refusal.message), {});
  const auto call =
      std::make_shared<std::pair<v1::ChangeAccessRequest, v1::ChangeAccessResponse>>();
  call->first = request;
  editor_->Change(
      auth->user(), call->first, call->second,
      [call, done = std::move(done)](const absl::Status& status) { done(status, call->second); });
}

}  // namespace flotilla::simulation
