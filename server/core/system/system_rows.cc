#include "server/core/system/system_rows.h"

#include <utility>

#include "node/api/request.h"

namespace flotilla::server {

node::RequestContext SystemRows::NewContext() const {
  return node::NodeRequestUntil(clock_.Now() + std::chrono::seconds(3));
}

void SystemRows::Get(const std::string& name, Got done) {
  node_.Read(
      {.context = NewContext(), .read = {kv::kSystemKeyspace, kv::Get{KeyOf(name)}}},
      [done = std::move(done)](node::ReadReply reply) mutable {
        if (!reply.error.ok()) return done(absl::Status(reply.error.code, reply.error.message));
        done(reply.result.rows.empty() ? std::string() : std::move(reply.result.rows[0]->value));
      });
}

void SystemRows::List(const std::string& from, const std::string& to, node::ReadDone done) {
  const sharding::Slot slot = sharding::SlotOf(KeyOf(from));
  const kv::ScanPage page{
      .from = KeyOf(from), .to = KeyOf(to), .slots = sharding::SlotRange{slot, slot}};
  node::ReadDone on_page = [this, to, done = std::move(done)](node::ReadReply first) mutable {
    if (!first.error.ok() || !first.result.resume_key.has_value()) return done(std::move(first));
    List(first.result.resume_key->substr(KeyOf("").size()), to,
         [rows = std::move(first.result.rows),
          on_all = std::move(done)](node::ReadReply rest) mutable {
           rest.result.rows.insert(rest.result.rows.begin(), rows.begin(), rows.end());
           on_all(std::move(rest));
         });
  };
  node_.Read({.context = NewContext(), .read = {kv::kSystemKeyspace, page}}, std::move(on_page));
}

void SystemRows::Write(kv::Operation operation, node::WriteDone done) {
  const kv::Command command{.keyspace = kv::kSystemKeyspace, .operation = std::move(operation)};
  node_.Write({.context = NewContext(), .command = MakeBytes(kv::EncodeCommand(command))},
              std::move(done));
}

}  // namespace flotilla::server
