// Changes the cluster's policy: reads it, applies a change, and writes it back unless another
// change has come between.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_POLICY_EDITOR_H_
#define FLOTILLA_SERVER_CORE_ACCESS_POLICY_EDITOR_H_

#include <functional>
#include <memory>

#include "server/core/access/policy_changes.h"
#include "server/core/access/policy_watch.h"

namespace flotilla::server {

// Lives on the node's executor.
class PolicyEditor {
 public:
  // kUnavailable is worth a retry. kUnknown is too, and says that the change may have taken effect.
  using Done = std::function<void(absl::Status)>;

  PolicyEditor(Guard& guard, SystemRows& rows, const node::Node& node)
      : guard_(guard), rows_(rows), node_(node) {}

  // Requests and responses stay until `done` runs.
  void Change(const std::string& caller, const v1::ChangeAccessRequest& request,
              v1::ChangeAccessResponse& response, Done done);
  void Describe(const std::string& caller, v1::GetAccessResponse& response, Done done);

  struct Restored {
    bool taken = false;
    bool needs_enabling = false;  // access control was on in the backup, and is off here
  };
  // A cluster without users takes those of a backup, with access control off. Switching it on
  // then has the usual guards against a lock-out and against a node that stays open.
  void Restore(std::string_view policy, const std::function<void(absl::StatusOr<Restored>)>& done);

 private:
  struct Edit;
  void Load(StoredPolicy& stored, Done done);
  void Apply(const std::shared_ptr<Edit>& edit);
  void AwaitAllGuarded(const std::shared_ptr<Edit>& edit);
  void Store(const std::shared_ptr<Edit>& edit);

  Guard& guard_;
  SystemRows& rows_;
  const node::Node& node_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_POLICY_EDITOR_H_
