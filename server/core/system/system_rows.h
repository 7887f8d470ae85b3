// The rows that all nodes share (docs/formats.md). They have one hash tag, so they lie in one
// ordinary shard, which replicates, moves and splits them like any data.
#ifndef FLOTILLA_SERVER_CORE_SYSTEM_SYSTEM_ROWS_H_
#define FLOTILLA_SERVER_CORE_SYSTEM_SYSTEM_ROWS_H_

#include <optional>
#include <string>
#include <vector>

#include "node/node.h"

namespace flotilla::server {

// Lives on the node's executor. A callback runs within three seconds, and may run at once.
class SystemRows {
 public:
  // An absent row reads as empty.
  using Got = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;

  SystemRows(node::Node& node, const Clock& clock) : node_(node), clock_(clock) {}

  static std::string KeyOf(const std::string& name) { return "{system}" + name; }

  // Reads are linearizable.
  void Get(const std::string& name, Got done);
  void List(const std::string& from, const std::string& to, node::ReadDone done);
  // The operation names its rows by KeyOf.
  void Write(kv::Operation operation, node::WriteDone done);

 private:
  node::RequestContext NewContext() const;

  node::Node& node_;
  const Clock& clock_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_SYSTEM_SYSTEM_ROWS_H_
