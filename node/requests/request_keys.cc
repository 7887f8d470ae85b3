#include "node/requests/request_keys.h"

#include <string>
#include <variant>

namespace flotilla::node {

std::string_view KeyOf(const kv::Command& command) {
  if (const auto* range = std::get_if<kv::DeleteRange>(&command.operation)) return range->from;
  const std::string* key = kv::FirstKeyOf(command);
  return key == nullptr ? std::string_view() : *key;
}

std::string_view KeyOf(const kv::ReadRequest& read) {
  if (const auto* get = std::get_if<kv::Get>(&read.operation)) return get->key;
  if (const auto* batch = std::get_if<kv::BatchGet>(&read.operation)) {
    return batch->keys.empty() ? std::string_view() : batch->keys.front();
  }
  if (const auto* call = std::get_if<kv::redis::Call>(&read.operation)) {
    return call->FirstKey() == nullptr ? std::string_view() : *call->FirstKey();
  }
  return std::get<kv::ScanPage>(read.operation).from;
}

}  // namespace flotilla::node
