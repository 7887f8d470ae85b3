#include "tests/simulation/store/callers/administrator.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <utility>

#include "flotilla/v1/auth.pb.h"

namespace flotilla::simulation::store {

namespace {

constexpr uint64_t kShortTokenMs = 2'000;
constexpr Duration kLockedOutAfter = std::chrono::seconds(30);

v1::ChangeAccessRequest RequestFor(v1::AccessChange change, const std::string& user = "") {
  v1::ChangeAccessRequest request;
  request.set_change(change);
  request.set_user(user);
  if (change == v1::ACCESS_CHANGE_ADD_USER) request.set_password(Login::PasswordOf(user));
  return request;
}

}  // namespace

Administrator::Administrator(HealingCluster& cluster, CallerContext& context)
    : cluster_(cluster),
      run_(cluster.run()),
      context_(context),
      checker_(context.access),
      random_(run_.world.Stream("administrator")),
      disabling_rarity_(uint64_t{6} << random_.Below(5)) {
  for (const std::string& user : users_) {
    context.logins.push_back({.user = user});
    context.logins.push_back({.user = user, .secret = Login::PasswordOf(user)});
  }
  std::swap(context.logins[0], context.logins[1]);
}

void Administrator::ChangeSomething() { Send(NextChange()); }

void Administrator::AwaitAccessControl(uint64_t count) {
  const uint64_t goal = acknowledged_ + count;
  Duration restart_at = run_.world.now() + kLockedOutAfter;
  cluster_.Await([this, goal, &restart_at] {
    const Permissions& now = checker_.newest();
    const bool is_ready = now.enabled && now.IsAdministrator("root") && acknowledged_ >= goal;
    if (is_ready && pending_ == 0) return "";
    // The last administrator may have a limit on connections, which its own programs use up. An
    // operator would end those connections.
    if (!now.IsAdministrator("root") && run_.world.now() >= restart_at) {
      restart_at += kLockedOutAfter;
      run_.After({}, [this] { run_.nemesis->Crash(0, /*power_off=*/false); });
    }
    if (!is_ready) Send(NextChange());
    return "liveness: the users cannot be changed";
  });
}

void Administrator::MaybeOutlastToken() {
  if (!context_.time.HasTrueClocks() || !random_.Chance(1, 6)) return;
  const size_t known = context_.logins.size();
  v1::ChangeAccessRequest request = RequestFor(v1::ACCESS_CHANGE_CREATE_TOKEN, "root");
  request.set_token_ttl_ms(kShortTokenMs);
  Send(request);
  cluster_.Await([this] { return pending_ == 0 ? "" : "liveness: no token can be created"; });
  // The request may have come from a user who lacks the right to it.
  if (context_.logins.size() == known) return;
  token_holder_ = NewCaller(context_, context_.logins.back());
  const auto use_connection = [this] {
    const auto is_done = std::make_shared<bool>(false);
    token_holder_->done = [is_done](bool) { *is_done = true; };
    SendRedisPipeline(*token_holder_);
    cluster_.Await([is_done] { return *is_done ? "" : "liveness: a request stays unanswered"; });
  };
  use_connection();
  cluster_.runner().RunUntil(run_.world.now() + std::chrono::milliseconds(kShortTokenMs));
  if (run_.record.failed()) return;
  use_connection();
  run_.record.Mark("users.token_outlasted");
}

void Administrator::MaybeOutlastPassword() {
  const std::string user = "pat";
  if (checker_.newest().users.contains(user) || !random_.Chance(1, 4)) return;
  v1::ChangeAccessRequest request = RequestFor(v1::ACCESS_CHANGE_ADD_USER, user);
  request.add_roles("admin");
  if (!ChangeAsRoot(request)) return;
  const auto client = context_.ports.Connect(NewCaller(context_, {})->endpoint, /*resp3=*/false);
  const auto is_served = [&](const Words& words) {
    const auto reply = std::make_shared<std::string>();
    client->Send({words}, [reply](const RedisClient::Replies& replies) { *reply = replies[0]; });
    cluster_.Await(
        [reply] { return reply->empty() ? "liveness: a request stays unanswered" : ""; });
    return !reply->starts_with('-');
  };
  if (is_served({"auth", user, request.password()}) && is_served({"get", "pat's key"})) {
    request.set_password("another password");
    if (random_.Chance(1, 2)) {
      request.set_change(v1::ACCESS_CHANGE_SET_PASSWORD);
      request.clear_roles();
    } else {
      ChangeAsRoot(RequestFor(v1::ACCESS_CHANGE_REMOVE_USER, user));
    }
    if (ChangeAsRoot(request) && is_served({"get", "pat's key"}))
      run_.record.Fail("access: a connection is served although its password has changed");
    run_.record.Mark("users.password_outlasted");
  }
  client->Close();
}

v1::ChangeAccessRequest Administrator::NextChange() {
  const Permissions& now = checker_.newest();
  is_clearing_ = is_clearing_ && !now.users.empty() && run_.safety_phase;
  if (is_clearing_ && !now.enabled) {
    return RequestFor(v1::ACCESS_CHANGE_REMOVE_USER, now.users.begin()->first);
  }
  if (!now.IsAdministrator("root")) {
    const bool exists = now.users.contains("root");
    auto request =
        RequestFor(exists ? v1::ACCESS_CHANGE_GRANT_ROLES : v1::ACCESS_CHANGE_ADD_USER, "root");
    request.add_roles("admin");
    return request;
  }
  if (!now.enabled && random_.Chance(1, 3)) return RequestFor(v1::ACCESS_CHANGE_ENABLE);
  if (now.enabled && run_.safety_phase && random_.Chance(1, disabling_rarity_)) {
    is_clearing_ = random_.Chance(1, 2);
    return RequestFor(v1::ACCESS_CHANGE_DISABLE);
  }
  return random_.Chance(1, 2) ? ChangeOfUser(random_.Pick(users_))
                              : ChangeOfRole(random_.Pick(roles_));
}

v1::ChangeAccessRequest Administrator::ChangeOfUser(const std::string& user) {
  constexpr uint64_t kMonthMs = uint64_t{30} * 24 * 60 * 60 * 1000;
  const Permissions& now = checker_.newest();
  const auto account = now.users.find(user);
  const uint64_t choice = random_.Below(8);
  if (account != now.users.end() && choice == 0) {
    return RequestFor(v1::ACCESS_CHANGE_REMOVE_USER, user);
  }
  if (account != now.users.end() && choice <= 3) {
    const auto token =
        std::ranges::find_if(now.tokens, [&user](const auto& each) { return each.second == user; });
    const bool revokes = token != now.tokens.end() && choice <= 2;
    auto request =
        RequestFor(revokes ? v1::ACCESS_CHANGE_REVOKE_TOKEN : v1::ACCESS_CHANGE_CREATE_TOKEN, user);
    if (revokes) request.set_token_id(token->first);
    if (!revokes) request.set_token_ttl_ms(random_.Chance(1, 3) ? kShortTokenMs : kMonthMs);
    return request;
  }
  // The healed cluster must serve every call of root.
  if (account != now.users.end() && choice <= 5 && user != "root") {
    auto request = RequestFor(v1::ACCESS_CHANGE_SET_LIMITS, user);
    v1::UserLimits& limits = *request.mutable_limits();
    limits.set_requests_per_second(random_.Pick<uint64_t>({0, 10, 100}));
    limits.set_bytes_per_second(random_.Pick<uint64_t>({0, 0, 5'000}));
    limits.set_connections(random_.Pick<uint64_t>({0, 0, 1}));
    limits.set_stored_bytes(random_.Pick<uint64_t>({0, 30, 30}));
    limits.set_burst_ms(random_.Between(1, 100));
    return request;
  }
  const std::string role = random_.Chance(1, 5) ? "admin" : random_.Pick(roles_);
  auto request = RequestFor(v1::ACCESS_CHANGE_ADD_USER, user);
  if (role == "admin" || now.roles.contains(role)) request.add_roles(role);
  if (account == now.users.end()) return request;
  request.clear_password();
  request.set_change(account->second.contains(role) ? v1::ACCESS_CHANGE_REVOKE_ROLES
                                                    : v1::ACCESS_CHANGE_GRANT_ROLES);
  return request;
}

v1::ChangeAccessRequest Administrator::ChangeOfRole(const std::string& role) {
  const Permissions& now = checker_.newest();
  const auto granted = now.roles.find(role);
  auto request = RequestFor(granted == now.roles.end() ? v1::ACCESS_CHANGE_ADD_ROLE
                                                       : v1::ACCESS_CHANGE_GRANT_PERMISSIONS);
  request.mutable_role()->set_name(role);
  Right right;
  right.first = random_.Pick<v1::Permission>(
      {v1::PERMISSION_READ, v1::PERMISSION_WRITE, v1::PERMISSION_WRITE, v1::PERMISSION_ADMINISTER});
  if (random_.Chance(2, 3)) right.second = kKeyPrefixes[random_.Below(std::size(kKeyPrefixes))];
  right.second = NameIn(context_.options.DrawDatabase(random_), right.second);
  const uint64_t choice = granted == now.roles.end() ? 0 : random_.Below(8);
  if (choice == 7) {
    request.set_change(v1::ACCESS_CHANGE_REMOVE_ROLE);
    return request;
  }
  if (choice >= 4 && !granted->second.empty()) {
    request.set_change(v1::ACCESS_CHANGE_REVOKE_PERMISSIONS);
    right = random_.Pick(std::vector(granted->second.begin(), granted->second.end()));
  }
  v1::Grant& grant = *request.mutable_role()->add_grants();
  grant.set_permission(right.first);
  grant.set_prefix(KeyOfName(right.second));
  grant.set_database(DatabaseOf(right.second));
  return request;
}

std::string Administrator::NextCaller() {
  std::vector<std::string> callers = users_;
  if (random_.Chance(1, 5)) return random_.Pick(callers);
  std::erase_if(callers,
                [this](const auto& user) { return !checker_.newest().IsAdministrator(user); });
  return callers.empty() ? "root" : random_.Pick(callers);
}

bool Administrator::ChangeAsRoot(const v1::ChangeAccessRequest& request) {
  const uint64_t before = acknowledged_;
  Send(request, "root");
  cluster_.Await([this] { return pending_ == 0 ? "" : "liveness: the users cannot be changed"; });
  cluster_.runner().RunUntil(run_.world.now() + checker_.lease());
  return acknowledged_ > before && !run_.record.failed();
}

void Administrator::Send(v1::ChangeAccessRequest request, std::string caller) {
  if (caller.empty()) caller = NextCaller();
  request.set_change_id(checker_.OnChange(caller, request));
  Try(caller, request, 3);
}

void Administrator::Try(const std::string& caller, const v1::ChangeAccessRequest& request,
                        int tries_left) {
  const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
  if (tries_left == 0 || context_.ports.ServerAt(node) == nullptr) return;
  // A caller may also lose patience, or its connection, while the first try still runs.
  const bool is_impatient = random_.Chance(1, 8);
  const auto retry = [this, caller, request, tries_left] {
    ++pending_;
    run_.After(random_.Exponential(std::chrono::milliseconds(100)),
               [this, caller, request, tries_left] {
                 --pending_;
                 Try(caller, request, tries_left - 1);
               });
  };
  if (is_impatient) retry();
  const auto done = [this, request, is_impatient, retry, node,
                     life = run_.host->machine(node).life()](
                        const grpc::Status& answer, const std::vector<std::string>& responses) {
    const bool has_died =
        context_.ports.ServerAt(node) == nullptr || run_.host->machine(node).life() != life;
    const absl::Status status(has_died && !answer.ok()
                                  ? absl::StatusCode::kUnknown
                                  : static_cast<absl::StatusCode>(answer.error_code()),
                              "");
    --pending_;
    checker_.OnTryAnswered(request.change_id(), status);
    if (!is_impatient && (absl::IsUnknown(status) || absl::IsUnavailable(status))) retry();
    if (!status.ok()) return;
    ++acknowledged_;
    v1::ChangeAccessResponse response;
    response.ParseFromString(responses.at(0));
    if (!response.has_token()) return;
    const std::chrono::milliseconds end(response.token().expire_time_ms());
    context_.logins.push_back(
        {request.user(), response.token().id(), response.token_secret(), WallTime(end)});
  };
  checker_.OnTry(request.change_id());
  ++pending_;
  context_.ports.Call({node, {.user = caller}}, "AuthService/ChangeAccess", request, done);
}

}  // namespace flotilla::simulation::store
