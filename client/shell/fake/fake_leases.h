// What a cluster does for the calls on leases and locks, for the fake client. The caller holds the
// lock of the FakeLoop, and answers go through that loop.
#ifndef FLOTILLA_CLIENT_SHELL_FAKE_FAKE_LEASES_H_
#define FLOTILLA_CLIENT_SHELL_FAKE_FAKE_LEASES_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/calls/operation.h"
#include "client/shell/fake/fake_loop.h"
#include "client/shell/fake/fake_store.h"

namespace flotilla::client::fake {

class FakeLeases {
 public:
  // Both outlive this object.
  FakeLeases(FakeStore& store, FakeLoop& loop) : store_(store), loop_(loop) {}

  // Takes the lease operations and Txn.
  void Execute(Call call);
  // Answers the waiters whose lock is free or whose lease has ended.
  void ServeWaiters();
  void FailWaiters(const Status& why);

  // When the next lease runs out; max: there is none.
  MonoTime next_end() const { return ends_.empty() ? MonoTime::max() : ends_.begin()->first; }
  void EndOverdue();

 private:
  struct Record {
    uint64_t number = 0;
    uint16_t slot = 0;
    std::chrono::milliseconds ttl{0};
    MonoTime end{};                // a millisecond after the TTL
    std::set<std::string> keys{};  // some may have been detached since
    // The number of the lease's first wait, so that a waiter that asks again keeps its place.
    uint64_t place = 0;
  };
  struct Waiter {
    Call call;
    TimerId timer = 0;
  };
  // A waiter's place, and the number of its request.
  using WaiterId = std::pair<uint64_t, uint64_t>;

  StatusOr<Result> Run(const GrantLease& grant);
  StatusOr<Result> Run(const RenewLease& renew);
  StatusOr<Result> Run(const LeasePut& put);
  StatusOr<Result> Run(const RevokeLease& revoke);
  StatusOr<Result> Run(const GetLease& get);
  StatusOr<Result> Run(const AcquireLock& lock);
  StatusOr<Result> Run(const Txn& txn);
  template <typename Other>
  StatusOr<Result> Run(const Other&) {
    return Status(StatusCode::kInternal, "the fake got an unexpected operation", "INTERNAL");
  }

  // Checks that the id is well-formed, that the keys are in its slot, and that the lease lives.
  StatusOr<Record*> Find(const std::string& id, const std::vector<const std::string*>& keys = {});
  void RestartTtl(Record& lease);
  std::vector<std::string> KeysOf(const Record& lease) const;
  StatusOr<uint64_t> Attach(Record& lease, const std::string& key, const std::string& value);
  uint64_t End(const Record& lease, WatchEvent::Type how);
  void Park(Call call);
  void AnswerWaiter(WaiterId id, StatusOr<Result> result);
  void Answer(Call call, StatusOr<Result> result);

  FakeStore& store_;
  FakeLoop& loop_;
  std::map<uint64_t, Record> leases_;  // by number
  std::set<std::pair<MonoTime, uint64_t>> ends_;
  std::map<WaiterId, Waiter> waiters_;
  uint64_t last_number_ = 0;  // of a lease or a wait
};

}  // namespace flotilla::client::fake

#endif  // FLOTILLA_CLIENT_SHELL_FAKE_FAKE_LEASES_H_
