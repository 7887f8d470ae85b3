// The client in a process that forks. Run by test_client.py, which sets FLOTILLA_ENDPOINTS.
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "flotilla/access.h"
#include "flotilla/admin.h"
#include "flotilla/client.h"
#include "flotilla/upgrade.h"
#include <grpc/grpc.h>
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

std::string ForkEndpoints() {
  const char* const endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  return endpoints == nullptr ? "" : endpoints;
}

std::unique_ptr<Client> NewClient() { return *Client::Connect(ForkEndpoints()); }

// Returns the wait status of a child that runs `work` and exits: 0 if its expectations held.
int InChild(const std::function<void()>& work) {
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    alarm(20);
    work();
    std::exit(testing::Test::HasFailure() ? 1 : 0);
  }
  int status = -1;
  waitpid(child, &status, 0);
  return status;
}

bool HasAborted(int status) { return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT; }

testing::AssertionResult IsForked(const Status& status, Outcome outcome = Outcome::kNotApplied) {
  if (status.reason() == reason::kForked && status.outcome() == outcome) {
    return testing::AssertionSuccess();
  }
  return testing::AssertionFailure() << status.ToString();
}

void ExpectCallsToFail(Client& client) {
  const auto write = [](Tx& tx) {
    tx.Put("fork/child", "1");
    return Status();
  };
  EXPECT_TRUE(IsForked(client.Put("fork/child", "1").status()));
  EXPECT_TRUE(IsForked(client.Expire("fork/k", std::chrono::seconds(1)).status()));
  EXPECT_TRUE(IsForked(client.Scan(KeyRange::All()).begin()->status()));
  EXPECT_TRUE(IsForked(client.Transact(write)));
  EXPECT_TRUE(IsForked(client.TransactAsync(write).get()));
  EXPECT_TRUE(IsForked(client.Watch("fork/k").Next().status()));
  EXPECT_TRUE(IsForked(client.OpenMirror(KeyRange::All()).status()));
  EXPECT_TRUE(IsForked(client.GrantLease("fork/k").status()));
  EXPECT_TRUE(IsForked(client.Lock("fork/other").status()));
  EXPECT_TRUE(IsForked(client.DescribeCluster().nodes.at(0).status));
}

TEST(ClientAfterFork, InheritedAndNewClientsFailAndTheParentLosesNoWrite) {
  std::unique_ptr<Client> client = NewClient();
  ASSERT_TRUE(client->Put("fork/k", "before").ok());
  const auto work = [&] {
    ExpectCallsToFail(*client);
    ExpectCallsToFail(*NewClient());
    client.reset();
    EXPECT_EQ(InChild([] { ExpectCallsToFail(*NewClient()); }), 0);
  };
  EXPECT_EQ(InChild(work), 0);
  ASSERT_TRUE(client->Put("fork/k", "after").ok());
  EXPECT_EQ(NewClient()->Get("fork/k")->value, "after");
}

TEST(ClientAfterFork, AdministrativeCallsFail) {
  const std::unique_ptr<Admin> admin = *Admin::Connect(ForkEndpoints());
  ASSERT_TRUE(admin->GetSettings().ok());
  const auto work = [&] {
    EXPECT_TRUE(IsForked(admin->GetSettings().status()));
    EXPECT_TRUE(IsForked(admin->TransferLeadership(1, 1)));
    EXPECT_TRUE(IsForked(admin->SplitShard(1).status()));
    EXPECT_TRUE(IsForked(admin->ScrubShard(1).status()));
    EXPECT_TRUE(IsForked(admin->AddReplica(1, 1)));
    EXPECT_TRUE(IsForked(admin->RemoveReplica(1, 1)));
    EXPECT_TRUE(IsForked(admin->AwaitEmptyNode(1)));
    EXPECT_TRUE(IsForked(CheckUpgrade(ForkEndpoints()).status()));
  };
  EXPECT_EQ(InChild(work), 0);
  EXPECT_TRUE(admin->GetSettings().ok());
}

TEST(ClientAfterFork, HandlesFailAndLeaveTheParentItsLockAndWatch) {
  std::unique_ptr<Client> client = NewClient();
  std::optional<HeldLock> lock = *client->Lock("fork/lock");
  std::optional<Mirror> mirror = *client->OpenMirror(KeyRange::Prefix("fork/"));
  std::optional<Watcher> watcher = client->Watch("fork/watched");
  ASSERT_TRUE(watcher->Next()->synced);
  const LeaseCalls leases = client->leases();
  const auto work = [&] {
    EXPECT_TRUE(IsForked(lock->status()));
    EXPECT_TRUE(IsForked(lock->WaitUntilLost()));
    EXPECT_EQ(lock->lease().TimeLeft().count(), 0);
    Status lost;
    lock->OnLost([&](const Status& why) { lost = why; });
    EXPECT_TRUE(IsForked(lost));
    EXPECT_TRUE(IsForked(lock->lease().Put("fork/lock", "v").status()));
    EXPECT_TRUE(IsForked(leases.Revoke(lock->lease().id()).status()));
    EXPECT_TRUE(IsForked(lock->Unlock()));
    EXPECT_TRUE(IsForked(mirror->Get("fork/lock").status()));
    EXPECT_TRUE(IsForked(mirror->Sync(std::chrono::minutes(1))));
    EXPECT_TRUE(IsForked(watcher->Next().status()));
    lock.reset();
    mirror.reset();
    watcher.reset();
    client.reset();
  };
  EXPECT_EQ(InChild(work), 0);
  EXPECT_TRUE(client->Txn(Transaction().If(lock->Fence()))->conditions_held);
  ASSERT_TRUE(client->Put("fork/watched", "v").ok());
  while (watcher->Next()->events.empty()) {
  }
}

TEST(ClientAfterFork, PendingFuturesFailInTheChildAndCompleteInTheParent) {
  const std::unique_ptr<Client> client = NewClient();
  HeldLock held = *client->Lock("fork/awaited");
  const auto status_of = [](const StatusOr<HeldLock>& lock) { return lock.status(); };
  Future<StatusOr<HeldLock>> plain = client->LockAsync("fork/awaited");
  Future<Status> chained = client->LockAsync("fork/awaited").then(status_of);
  Future<bool> no_status =
      client->LockAsync("fork/awaited").then(status_of).then([](const Status& status) {
        return status.ok();
      });
  const auto work = [&] {
    EXPECT_TRUE(plain.ready() && chained.wait_for(std::chrono::minutes(1)));
    EXPECT_TRUE(IsForked(plain.then(status_of).get(), Outcome::kUnknown));
    EXPECT_TRUE(IsForked(chained.get(), Outcome::kUnknown));
  };
  EXPECT_EQ(InChild(work), 0);
  EXPECT_TRUE(HasAborted(InChild([&] { no_status.get(); })));
  ASSERT_TRUE(held.Unlock().ok());
  EXPECT_TRUE(plain.get().ok());
  EXPECT_TRUE(chained.get().ok() && no_status.get());
}

TEST(ClientAfterFork, TheChildMeetsNoLockOfTheParentsBusyThreads) {
  std::unique_ptr<Client> client = NewClient();
  ASSERT_TRUE(client->Put("fork/n", "0").ok());
  std::optional<Watcher> watcher = client->Watch("fork/n");
  std::atomic<bool> is_done = false;
  std::atomic<int> added = 0;
  const auto add = [](Tx& tx) {
    const StatusOr<Entry> n = tx.Get("fork/n");
    if (n.ok()) tx.Put("fork/n", std::to_string(std::stoi(n->value) + 1));
    return n.status();
  };
  const std::vector<std::function<void()>> steps = {
      [&] { added += client->Increment("fork/n").ok() ? 1 : 0; },
      [&] { added += client->Transact(add).ok() ? 1 : 0; },
      [&] { added += client->TransactAsync(add).get().ok() ? 1 : 0; },
      [&] { (void)watcher->Next(std::chrono::milliseconds(50)); },
      [] { EXPECT_TRUE(NewClient()->Get("fork/n").ok()); }};
  std::vector<std::thread> threads;
  threads.reserve(steps.size());
  for (const std::function<void()>& step : steps) {
    threads.emplace_back([&] {
      while (!is_done) step();
    });
  }
  const auto work = [&] {
    ExpectCallsToFail(*client);
    watcher.reset();
    client.reset();
  };
  for (int i = 0; i < 100 && !HasFailure(); ++i) EXPECT_EQ(InChild(work), 0);
  is_done = true;
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(client->Get("fork/n")->value, std::to_string(added));
}

TEST(ClientAfterFork, TheChildConnectsIfTheLastClientHasJustClosed) {
  const auto use_a_client = [] {
    const std::unique_ptr<Client> client = NewClient();
    EXPECT_TRUE(client->Watch("fork/k").Next().ok());
    const Status put = client->Put("fork/k", "v").status();
    EXPECT_TRUE(put.ok()) << put.ToString();
  };
  for (int i = 0; i < 10 && !HasFailure(); ++i) {
    use_a_client();
    const auto work = [&] {
      use_a_client();
      EXPECT_EQ(InChild(use_a_client), 0);
    };
    EXPECT_EQ(InChild(work), 0);
  }
}

// If they did, the parent's next client would take the child's events.
TEST(ClientAfterFork, TheChildsSocketsJoinNoEpollSetOfTheParent) {
  const auto polled_by_parent = [] {
    int count = 0;
    const std::string directory = "/proc/" + std::to_string(getppid()) + "/fdinfo";
    for (const auto& file : std::filesystem::directory_iterator(directory)) {
      std::ifstream lines(file.path());
      for (std::string line; std::getline(lines, line);) count += line.starts_with("tfd:") ? 1 : 0;
    }
    return count;
  };
  ASSERT_TRUE(NewClient()->Put("fork/k", "v").ok());
  const auto work = [&] {
    const int before = polled_by_parent();
    const std::unique_ptr<Client> client = NewClient();
    EXPECT_TRUE(client->Put("fork/k", "v").ok());
    EXPECT_EQ(polled_by_parent(), before);
  };
  EXPECT_EQ(InChild(work), 0);
}

TEST(ClientAfterFork, TheChildFailsIfNoDescriptorIsLeftToLookForTheEpollSet) {
  // A new process image has not found the set yet, and its limit concerns no other test.
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto fork_with_one_descriptor_left = [] {
    ASSERT_TRUE(NewClient()->Put("fork/k", "v").ok());
    while (grpc_is_initialized() != 0) std::this_thread::yield();
    rlimit usual{};
    ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &usual), 0);
    const int lowest_free = dup(STDERR_FILENO);
    close(lowest_free);
    const rlimit tight{static_cast<rlim_t>(lowest_free) + 1, usual.rlim_max};
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &tight), 0);
    const int status = InChild([&] {
      ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &usual), 0);
      EXPECT_TRUE(IsForked(NewClient()->Put("fork/k", "v").status()));
    });
    _exit(status == 0 ? 0 : 1);
  };
  EXPECT_EXIT(fork_with_one_descriptor_left(), testing::ExitedWithCode(0), "");
}

TEST(ClientAfterFork, TheChildConnectsIfTheLastClientHasMetANodeThatIsDown) {
  const int refuser = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof(address);
  ASSERT_EQ(bind(refuser, reinterpret_cast<sockaddr*>(&address), size), 0);
  ASSERT_EQ(getsockname(refuser, reinterpret_cast<sockaddr*>(&address), &size), 0);
  const std::string endpoint = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  EXPECT_FALSE((*Admin::Connect(endpoint))->DescribeCluster().nodes.at(0).status.ok());
  close(refuser);
  EXPECT_EQ(InChild([] { EXPECT_TRUE(NewClient()->Put("fork/k", "v").ok()); }), 0);
}

TEST(ClientAfterFork, AChildThatReturnsToTheLibrarysThreadAborts) {
  const std::unique_ptr<Client> client = NewClient();
  std::promise<pid_t> forked;
  bool has_forked = false;
  const Subscription subscription = client->Watch("fork/k", {}, [&](const StatusOr<WatchBatch>&) {
    if (std::exchange(has_forked, true)) return;
    const pid_t child = fork();
    child == 0 ? (void)alarm(20) : forked.set_value(child);
  });
  int status = 0;
  waitpid(forked.get_future().get(), &status, 0);
  EXPECT_TRUE(HasAborted(status));
  EXPECT_TRUE(client->Put("fork/k", "v").ok());
}

TEST(ClientAfterFork, ExecWorks) {
  const std::unique_ptr<Client> client = NewClient();
  ASSERT_TRUE(client->Put("fork/k", "v").ok());
  EXPECT_EQ(InChild([] { execlp("true", "true", nullptr), _exit(1); }), 0);
  EXPECT_TRUE(client->Put("fork/k", "v").ok());
}

}  // namespace
}  // namespace flotilla::client
