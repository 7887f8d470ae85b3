#include "bench/load/workload.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <utility>

#include "absl/numeric/int128.h"
#include "flotilla/kv_client.h"

namespace flotilla::bench {

namespace {

using enum Operation::Kind;
using enum KeyChoice;

constexpr double kZipfExponent = 0.99;
constexpr double kFirstRankWeight = 1e15;
// Multiplying by a large prime permutes the ranks, so popular keys lie apart.
constexpr uint64_t kScatter = 2'654'435'761;

// Keys have one size, and sort as their numbers do.
std::string Key(uint64_t number, size_t width) {
  const std::string digits = std::to_string(number);
  std::string key(std::max(width, digits.size()), '0');
  std::copy_backward(digits.begin(), digits.end(), key.end());
  return key;
}

// Permutes the numbers that have up to `width` digits. Keys that arrive in order would spare an LSM
// tree nearly all compaction.
uint64_t Scattered(uint64_t number, size_t width) {
  constexpr size_t kDigitsMax = 18;
  uint64_t span = 1;
  for (size_t digit = 0; digit < std::min(width, kDigitsMax); ++digit) span *= 10;
  // The golden ratio spreads best, and a last digit of 7 leaves no factor in common with the span.
  const uint64_t step =
      static_cast<uint64_t>(static_cast<double>(span) / std::numbers::phi) / 10 * 10 + 7;
  return absl::Uint128Low64(absl::uint128(number) * step % span);
}

// The keys of a batch share a hash tag.
std::string BatchKey(uint64_t batch, uint64_t place, size_t width) {
  constexpr size_t kFrame = 3;
  return '{' + Key(batch, width - std::min(width, kFrame)) + '}' + static_cast<char>('a' + place);
}

}  // namespace

size_t DefaultShardOf(std::string_view key) {
  constexpr size_t kSlots = 16384;
  return HashSlot(key) * kDefaultShards / kSlots;
}

const std::map<std::string, Mix>& Mixes() {
  static const std::map<std::string, Mix> kMixes = {
      {"put", {.usual = kPut}},
      {"get", {.usual = kGet}},
      {"replace", {.usual = kReplace}},
      {"batch", {.usual = kBatch}},
      {"txn2", {.usual = kBatch, .pairs = Pairs::kOfTwoShards}},
      {"scan", {.usual = kScan}},
      {"fill", {.usual = kPut, .keys = kInOrder}},
      {"insert", {.usual = kPut, .keys = kNew}},
      {"ycsb-a", {.usual = kGet, .other_percent = 50, .keys = kZipfian}},
      {"ycsb-b", {.usual = kGet, .other_percent = 5, .keys = kZipfian}},
      {"ycsb-c", {.usual = kGet, .keys = kZipfian}},
      {"ycsb-d", {.usual = kGet, .other_percent = 5, .keys = kLatest, .puts_insert = true}},
      {"ycsb-e", {.usual = kScan, .other_percent = 5, .keys = kZipfian, .puts_insert = true}},
      {"ycsb-f", {.usual = kGet, .other = kReadModifyWrite, .other_percent = 50, .keys = kZipfian}},
  };
  return kMixes;
}

Workload::Workload(const WorkloadOptions& options)
    : options_(options), values_(options.values, options.value_bytes) {
  if (options.mix.keys != kZipfian && options.mix.keys != kLatest) return;
  uint64_t sum = 0;
  for (uint64_t rank = 1; rank <= options.keys; ++rank) {
    sum += static_cast<uint64_t>(kFirstRankWeight / std::pow(rank, kZipfExponent));
    rank_weights_.push_back(sum);
  }
}

Operation Workload::Draw(Random& random) const {
  const Mix& mix = options_.mix;
  if (mix.keys == kInOrder && options_.fill_batch > 1) return DrawFillBatch(random);
  Operation operation{.kind = random.Chance(mix.other_percent, 100) ? mix.other : mix.usual};
  operation.ttl = options_.ttl;
  const bool inserts = operation.kind == kPut && mix.puts_insert;
  const uint64_t key = inserts ? options_.keys + counter_++ : DrawKey(random);
  operation.key = KeyOf(key);
  if (mix.pairs != Pairs::kNone) {
    operation.batch.emplace_back(operation.key, values_.Draw(random));
    std::string partner = DrawPartner(operation.key, random);
    operation.batch.emplace_back(std::move(partner), values_.Draw(random));
  } else if (operation.kind == kBatch) {
    const uint64_t batch = (options_.first_key + key) / kBatchKeys;
    for (uint64_t place = 0; place < kBatchKeys; ++place) {
      operation.batch.emplace_back(BatchKey(batch, place, options_.key_bytes),
                                   values_.Draw(random));
    }
  } else if (operation.kind == kScan) {
    operation.scan_end = KeyOf(key + random.Between(1, kScanRowsMax));
  } else if (operation.kind != kGet) {
    operation.value = values_.Draw(random);
  }
  return operation;
}

uint64_t Workload::Length() const {
  if (options_.mix.keys != kInOrder) return 0;
  return (options_.keys + options_.fill_batch - 1) / options_.fill_batch;
}

uint64_t Workload::DrawKey(Random& random) const {
  switch (options_.mix.keys) {
    case kZipfian:
      return DrawRank(random) * kScatter % options_.keys;
    case kLatest:
      return options_.keys + counter_ - 1 - DrawRank(random);
    case kInOrder:
      return counter_++ % options_.keys;
    case kNew:
      return counter_++;
    case kUniform:
      break;
  }
  return random.Below(options_.keys);
}

uint64_t Workload::DrawRank(Random& random) const {
  const uint64_t point = random.Below(rank_weights_.back());
  return std::upper_bound(rank_weights_.begin(), rank_weights_.end(), point) -
         rank_weights_.begin();
}

std::string Workload::DrawPartner(const std::string& key, Random& random) const {
  const bool of_any_shard = options_.mix.pairs == Pairs::kOfAnyShards;
  while (true) {
    std::string other = KeyOf(DrawKey(random));
    if (of_any_shard ? other != key : DefaultShardOf(other) != DefaultShardOf(key)) return other;
  }
}

Operation Workload::DrawFillBatch(Random& random) const {
  Operation operation{.kind = kBatch};
  const uint64_t first = counter_++ % Length() * options_.fill_batch;
  for (uint64_t key = first; key < std::min(first + options_.fill_batch, options_.keys); ++key) {
    operation.batch.emplace_back(KeyOf(key), values_.Draw(random));
  }
  return operation;
}

std::string Workload::KeyOf(uint64_t number) const {
  number += options_.first_key;
  const size_t width = options_.key_bytes;
  return Key(options_.mix.keys == kNew ? Scattered(number, width) : number, width);
}

}  // namespace flotilla::bench
