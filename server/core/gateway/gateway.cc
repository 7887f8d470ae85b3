#include "server/core/gateway/gateway.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "kv/command.h"
#include "kv/expiry.h"
#include "kv/read.h"
#include "kv/redis/collections/random_members.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"
#include "server/core/codec/cross_slot_txn.h"
#include "server/core/codec/lease_codec.h"
#include "server/core/codec/reply_codec.h"
#include "server/core/codec/session_codec.h"
#include "server/core/gateway/joint_admission.h"
#include "server/core/gateway/range_deletion.h"
#include "server/core/gateway/snapshot_reads.h"

namespace flotilla::server {
namespace {

node::Milestones MilestonesOf(const ClientAnswer& answer) {
  if (const auto* write = std::get_if<node::WriteReply>(&answer.reply)) return write->milestones;
  const auto* read = std::get_if<node::ReadReply>(&answer.reply);
  return read == nullptr ? node::Milestones() : read->milestones;
}

node::Error TooLarge(size_t bytes, size_t limit) {
  return node::InvalidRequest(absl::InvalidArgumentError(absl::StrCat(
      "the answer has ", bytes, " bytes, the limit is ", limit, "; ask for fewer keys at once")));
}

// Whether the operation changed nothing, so that the caller can safely retry.
bool HadNoEffect(const ClientAnswer& answer) {
  const auto* write = std::get_if<node::WriteReply>(&answer.reply);
  return write == nullptr || write->result.code != kv::ResultCode::kOk;
}

// Whether the answer to a write carries stored values, as that of a transaction with gets does. A
// small request can then have a huge answer, so the limit on unsent answers applies as for reads.
// The Redis port, whose sinks have no login of their own, limits its replies itself.
bool IsReadInWrite(const ClientAnswer& answer, const AnswerSink& sink) {
  const auto* write = std::get_if<node::WriteReply>(&answer.reply);
  const bool is_redis_over_grpc =
      answer.context.kind == kKindOf<kv::redis::Call> && sink.auth() != nullptr;
  return write != nullptr && (write->result.HoldsRows() || is_redis_over_grpc);
}

void Replace(ClientAnswer& answer, node::Error error,
             node::Outcome of_write = node::Outcome::kApplied) {
  error.outcome = HadNoEffect(answer) ? node::Outcome::kNotApplied : of_write;
  const node::Milestones milestones = MilestonesOf(answer);
  if (IsRead(answer.context.kind)) {
    answer.reply = node::ReadReply{.error = std::move(error), .milestones = milestones};
  } else {
    answer.reply = node::WriteReply{.error = std::move(error), .milestones = milestones};
  }
  answer.bytes = EstimateBytes(answer);
}

// The node's wall clock refines the remaining time of a lease, and the TTL that a Redis command
// reads. It also seeds the choice of random members.
void StampRead(node::ReadRequest& request, const Clock& clock) {
  if (auto* const get = std::get_if<kv::GetLease>(&request.read.operation)) {
    get->unix_ms = kv::UnixMillis(clock.WallNow());
  }
  auto* const read = std::get_if<kv::redis::ReadCall>(&request.read.operation);
  if (read == nullptr) return;
  const WallTime now = clock.WallNow();
  if (read->call.unix_ms == 0) read->call.unix_ms = kv::UnixMillis(now);
  kv::redis::SeedDraws(read->call, now.time_since_epoch().count());
}

// Returns how much of its time a request for a lock has waited for other holders. An error and a
// leader of release 0.3.0 do not tell, and all of it counts then.
Duration TimeInLockQueue(const ClientAnswer& answer, Duration total) {
  const auto* const write = std::get_if<node::WriteReply>(&answer.reply);
  const uint64_t queued_us = write == nullptr ? 0 : kv::LockResult::From(write->result).queued_us;
  if (queued_us == 0) return total;
  return std::min<Duration>(total, std::chrono::microseconds(queued_us));
}

// Only this node knows the credentials, which may have ended during the wait. A caller that has
// renewed them retries and gets its fencing token. Otherwise the lock ends with its lease.
void WithholdLockIfLoggedOut(ClientAnswer& answer, AuthContext* auth) {
  if (auth == nullptr || !ErrorOf(answer).ok() || (auth->Check() && auth->refusal().ok())) return;
  Replace(answer,
          node::NotAuthorized(absl::UnavailableError(
              "the login ended while the request waited for the lock; log in and ask again")),
          node::Outcome::kUnknown);
}

ClientAnswer RefusalOf(const AnswerContext& context, node::Error why) {
  ClientAnswer answer{context, node::Error()};
  Replace(answer, std::move(why));
  return answer;
}

}  // namespace

const node::Error& ErrorOf(const ClientAnswer& answer) {
  if (const auto* error = std::get_if<node::Error>(&answer.reply)) return *error;
  if (const auto* write = std::get_if<node::WriteReply>(&answer.reply)) return write->error;
  return std::get<node::ReadReply>(answer.reply).error;
}

Gateway::Gateway(node::Node& node, Executor& executor, Clock& clock, Logger& logger,
                 RequestMetrics& metrics, const Options& options)
    : node_(node),
      executor_(executor),
      clock_(clock),
      logger_(logger),
      metrics_(metrics),
      options_(options) {}

ClusterId Gateway::cluster() {
  if (cluster_.is_none()) cluster_ = node_.Status().cluster;
  return cluster_;
}

void Gateway::Submit(std::vector<ClientOperation> operations, std::shared_ptr<AnswerSink> sink) {
  executor_.Post([this, operations = std::move(operations), sink = std::move(sink)]() mutable {
    if (sink->auth() != nullptr) sink->auth()->Check();
    for (ClientOperation& operation : operations) Run(std::move(operation), sink);
  });
}

void Gateway::Run(ClientOperation operation, const std::shared_ptr<AnswerSink>& sink) {
  const AnswerContext context = operation.answer;
  if (sink->auth() != nullptr && !sink->auth()->refusal().ok()) {
    operation.request = sink->auth()->refusal();
  } else if (context.kind == kKindOf<kv::OpenSession> && sink->auth() != nullptr &&
             guard() != nullptr && !guard()->IsCertain()) {
    // The request names no key, so the node would not ask the guard.
    operation.request = node::NotAuthorized(guard()->CheckCertain());
  } else if (!operation.session_cluster.is_none() && operation.session_cluster != cluster()) {
    operation.request =
        cluster().is_none()
            ? node::NotReady("it cannot check the session")
            : node::SessionUnknown(
                  "the session is from another cluster, or from before a restore or a recovery");
  } else if (!operation.lease_cluster.is_none() && !cluster().is_none() &&
             operation.lease_cluster != cluster()) {
    operation.request = node::LeaseNotFound(
        "the lease is from another cluster, or from before a restore or a recovery");
  }
  if (auto* refused = std::get_if<node::Error>(&operation.request)) {
    return Finish({context, std::move(*refused)}, {}, *sink);
  }
  auto* const write = std::get_if<node::WriteRequest>(&operation.request);
  auto* const read = std::get_if<node::ReadRequest>(&operation.request);
  node::RequestContext& of_request = write != nullptr ? write->context : read->context;
  // The login is checked in the same turn as the permissions. Otherwise a token that an old policy
  // has accepted could be used under the new one that revokes it.
  if (operation.auth != nullptr) {
    AuthContext& auth = *operation.auth;
    if (!auth.Check())
      return Finish(RefusalOf(context, node::Unauthenticated("log in again")), {}, *sink);
    if (!auth.refusal().ok()) return Finish(RefusalOf(context, auth.refusal()), {}, *sink);
    of_request.principal = auth.user();
  }
  if (read != nullptr) StampRead(*read, clock_);
  InFlight request{of_request.request_id, of_request.traceparent};
  if (guard() != nullptr) request.quota = guard()->LimitedQuotaOf(of_request.principal);
  if (request.quota != nullptr) {
    if (auto over = Charge(*request.quota, operation))
      return RefuseAfterDelay(context, of_request.deadline, *std::move(over), sink);
  }
  key_sampler_.Count(operation);
  if (options_.tracer != nullptr) StartSpan(context, of_request, request);
  if (operation.snapshot != nullptr && context.kind == kKindOf<kv::redis::ReadCall>) {
    RedirectToView(operation.snapshot->snapshot, std::get<node::ReadRequest>(operation.request));
  } else if (operation.snapshot != nullptr) {
    return RunOnSnapshot(std::move(operation), std::move(request), sink);
  }
  auto done = [this, context, request = std::move(request), sink](auto reply) {
    Finish({context, std::move(reply)}, request, *sink);
  };
  if (operation.why_cross_slot != nullptr) {
    return node_.Write(std::move(*write), [why = std::move(operation.why_cross_slot), context,
                                           done = std::move(done)](node::WriteReply reply) {
      RefuseAsBeforeUpgrade(View(why), context.maybe_tried, reply.error);
      done(std::move(reply));
    });
  }
  if (context.kind == kKindOf<SnapshotGet>) {
    return GetAtOneMoment(node_, executor_, clock_, std::move(*read), std::move(done));
  }
  if (context.kind == kKindOf<kv::DeleteRange> && write != nullptr) {
    return DeleteRangePage(node_, std::move(*write), std::move(done));
  }
  if (write != nullptr) return node_.Write(std::move(*write), std::move(done));
  node_.Read(std::move(*read), std::move(done));
}

void Gateway::StartSpan(const AnswerContext& answer, node::RequestContext& context,
                        InFlight& request) {
  request.span = options_.tracer->Start(answer, context);
  // If the request is slow, the log names the trace that the node has started for it.
  if (request.span != nullptr && request.span->span.parent == 0)
    request.traceparent = context.traceparent;
}

void Gateway::RunOnSnapshot(ClientOperation operation, InFlight request,
                            const std::shared_ptr<AnswerSink>& sink) {
  auto& read = std::get<node::ReadRequest>(operation.request);
  SnapshotUse& use = *operation.snapshot;
  auto done = [this, context = operation.answer, request = std::move(request), sink](
                  node::ReadReply reply, uint64_t view) mutable {
    context.view = view;
    ClientAnswer answer{context, std::move(reply)};
    EnforceSizeLimits(answer, *sink);
    const bool has_page = ErrorOf(answer).ok();
    Deliver(std::move(answer), request, *sink);
    return has_page;
  };
  const bool closes = operation.answer.kind == kKindOf<CloseSnapshot>;
  node::Error refusal = CheckShardCount(node_, use.snapshot);
  // The views are dropped in the node's name, so the node would not ask the guard.
  if (refusal.ok() && closes && guard() != nullptr) {
    const auto& page = std::get<kv::ScanPage>(read.read.operation);
    const absl::Status allowed = guard()->Authorize(read.context.principal, node::Action::kRead,
                                                    {page.from, page.to, read.read.keyspace});
    if (!allowed.ok()) refusal = node::NotAuthorized(allowed);
  }
  if (!refusal.ok()) {
    done({.error = std::move(refusal)}, 0);
  } else if (closes) {
    DropSnapshot(node_, clock_, use.snapshot, [done = std::move(done)]() mutable { done({}, 0); });
  } else {
    ReadSnapshotPage(node_, clock_, budget_, std::move(read), std::move(use), std::move(done));
  }
}

void Gateway::Drop(const Snapshot& snapshot) { DropSnapshot(node_, clock_, snapshot); }

std::optional<node::Error> Gateway::Charge(UserQuota& quota, const ClientOperation& operation) {
  size_t bytes = 0;
  if (const auto* write = std::get_if<node::WriteRequest>(&operation.request)) {
    std::optional<node::Error> full = quota.RefuseGrowth();
    if (full.has_value() && kv::LazyCommand(View(write->command)).NeedsSpace()) return full;
    bytes = View(write->command).size();
  } else {
    bytes = kv::BytesOf(std::get<node::ReadRequest>(operation.request).read);
  }
  if (HandlingOf(operation.answer.kind).maintains_lease)
    return quota.TakeForLease(bytes, clock_.Now());
  if (operation.joint == nullptr) return quota.Take(operation.weight, bytes, clock_.Now());
  return ChargeJointly(*operation.joint, quota, operation.weight, bytes, clock_.Now());
}

// A refusal costs the node nearly as much as a read. The pause slows a caller that ignores hints.
void Gateway::RefuseAfterDelay(const AnswerContext& context, MonoTime deadline, node::Error why,
                               const std::shared_ptr<AnswerSink>& sink) {
  FLOTILLA_LIMIT(Duration, kPause, 40ms, 5ms);
  // Delays end at multiples of the pause, so that many refusals share a message.
  const MonoTime due((context.received.time_since_epoch() / kPause + 2) * kPause);
  ClientAnswer answer = RefusalOf(context, std::move(why));
  ++sink->delayed_refusals_;
  executor_.PostAt(std::min(deadline, due),
                   [this, answer = std::move(answer), sink, since = clock_.Now()]() mutable {
                     --sink->delayed_refusals_;
                     // The pause is deliberate, and so is no latency.
                     answer.context.received += clock_.Now() - since;
                     Finish(std::move(answer), {}, *sink);
                   });
}

void Gateway::EnforceSizeLimits(ClientAnswer& answer, AnswerSink& sink) const {
  // Replacing an answer this small with an error would save nothing.
  constexpr size_t kSmall = 256;
  answer.bytes = EstimateBytes(answer);
  size_t counted = answer.bytes;
  // Redis replies have a limit of their own, which the shard checks before it writes. A lower one
  // here would lose the values that the commands have removed.
  if (counted > options_.max_answer_bytes && answer.context.kind == kKindOf<kv::redis::Call> &&
      !HadNoEffect(answer)) {
    counted = options_.max_answer_bytes;
  }
  if (counted > options_.max_answer_bytes) {
    Replace(answer, TooLarge(answer.bytes, options_.max_answer_bytes));
  } else if (counted > std::max(kSmall, sink.account().room()) &&
             (HadNoEffect(answer) || IsReadInWrite(answer, sink))) {
    // An unknown outcome makes the caller retry in its session, which has stored the answer.
    Replace(answer, node::Overloaded("too many bytes of answers wait to be read"),
            node::Outcome::kUnknown);
  }
}

void Gateway::LogSlow(const ClientAnswer& answer, Duration duration, const InFlight& request) {
  // On a slow node every request is slow, and logging them all would slow it further.
  const std::optional<uint64_t> left_out = slow_lines_.Admit(clock_.Now());
  if (!left_out.has_value()) return;
  const auto millis = std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
  const node::Milestones milestones = MilestonesOf(answer);
  SlowRequest slow{.answered = clock_.WallNow(),
                   .kind = answer.context.kind,
                   .reason = ErrorOf(answer).reason,
                   .stages = StagesOf(answer.context, milestones, duration),
                   .forwarded_to = milestones.forwarded_to,
                   .request_id = std::string(View(request.request_id)),
                   .traceparent = std::string(View(request.traceparent))};
  logger_.Warning("slow_request", {{"op", ToString(answer.context.kind)},
                                   {"duration_ms", millis},
                                   {"stage", LongestOf(slow.stages).name},
                                   {"code", absl::StatusCodeToString(ErrorOf(answer).code)},
                                   {"request_id", View(request.request_id)},
                                   {"traceparent", View(request.traceparent)},
                                   {"left_out", *left_out}});
  slow_requests_.Add(std::move(slow));
}

void Gateway::SealToken(ClientAnswer& answer, const AnswerSink& sink) {
  const auto seal = [&sink](const std::string& token) {
    return sink.auth() == nullptr ? token : sink.auth()->Seal(token);
  };
  kv::CommandResult& result = std::get<node::WriteReply>(answer.reply).result;
  if (answer.context.kind == kKindOf<kv::OpenSession>) {
    const absl::StatusOr<kv::SessionToken> token = kv::DecodeSessionToken(result.session_token);
    answer.context.all_shards = token.ok() && token->is_cluster_wide();
    if (answer.context.all_shards)
      result.session_token = EncodeClusterWideToken(cluster(), result.session_token);
    result.session_token = seal(result.session_token);
  } else if (const auto granted = kv::GrantLeaseResult::From(result)) {
    result.value = seal(EncodeLeaseId(cluster(), granted->lease));
  }
}

void Gateway::Finish(ClientAnswer answer, const InFlight& request, AnswerSink& sink) {
  const OperationKind kind = answer.context.kind;
  const bool has_token = kind == kKindOf<kv::OpenSession> || kind == kKindOf<kv::GrantLease>;
  if (has_token && ErrorOf(answer).ok()) SealToken(answer, sink);
  if (kind == kKindOf<kv::Lock>) WithholdLockIfLoggedOut(answer, sink.auth());
  EnforceSizeLimits(answer, sink);
  Deliver(std::move(answer), request, sink);
}

void Gateway::Deliver(ClientAnswer&& answer, const InFlight& request, AnswerSink& sink) {
  const OperationKind kind = answer.context.kind;
  if (request.quota != nullptr && !HandlingOf(kind).maintains_lease) {
    request.quota->Add(0, answer.bytes, clock_.Now());
  }
  sink.account().Take(answer.bytes);
  const MonoTime now = clock_.Now();
  if (kind == kKindOf<kv::Lock>) {
    const Duration queued = TimeInLockQueue(answer, now - answer.context.received);
    metrics_.lock_waits().Observe(queued);
    answer.context.received += queued;
  }
  const Duration duration = now - answer.context.received;
  metrics_.CountAnswer(kind, duration, ErrorOf(answer));
  if (duration > options_.slow_request) LogSlow(answer, duration, request);
  if (request.span != nullptr)
    options_.tracer->Finish(*request.span, MilestonesOf(answer), ErrorOf(answer));
  sink.OnAnswer(std::move(answer));
}

}  // namespace flotilla::server
