#include "server/core/scripts/expected_reads.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/limit.h"

namespace flotilla::server::scripts {

using kv::redis::KeyToCopy;

void ExpectedReads::OnConflict(std::vector<KeyToCopy> used) {
  for (auto& [name, key] : keys_) key.read = {name};
  for (KeyToCopy& one : used) {
    Key& key = keys_[one.key];
    key.last_batch = batch_;
    key.read = std::move(one);
  }
  EndBatch();
}

void ExpectedReads::OnSuccess(std::vector<KeyToCopy> used) {
  FLOTILLA_LIMIT(size_t, kExpectedKeys, 512, 1);
  FLOTILLA_LIMIT(size_t, kExpectedFields, 32, 1);
  std::erase_if(keys_, [](const auto& key) { return key.second.successes == 0; });
  for (auto& [name, key] : keys_) key.read = {name};
  if (used.size() > kExpectedKeys) used.clear();
  for (KeyToCopy& one : used) {
    Key& key = keys_[one.key];
    key.last_batch = batch_;
    ++key.successes;
    key.read = {one.key};
    if (one.fields.size() > kExpectedFields) one.fields.clear();
    for (const std::string& field : one.fields) {
      if (std::ranges::count(key.last_fields, field) > 0) key.read.fields.push_back(field);
    }
    key.last_fields = std::move(one.fields);
  }
  last_success_ = batch_;
  EndBatch();
}

void ExpectedReads::EndBatch() {
  FLOTILLA_LIMIT(uint64_t, kRecentBatches, 6, 3);
  ++batch_;
  std::erase_if(
      keys_, [this](const auto& key) { return key.second.last_batch + kRecentBatches < batch_; });
}

std::vector<KeyToCopy> ExpectedReads::List() const {
  std::vector<KeyToCopy> reads;
  for (const auto& [name, key] : keys_) {
    if (key.successes >= 2 || key.last_batch > last_success_) reads.push_back(key.read);
  }
  return reads;
}

}  // namespace flotilla::server::scripts
