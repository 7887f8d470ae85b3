#include "node/requests/divided_get.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "node/api/errors.h"
#include "sharding/slot.h"

namespace flotilla::node {

namespace {

// What the parts have brought so far.
struct Gathered {
  PendingRead batch;
  ReadReply reply;
  size_t missing = 0;  // parts
  uint64_t bytes = 0;
  uint64_t max_bytes = 0;
};

Error TooLarge(uint64_t limit) {
  return InvalidRequest(absl::InvalidArgumentError(
      "the rows of a batch of gets are too large: more than the limit of " + std::to_string(limit) +
      " bytes; ask for fewer keys at a time"));
}

void TakePart(Gathered& all, const KeyPlaces& places, ReadReply part) {
  if (all.batch.answered()) return;
  // The last part decides how long the batch takes.
  all.batch.milestones = part.milestones;
  if (!part.error.ok()) return all.batch.Answer(std::move(part));
  for (size_t i = 0; i < places.size(); ++i) {
    std::optional<kv::Row>& row = part.result.rows.at(i);
    if (row.has_value()) all.bytes += row->key.size() + row->value.size();
    all.reply.result.rows.at(places[i]) = std::move(row);
  }
  all.reply.lag = std::max(all.reply.lag, part.lag);
  if (all.bytes > all.max_bytes) {
    all.reply = {};
    return all.batch.Answer({.error = TooLarge(all.max_bytes), .result = {}, .lag = {}});
  }
  if (--all.missing == 0) all.batch.Answer(std::move(all.reply));
}

}  // namespace

std::vector<PendingRead> DivideGet(PendingRead batch, const std::vector<KeyPlaces>& parts,
                                   uint64_t max_bytes) {
  auto all = std::make_shared<Gathered>();
  all->batch = std::move(batch);
  all->missing = parts.size();
  all->max_bytes = max_bytes;
  // Each part is retried separately, so an error of the whole batch is final.
  const RetryState retry{.queue = std::exchange(all->batch.retry.queue, nullptr)};
  const ReadRequest& request = all->batch.request;
  const std::vector<std::string>& keys = std::get<kv::BatchGet>(request.read.operation).keys;
  all->reply.result.rows.resize(keys.size());
  std::vector<PendingRead> reads;
  reads.reserve(parts.size());
  for (const KeyPlaces& places : parts) {
    kv::BatchGet get;
    get.keys.reserve(places.size());
    for (const size_t place : places) get.keys.push_back(keys.at(place));
    ReadRequest part{.context = request.context,
                     .target = request.target,
                     .level = request.level,
                     .read = {.keyspace = request.read.keyspace, .operation = std::move(get)}};
    reads.push_back({std::move(part),
                     [all, places](ReadReply reply) { TakePart(*all, places, std::move(reply)); },
                     {},
                     retry});
  }
  return reads;
}

std::vector<KeyPlaces> HalvesBySlot(const std::vector<std::string>& keys) {
  std::vector<std::pair<sharding::Slot, size_t>> slots;
  slots.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) slots.emplace_back(sharding::SlotOf(keys[i]), i);
  std::sort(slots.begin(), slots.end());
  // A slot's keys stay together. The upper half begins at the median slot, or after it if that is
  // also the first slot.
  const sharding::Slot middle = slots[slots.size() / 2].first;
  const bool begins_there = middle != slots.front().first;
  std::vector<KeyPlaces> halves(2);
  for (const auto& [slot, place] : slots) {
    const bool upper = begins_there ? slot >= middle : slot > middle;
    halves[upper ? 1 : 0].push_back(place);
  }
  if (halves[1].empty()) halves.pop_back();
  return halves;
}

}  // namespace flotilla::node
