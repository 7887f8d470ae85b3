#include "tests/simulation/store/callers/request.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/error.pb.h"
#include "tests/simulation/store/model/native_model.h"

namespace flotilla::simulation::store {

Moment CallerContext::Now() const {
  const WallTime wall = time.HasTrueClocks() ? run.host->machine(0).clock().WallNow() : WallTime();
  return {oracle.timeline().size(), run.world.now(), time.AtSending(),
          wall.time_since_epoch() / std::chrono::milliseconds(1)};
}

Ending EndingOfReply(const std::string& reply) {
  if (reply.starts_with("-UNKNOWN")) return Ending::kUnknown;
  if (reply.starts_with("-NOPERM")) return Ending::kDenied;
  for (const char* code :
       {"-CLUSTERDOWN", "-TRYAGAIN", "-OOM", "-NOAUTH", "-WRONGPASS", "-NOSCRIPT", "-LOADING",
        "-RATELIMIT", "-QUOTA", "-MOVED", "-ERR Protocol error: unauthenticated"}) {
    if (reply.starts_with(code)) return Ending::kRefused;
  }
  return Ending::kServed;
}

Request::Request(CallerContext& context, const Endpoint& to, std::string text)
    : context_(context),
      may_be_redirected_(to.is_cluster_port),
      access_{.user = to.login.user, .token = to.login.token, .begun = context.run.world.now()},
      moments_{.sent = context.Now(), .database = to.database},
      text_(std::make_shared<std::string>(std::move(text))) {
  access_.token_has_ended = WallTime(std::chrono::milliseconds(sent().unix_ms)) >= to.login.end;
  text_->insert(0, absl::StrCat(to.login.user, "@", to.node, "/", to.database, " from ",
                                sent().time / std::chrono::milliseconds(1), " ms: "));
  ++context.requests;
  ++context.unanswered;
}

void Request::Uses(Use use, const std::string& key) {
  if (use != kReads)
    access_.needs.emplace_back(v1::PERMISSION_WRITE, NameIn(moments_.database, key));
  if (use != kWrites)
    (use == kWritesAndMayRead ? access_.may_need : access_.needs)
        .emplace_back(v1::PERMISSION_READ, NameIn(moments_.database, key));
}

// Only a grant of all keys covers those between two prefixes. A prefix ends with a slash, which '0'
// follows.
std::string PrefixOf(const KeyRange& range) {
  const std::string letter = range.from.substr(0, 1);
  return KeyRange{letter + "/", letter + "0"}.Covers(range) ? range.from : "";
}

void Request::MayRead(const std::string& key) {
  access_.may_need.emplace_back(v1::PERMISSION_READ, NameIn(moments_.database, key));
}

void Request::Uses(const Words& command) {
  const Use write = CommandReveals(command) ? kReadsAndWrites : kWrites;
  const std::optional<size_t> destination = DestinationOfCommand(command);
  const Use use = CommandWrites(command) && !destination.has_value() ? write : kReads;
  const std::vector<std::string> keys = KeysOfCommand(command);
  for (size_t i = 0; i < keys.size(); ++i) Uses(i == destination ? kWrites : use, keys[i]);
}

void Request::UsesSeparately(const Words& command) {
  // The needs of a command that no policy allows stay, so that End reports it.
  if (context_.access.MayServe(access_)) access_.needs.clear();
  Uses(command);
}

bool Request::MayBeForbidden(const Words& command) const {
  Request alone = *this;
  alone.access_.needs = alone.access_.may_need = {};
  alone.Uses(command);
  return context_.access.MayDeny(alone.access_) || context_.access.HasHadLimits(access_.user);
}

bool Request::End(Ending ending, const std::string& answer) {
  constexpr size_t kShownBytes = 700;
  constexpr const char* kMarks[] = {"call.served", "call.refused", "call.denied", "call.unknown"};
  RunRecord& record = context_.run.record;
  --context_.unanswered;
  moments_.answered = context_.Now();
  first_chain_ = context_.history.chains.size();
  *text_ = absl::StrCat(text_->substr(0, kShownBytes), " -> ", answer.substr(0, kShownBytes),
                        " (positions ", sent().position, " to ", answered().position, ")");
  std::ranges::replace_if(
      *text_, [](char letter) { return letter < ' '; }, ' ');
  record.Trace(*text_);
  record.Mark(kMarks[static_cast<int>(ending)]);
  context_.run.world.Note(static_cast<uint64_t>(ending));
  const bool is_limited =
      absl::StrContains(answer, "-RATELIMIT ") || absl::StrContains(answer, "-QUOTA ");
  if ((is_limited && !context_.access.HasHadLimits(access_.user)) ||
      (absl::StrContains(answer, "-MOVED ") && !may_be_redirected_))
    record.Fail("unexplained error: " + *text_);
  if (ending == Ending::kDenied && !context_.access.MayDeny(access_))
    record.Fail("access: every policy in force allows " + *text_);
  if ((ending == Ending::kServed || ending == Ending::kUnknown) &&
      !context_.access.MayServe(access_)) {
    if (ending == Ending::kServed)
      record.Fail(absl::StrCat("access: no policy in force allows ",
                               access_.uses_foreign_session ? "this in another's session: " : "",
                               *text_));
    ending = Ending::kRefused;
  }
  ending_ = ending;
  if (ending == Ending::kServed) ++context_.served;
  return ending == Ending::kServed;
}

bool Request::End(const v1::Error& error) {
  const v1::Reason reason = error.reason();
  const bool has_users = context_.options.Has(Feature::kUsers);
  context_.run.record.Mark("error." + v1::Reason_Name(reason));
  Ending ending =
      error.outcome() == v1::OUTCOME_NOT_APPLIED || error.outcome() == v1::OUTCOME_UNSPECIFIED
          ? Ending::kRefused
          : Ending::kUnknown;
  if (ending == Ending::kRefused && reason == v1::REASON_PERMISSION_DENIED)
    ending = Ending::kDenied;
  // A lease's id is void once its user has been removed, or access control has been switched.
  if (IsAnswer(error) && !(has_users && error.message().find("this user") != std::string::npos))
    ending = Ending::kServed;
  const bool is_served = End(ending, error.ShortDebugString());
  const bool is_unexplained =
      reason == v1::REASON_INVALID_REQUEST || reason == v1::REASON_INTERNAL ||
      reason == v1::REASON_UNSUPPORTED ||
      (reason == v1::REASON_RATE_LIMITED && !context_.access.HasHadLimits(access_.user)) ||
      (reason == v1::REASON_DISK_FULL && !context_.run.options.HasDiskFaults()) ||
      (reason == v1::REASON_UNAUTHENTICATED && !has_users);
  if (!is_served && is_unexplained) context_.run.record.Fail("unexplained error: " + *text_);
  return is_served;
}

bool Request::End(const grpc::Status& status) {
  return status.ok() ? End(Ending::kServed, "OK") : End(ErrorOfStatus(status));
}

Chain& Request::Add(Step step, std::set<std::string> writable, Ending ending) {
  const bool counts =
      ending == Ending::kServed || (ending == Ending::kUnknown && !writable.empty());
  Chain& chain = counts ? context_.history.chains.emplace_back() : discarded_;
  chain = {.steps = {std::move(step)},

           .fate = ending == Ending::kServed ? Chain::Fate::kDone : Chain::Fate::kUnknown,
           .context = moments_,
           .text = text_};
  // A node may still run a script after its caller has given up.
  if (ending == Ending::kUnknown) chain.context.answered.unix_ms = 0;
  while (!writable.empty())
    chain.writable.insert(NameIn(moments_.database, writable.extract(writable.begin()).value()));
  return chain;
}

Chain& Request::AddAtomic(Step step, std::set<std::string> writable,
                          std::set<sharding::Slot> slots) {
  Chain& chain = Add(std::move(step), std::move(writable));
  for (const auto& [permission, key] : access().needs) slots.insert(sharding::SlotOf(key));
  if (slots.size() == 1) return chain;
  for (const sharding::Slot slot : slots) chain.batch = Random(chain.batch + slot.value).Next();
  return chain;
}

void Request::Expect(bool holds) {
  if (ending_ == Ending::kServed && !holds)
    context_.run.record.Fail("impossible answer: " + *text_);
}

void Request::AddSum(int64_t total) {
  CallHistory& history = context_.history;
  if (ending_ != Ending::kServed) return;
  if (history.chains.size() == first_chain_) Add([](StepRun&) {});
  history.sums.push_back({first_chain_, history.chains.size(), total});
}

}  // namespace flotilla::simulation::store
