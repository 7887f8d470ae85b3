#include "server/core/http/login_tickets.h"

#include <memory>
#include <string>
#include <utility>

#include "base/sha256.h"
#include "gtest/gtest.h"

namespace flotilla::server {
namespace {

class LoginTicketsTest : public testing::Test, public Clock, public Executor {
 protected:
  LoginTicketsTest() {
    policy_.enabled = true;
    policy_.accounts["ada"].password_hash = HashPassword("secret");
    policy_.tokens[Sha256("flt_token")] = {"ada", WallNow() + std::chrono::hours(1)};
    guard_.Adopt(policy_);
  }

  MonoTime Now() const override { return MonoTime(time_); }
  WallTime WallNow() const override { return WallTime(time_); }
  void Post(Task task) override { task(); }
  TimerId PostAt(MonoTime, Task) override { return 0; }
  void Cancel(TimerId) override {}

  std::shared_ptr<AuthContext> LogIn(const std::string& user, const std::string& secret) {
    CallerCredentials credentials{.user = user, .secret = secret};
    tickets_.Redeem(credentials);
    auto auth = std::make_shared<AuthContext>(&guard_, std::move(credentials));
    auth->Identify([] {});
    hashing_.Settle();
    return auth;
  }
  std::string TicketFor(const std::string& secret) { return tickets_.Issue(*LogIn("ada", secret)); }
  std::string UserOf(const std::string& ticket) { return LogIn("", ticket)->user(); }

  Duration time_ = std::chrono::seconds(1000);
  NullLogger audit_;
  DeferredBackgroundPool hashing_;
  Guard guard_{*this, *this, hashing_, audit_, std::chrono::seconds(1)};
  Policy policy_;
  LoginTickets tickets_{guard_};
};

TEST_F(LoginTicketsTest, ATicketExpiresAndCannotRenewItself) {
  EXPECT_EQ(TicketFor("wrong"), "");
  const std::string ticket = TicketFor("secret");
  EXPECT_EQ(tickets_.Issue(*LogIn("", ticket)), "");
  time_ += LoginTickets::kLifetime - std::chrono::seconds(1);
  EXPECT_EQ(UserOf(ticket), "ada");
  time_ += std::chrono::seconds(1);
  EXPECT_EQ(UserOf(ticket), "");
}

TEST_F(LoginTicketsTest, ATicketEndsWithThePasswordOrTokenThatItStandsFor) {
  const std::string of_password = TicketFor("secret");
  const std::string of_token = TicketFor("flt_token");
  policy_.accounts["ada"].password_hash = "another";
  guard_.Adopt(policy_);
  EXPECT_EQ(UserOf(of_password), "");
  EXPECT_EQ(UserOf(of_token), "ada");
  policy_.tokens.clear();
  guard_.Adopt(policy_);
  EXPECT_EQ(UserOf(of_token), "");
}

TEST_F(LoginTicketsTest, ATicketDoesNotOutliveItsToken) {
  const std::string ticket = TicketFor("flt_token");
  time_ += std::chrono::hours(1);
  EXPECT_EQ(UserOf(ticket), "");
}

TEST_F(LoginTicketsTest, AChangedTicketOrOneOfAnotherProcessIsRefused) {
  const std::string ticket = TicketFor("secret");
  for (size_t i = 0; i < ticket.size(); ++i) {
    std::string changed = ticket;
    changed[i] = changed[i] == '1' ? '2' : '1';
    EXPECT_EQ(UserOf(changed), "") << changed;
    EXPECT_EQ(UserOf(ticket.substr(0, i)), "");
  }
  EXPECT_EQ(UserOf(LoginTickets(guard_).Issue(*LogIn("ada", "secret"))), "");
}

}  // namespace
}  // namespace flotilla::server
