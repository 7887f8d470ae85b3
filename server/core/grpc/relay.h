// Lets an operator reach every node through any node, as behind a load balancer. A call names its
// node in the metadata "flotilla-node-id", and another node passes it on over the peer port.
#ifndef FLOTILLA_SERVER_CORE_GRPC_RELAY_H_
#define FLOTILLA_SERVER_CORE_GRPC_RELAY_H_

#include <functional>
#include <memory>
#include <set>

#include "server/core/grpc/admission.h"
#include "server/core/rpc/call_acceptor.h"
#include "server/core/rpc/rpc_service.h"

namespace flotilla::server {

// Lives on the node's executor. As a service, it takes the calls that other nodes pass on.
class Relay : public RpcService {
 public:
  using Message = google::protobuf::Message;
  using Caller = std::shared_ptr<AuthContext>;

  struct Method {
    // These are prototypes. No two methods have the same type of request.
    const Message* request = nullptr;
    const Message* response = nullptr;
    Clearance needed = Clearance::kAdministrator;
    std::function<void(const Caller&, const Message&, Message&, const FinishCall&)> handle;
  };

  // Precondition: the peer port is still closed.
  virtual void Add(Method method) = 0;
  // Returns false if the call is for this node. Otherwise `finish` runs, at once or later.
  virtual bool Forward(const ServerCall& rpc, const AuthContext& caller, const Message& request,
                       Message& response, const FinishCall& finish) = 0;
  // Makes a call in the caller's name. A `target` of none is this node; any other has two seconds
  // to answer. `finish` runs at once or later, and must keep both messages alive.
  virtual void Call(NodeId target, const Caller& caller, const Message& request, Message& response,
                    const FinishCall& finish) = 0;
  // The nodes of the cluster, including this one and those that are down.
  virtual std::set<NodeId> Nodes() const = 0;
  // Fails the calls that wait for another node, and all later ones.
  virtual void Stop() = 0;
};

// Serves a unary method to admitted callers, whichever node they have called:
// `handle(caller, request, response, finish)`. Without a relay, every call is for this node.
template <typename Service, typename Request, typename Response, typename... Rest>
void ServeRelayed(CallAcceptor& calls,
                  void (Service::*method)(grpc::ServerContext*, Request*,
                                          grpc::ServerAsyncResponseWriter<Response>*, Rest...),
                  Guard* guard, Relay* relay, Clearance needed, auto handle) {
  if (relay != nullptr) {
    relay->Add({&Request::default_instance(), &Response::default_instance(), needed,
                [handle](const Relay::Caller& caller, const Relay::Message& request,
                         Relay::Message& response, const FinishCall& finish) {
                  handle(caller, static_cast<const Request&>(request),
                         static_cast<Response&>(response), finish);
                }});
  }
  calls.Serve(method, [guard, relay, needed, handle](const auto& call) {
    const FinishCall finish = [call](const grpc::Status& status) { call->Finish(status); };
    Admit(call, guard, needed, finish, [relay, handle, call, finish](const Relay::Caller& caller) {
      if (relay == nullptr ||
          !relay->Forward(*call, *caller, call->request, call->response, finish)) {
        handle(caller, call->request, call->response, finish);
      }
    });
  });
}

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_RELAY_H_
