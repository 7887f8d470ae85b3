// Goes on asking for callers who name no shard. They rely on the node that they asked, so they do
// not hear of leaders that change, of shards that split or move, and of nodes that stop, as long as
// another try may do better: the request waits here, and is sent again by the newest route.
//
// Only what certainly did nothing is tried again, so nothing happens twice. The next try comes when
// something is new (a leader, a route, a connection, a replica), and otherwise after a pause that
// grows from one to the next. At the deadline the caller is told why nobody could serve him.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_KEEPER_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_KEEPER_H_

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <variant>

#include "base/clock.h"
#include "base/executor.h"
#include "node/requests/pending_request.h"

namespace flotilla::node {

// What a caller who names no shard is told of a refusal: nothing of leaders and shards.
std::string WhyUnserved(const Error& refusal);

// Lives on the node's executor. What waits here keeps its share of the node's request budget.
class RequestKeeper {
 public:
  // Begins the next try. It may come back at once.
  struct Port {
    std::function<void(PendingWrite)> write;
    std::function<void(PendingRead)> read;
  };
  RequestKeeper(const Clock& clock, Executor& executor, Port port);
  ~RequestKeeper();
  RequestKeeper(const RequestKeeper&) = delete;
  RequestKeeper& operator=(const RequestKeeper&) = delete;

  // Takes a request that was refused, if another try may do better. If not, `refusal` is what the
  // caller is to hear, in his terms.
  bool Take(PendingWrite& write, Error& refusal);
  bool Take(PendingRead& read, Error& refusal);

  // Something is new that may let the next try succeed.
  void Wake();
  // Answers all, and keeps nothing from now on.
  void Close(const Error& error);
  size_t size() const { return waiting_.size(); }

 private:
  struct Kept {
    std::variant<PendingWrite, PendingRead> request;
    Error refusal;
  };

  template <typename Request>
  bool TakeAny(Request& request, Error& refusal);
  Duration PauseAfter(uint32_t tries) const;
  Duration PauseForAll() const;
  void Arm();
  void OnTimer();
  void TryAgain(Kept kept);

  const Clock& clock_;
  Executor& executor_;
  const Port port_;
  // By the moment of the next try, or the deadline if that comes first.
  std::multimap<MonoTime, Kept> waiting_;
  TimerId timer_ = 0;
  MonoTime armed_for_ = MonoTime::max();
  // All are to be tried at this moment: news come in bursts.
  MonoTime woken_at_ = MonoTime::max();
  MonoTime last_woken_;
  bool closed_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_KEEPER_H_
