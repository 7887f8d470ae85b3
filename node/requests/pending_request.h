// A request that this node has accepted and not answered, with who waits for the answer. It is the
// same value wherever it waits: at a replica, for another node's answer, or for the next try.
#ifndef FLOTILLA_NODE_REQUESTS_PENDING_REQUEST_H_
#define FLOTILLA_NODE_REQUESTS_PENDING_REQUEST_H_

#include <cstdint>

#include "base/ids.h"
#include "node/api/request.h"
#include "node/requests/request_budget.h"

namespace flotilla::node {

class RequestKeeper;

// How a request gets on whose caller leaves it to the node to find who serves it.
struct Pursuit {
  // Takes back what was refused, where another try may do better. Null: the caller hears of every
  // refusal, and finds his way himself.
  RequestKeeper* keeper = nullptr;
  uint32_t tries = 0;  // that were refused
  // What the last refusal said: whom to ask, and whether it was a shard that does not have the
  // data.
  NodeId hint;
  bool misplaced = false;
};

struct PendingWrite {
  WriteRequest request;
  WriteDone done;
  RequestBudget::Share share = {};
  Pursuit pursuit = {};

  bool answered() const { return done == nullptr; }
  // Once. Its share is free before the caller hears of it and asks for more.
  void Answer(WriteReply reply);
};

struct PendingRead {
  ReadRequest request;
  ReadDone done;
  RequestBudget::Share share = {};
  Pursuit pursuit = {};

  bool answered() const { return done == nullptr; }
  // As above.
  void Answer(ReadReply reply);
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_PENDING_REQUEST_H_
