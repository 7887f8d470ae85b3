// Limits the concurrent transfers on a node; the rest wait in FIFO order. A node has one instance
// for sending snapshots and one for receiving them. On the node's executor only.
#ifndef FLOTILLA_NODE_TRANSFER_TRANSFER_SLOTS_H_
#define FLOTILLA_NODE_TRANSFER_TRANSFER_SLOTS_H_

#include <cstddef>
#include <deque>
#include <memory>

#include "base/executor.h"

namespace flotilla::node {

class TransferSlots {
  struct State;
  struct Claim;

 public:
  // A slot, or a place in the queue for one. Given back when it is destroyed; may outlive the
  // slots.
  class Ticket {
   public:
    Ticket() = default;
    Ticket(Ticket&&) = default;
    Ticket& operator=(Ticket&& other) noexcept;
    ~Ticket() { Release(); }

    bool empty() const { return claim_ == nullptr; }
    bool granted() const;
    // Passes a held slot to the first waiter. The ticket is empty afterwards.
    void Release();

   private:
    friend class TransferSlots;
    Ticket(std::shared_ptr<State> state, std::shared_ptr<Claim> claim);

    std::shared_ptr<State> state_;
    // The queue has it too, until it is granted.
    std::shared_ptr<Claim> claim_;
  };

  // A limit of 0 means unlimited. The executor outlives all tickets.
  TransferSlots(size_t limit, Executor& executor);

  // The ticket is granted at once if a slot is free. Otherwise `granted` runs when one becomes
  // free, unless the ticket is given back first.
  Ticket Join(Task granted);
  bool has_waiting() const;

 private:
  // Shared with the tickets, so that it does not matter who is destroyed first.
  std::shared_ptr<State> state_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TRANSFER_TRANSFER_SLOTS_H_
