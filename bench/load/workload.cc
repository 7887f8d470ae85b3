#include "bench/load/workload.h"

#include <algorithm>
#include <cmath>

namespace flotilla::bench {

namespace {

using enum Operation::Kind;
using enum KeyChoice;

constexpr size_t kNoiseBytes = 1 << 20;
constexpr uint64_t kNoiseSeed = 1;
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

// The keys of a batch share a hash tag.
std::string BatchKey(uint64_t batch, uint64_t place, size_t width) {
  constexpr size_t kFrame = 3;
  return '{' + Key(batch, width - std::min(width, kFrame)) + '}' + static_cast<char>('a' + place);
}

}  // namespace

const std::map<std::string, Mix>& Mixes() {
  static const std::map<std::string, Mix> kMixes = {
      {"put", {.usual = kPut}},
      {"get", {.usual = kGet}},
      {"batch", {.usual = kBatch}},
      {"scan", {.usual = kScan}},
      {"fill", {.usual = kPut, .keys = kInOrder}},
      {"ycsb-a", {.usual = kGet, .other_percent = 50, .keys = kZipfian}},
      {"ycsb-b", {.usual = kGet, .other_percent = 5, .keys = kZipfian}},
      {"ycsb-c", {.usual = kGet, .keys = kZipfian}},
      {"ycsb-d", {.usual = kGet, .other_percent = 5, .keys = kLatest, .puts_insert = true}},
      {"ycsb-e", {.usual = kScan, .other_percent = 5, .keys = kZipfian, .puts_insert = true}},
      {"ycsb-f", {.usual = kGet, .other = kReadModifyWrite, .other_percent = 50, .keys = kZipfian}},
  };
  return kMixes;
}

Workload::Workload(const WorkloadOptions& options) : options_(options) {
  Random random(kNoiseSeed);
  noise_.resize(kNoiseBytes + options.value_bytes);
  for (char& byte : noise_) byte = static_cast<char>(random.Next());
  if (options.mix.keys != kZipfian && options.mix.keys != kLatest) return;
  uint64_t sum = 0;
  for (uint64_t rank = 1; rank <= options.keys; ++rank) {
    sum += static_cast<uint64_t>(kFirstRankWeight / std::pow(rank, kZipfExponent));
    rank_weights_.push_back(sum);
  }
}

Operation Workload::Draw(Random& random) const {
  const Mix& mix = options_.mix;
  Operation operation{.kind = random.Chance(mix.other_percent, 100) ? mix.other : mix.usual};
  const bool inserts = operation.kind == kPut && mix.puts_insert;
  const uint64_t key = inserts ? options_.keys + counter_++ : DrawKey(random);
  operation.key = Key(key, options_.key_bytes);
  if (operation.kind == kBatch) {
    for (uint64_t place = 0; place < kBatchKeys; ++place) {
      operation.batch.emplace_back(BatchKey(key / kBatchKeys, place, options_.key_bytes),
                                   Value(random));
    }
  } else if (operation.kind == kScan) {
    operation.scan_end = Key(key + random.Between(1, kScanRowsMax), options_.key_bytes);
  } else if (operation.kind != kGet) {
    operation.value = Value(random);
  }
  return operation;
}

uint64_t Workload::DrawKey(Random& random) const {
  switch (options_.mix.keys) {
    case kZipfian:
      return DrawRank(random) * kScatter % options_.keys;
    case kLatest:
      return options_.keys + counter_ - 1 - DrawRank(random);
    case kInOrder:
      return counter_++ % options_.keys;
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

std::string Workload::Value(Random& random) const {
  return noise_.substr(random.Below(kNoiseBytes), options_.value_bytes);
}

}  // namespace flotilla::bench
