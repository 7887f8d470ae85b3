#include "kv/sessions/fingerprint.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/crc32c.h"
#include "base/field_codec.h"

namespace flotilla::kv {

namespace {

// A node turns a Batch or a Txn into a BeginTxn if it exceeds the limits that the node knows, so
// all three have this one form. The flags and the time of a Redis call are the node's own.
struct TxnContents {
  const std::vector<Condition>& conditions;
  const std::vector<RangeCount>& ranges;
  const std::vector<SimpleOperation>& then;
  const std::vector<SimpleOperation>& otherwise;
  const redis::Call& call;

  void AppendTo(std::string& out) const {
    FieldWriter{out}(BeginTxn::kTags[0].number, conditions, ranges, then, otherwise, call.watched,
                     call.commands);
  }
};

void AppendContents(std::string& out, const TxnBody& body) {
  TxnContents{body.conditions, body.ranges, body.operations, {}, body.call}.AppendTo(out);
}

void AppendContents(std::string& out, const Operation& operation) {
  if (const auto* const begin = std::get_if<BeginTxn>(&operation)) {
    AppendContents(out, begin->body);
  } else if (const auto* const batch = std::get_if<Batch>(&operation)) {
    TxnContents{{}, {}, batch->operations, {}, {}}.AppendTo(out);
  } else if (const auto* const txn = std::get_if<Txn>(&operation)) {
    TxnContents{txn->conditions, {}, txn->then, txn->otherwise, {}}.AppendTo(out);
  } else if (const auto* const call = std::get_if<redis::Call>(&operation)) {
    TxnContents{{}, {}, {}, {}, *call}.AppendTo(out);
  } else if (const auto* const range = std::get_if<DeleteRange>(&operation)) {
    // The size of the page follows the node's limits, and the other fields follow the shard map.
    FieldWriter{out}(DeleteRange::kPlain.number, range->from, range->to);
  } else {
    FieldWriter{out}(operation);
  }
}

uint32_t AvoidZero(uint32_t crc) { return std::max<uint32_t>(crc, 1); }

uint32_t FingerprintOfContents(uint32_t keyspace, const auto& what) {
  std::string bytes;
  FieldWriter{bytes}(keyspace);
  AppendContents(bytes, what);
  return AvoidZero(Crc32c(bytes));
}

}  // namespace

uint32_t FingerprintOf(const Command& command) {
  const auto* const put = std::get_if<Put>(&command.operation);
  if (put == nullptr) return FingerprintOfContents(command.keyspace, command.operation);
  // Most writes are puts, so they are spared the allocation and the copy.
  std::string head;
  FieldWriter{head}(command.keyspace, Put::kPlain.number, put->ttl_ms, uint64_t{put->key.size()});
  return AvoidZero(ExtendCrc32c(ExtendCrc32c(Crc32c(head), put->key), put->value));
}

uint32_t FingerprintOf(uint32_t keyspace, const TxnBody& body) {
  return FingerprintOfContents(keyspace, body);
}

}  // namespace flotilla::kv
