// Lets transactions across shards that would wait for each other share one commit (decision 46).
//
// While one of them runs, those of the same user on the same keys wait here, and then run as a
// single transaction. If that has no effect for any reason, each runs by itself and gets its own
// error.
#ifndef FLOTILLA_NODE_TXN_SHARED_COMMITS_H_
#define FLOTILLA_NODE_TXN_SHARED_COMMITS_H_

#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "node/txn/coordinator.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class SharedCommits {
 public:
  SharedCommits(const TxnContext& context, Coordinator& coordinator)
      : context_(context), coordinator_(coordinator) {}

  // `command` is the valid BeginTxn in `write`.
  void Run(PendingWrite write, kv::Command command);
  void Tick();
  // Fails the transactions that wait here.
  void Fail(const Error& error);

 private:
  struct Call {
    PendingWrite write;
    kv::TxnBody body;
    kv::WriteIdentity identity;
    std::string user;
    MonoTime arrived;
  };

  struct Queue {
    std::list<Call> waiting;
    // Of the latest commit.
    size_t callers = 1;
    MonoTime began;
    // After it, the next one begins when so many wait, or with the timer. 0 while it runs.
    size_t expected = 0;
    TimerId timer = 0;
  };

  // Returns the same name for all calls that may share a commit, and none if this one may not.
  std::string QueueNameOf(const Call& call) const;
  // Makes the answer to `write` start the queue's next commit.
  void ContinueAfter(PendingWrite& write, std::string queue);
  void AwaitCallers(std::string name);
  void StartNext(std::string name);
  // An empty `queue` does not wait for this commit.
  void Start(std::vector<Call> calls, std::string queue);
  std::vector<Call> TakeGroup(std::list<Call>& waiting) const;
  void RunAlone(Call call);
  void RunTogether(std::vector<Call> calls, std::string queue);
  void OnSharedReply(std::vector<Call> calls, WriteReply reply, bool may_retry);

  const TxnContext& context_;
  Coordinator& coordinator_;
  // A queue exists while its commit runs, or is about to.
  std::map<std::string, Queue> queues_;
  uint64_t failures_ = 0;  // counts the calls of Fail, which ends all queues
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_SHARED_COMMITS_H_
