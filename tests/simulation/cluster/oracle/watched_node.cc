#include "tests/simulation/cluster/oracle/watched_node.h"

namespace flotilla::simulation {

template <typename Done>
Done WatchedNode::Owe(MonoTime deadline, Done done) {
  return [owed = owed_, one = owed_->insert(deadline), &record = record_, answered = false,
          done = std::move(done)](auto reply) mutable {
    if (std::exchange(answered, true)) return record.Fail("a node answers a request twice");
    owed->erase(one);
    done(std::move(reply));
  };
}

void WatchedNode::Write(node::WriteRequest request, node::WriteDone done) {
  const MonoTime deadline = request.context.deadline;
  node_->Write(std::move(request), Owe(deadline, std::move(done)));
}

void WatchedNode::Read(node::ReadRequest request, node::ReadDone done) {
  const MonoTime deadline = request.context.deadline;
  node_->Read(std::move(request), Owe(deadline, std::move(done)));
}

void WatchedNode::Stop(Duration limit, Task done) {
  node_->Stop(limit, [this, done = std::move(done)]() mutable {
    if (!owed_->empty()) {
      record_.Fail("a node has stopped and owes " + std::to_string(owed_->size()) + " answers");
    }
    done();
  });
}

}  // namespace flotilla::simulation
