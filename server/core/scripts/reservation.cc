#include "server/core/scripts/reservation.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "base/bytes.h"
#include "base/limit.h"
#include "kv/command.h"
#include "node/api/request.h"

namespace flotilla::server::scripts {

namespace {

FLOTILLA_LIMIT(std::chrono::milliseconds, kReservationWait, 1500ms, 300ms);
FLOTILLA_LIMIT(Duration, kReservationStepLimit, 2s, 1600ms);

}  // namespace

Reservation::Reservation(node::Node& node, const Clock& clock, Random& random, uint32_t database,
                         kv::TxnBody keys)
    : node_(node),
      clock_(clock),
      database_(database),
      remaining_(std::move(keys)),
      id_{remaining_.Home(), random.Next() | kv::TxnId::kFirstReservation} {}

void Reservation::Acquire(Task done) {
  if (remaining_.reserved_keys.empty()) return done();
  asked_.push_back(remaining_.Home());
  auto on_reply = [this, done = std::move(done)](const node::WriteReply& reply) mutable {
    if (!reply.error.ok() || reply.result.code != kv::ResultCode::kPrepared) return done();
    std::erase_if(remaining_.reserved_keys, [&reply](const std::string& key) {
      return reply.result.slot_range->Contains(sharding::SlotOf(key));
    });
    Acquire(std::move(done));
  };
  Send(kv::PrepareTxn{.id = id_,
                      .slots = {asked_.back(), sharding::SlotRange().last},
                      .body = remaining_,
                      .wait_ms = static_cast<uint32_t>(kReservationWait.count())},
       lifetime_.Guard(std::move(on_reply)));
}

void Reservation::Release() {
  for (const sharding::Slot slot : std::exchange(asked_, {})) {
    Send(kv::FinishTxn{.id = id_, .slot = slot}, [](const node::WriteReply&) {});
  }
}

void Reservation::Send(kv::Operation step, node::WriteDone done) {
  node_.Write({.context = node::NodeRequestUntil(clock_.Now() + kReservationStepLimit),
               .command = MakeBytes(
                   kv::EncodeCommand({.keyspace = database_, .operation = std::move(step)}))},
              std::move(done));
}

}  // namespace flotilla::server::scripts
