#include "server/core/scripts/expected_reads.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/limit.h"

namespace flotilla::server::scripts {

using kv::redis::KeyToCopy;

ExpectedReads::Key& ExpectedReads::Use(const std::string& name, const UsedKeys& used) {
  Key& key = keys_[name];
  key.read = {name};
  key.last_batch = batch_;
  key.is_derived = used.derived.contains(name);
  ++key.uses;
  return key;
}

void ExpectedReads::OnConflict(UsedKeys used) {
  for (auto& [name, key] : keys_) key.read = {name};
  for (KeyToCopy& one : used.reads) {
    Key& key = Use(one.key, used);
    key.is_for_retry = !key.is_derived || key.uses >= 3;
    key.read = std::move(one);
  }
  EndBatch();
}

void ExpectedReads::OnSuccess(UsedKeys used) {
  FLOTILLA_LIMIT(size_t, kExpectedKeys, 256, 1);
  FLOTILLA_LIMIT(size_t, kExpectedFields, 32, 1);
  if (used.reads.size() > kExpectedKeys) return Clear();
  for (auto& [name, key] : keys_) {
    key.read = {name};
    key.is_for_retry = false;
  }
  for (KeyToCopy& one : used.reads) {
    Key& key = Use(one.key, used);
    if (one.fields.size() > kExpectedFields) one.fields.clear();
    for (const std::string& field : one.fields) {
      if (std::ranges::count(key.last_fields, field) > 0) key.read.fields.push_back(field);
    }
    key.last_fields = std::move(one.fields);
  }
  EndBatch();
}

void ExpectedReads::EndBatch() {
  FLOTILLA_LIMIT(uint64_t, kRecentBatches, 12, 3);
  ++batch_;
  std::erase_if(
      keys_, [this](const auto& key) { return key.second.last_batch + kRecentBatches < batch_; });
}

std::vector<KeyToCopy> ExpectedReads::List() const {
  std::vector<KeyToCopy> reads;
  for (const auto& [name, key] : keys_) {
    // The more batches have used a key, the more may pass without it.
    const bool is_frequent = key.uses > batch_ - key.last_batch + (key.is_derived ? 4 : 0);
    if (key.is_for_retry || is_frequent) reads.push_back(key.read);
  }
  return reads;
}

}  // namespace flotilla::server::scripts
