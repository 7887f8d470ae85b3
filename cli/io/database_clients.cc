#include "cli/io/database_clients.h"

#include <future>
#include <vector>

#include "kv/commands/limits.h"

namespace flotilla::cli {

namespace {

// Older releases do not know the keyspace, and newer ones refuse it until the cluster is upgraded.
bool LacksDatabases(const Status& status) {
  return status.message().starts_with("there is no keyspace") || status.reason() == "UNSUPPORTED";
}

// A page may be empty although more follow.
StatusOr<bool> HasKeys(KvClient& client, const KeyRange& range, ScanOptions options) {
  options.keys_only = true;
  options.page_size = 1;
  while (true) {
    StatusOr<ScanPage> page = client.ScanPageAsync(range, options).get();
    if (!page.ok()) return page.status();
    if (!page->entries.empty() || page->next_page_token.empty()) return !page->entries.empty();
    options.page_token = std::move(page->next_page_token);
  }
}

}  // namespace

StatusOr<KvClient*> DatabaseClients::Get(uint32_t database) {
  std::unique_ptr<KvClient>& client = clients_[database];
  if (client == nullptr) {
    auto connected = connect_(database);
    if (!connected.ok()) return connected.status();
    client = *std::move(connected);
  }
  return client.get();
}

StatusOr<std::set<uint32_t>> DatabaseClients::FindOthers(const KeyRange& range,
                                                         const ScanOptions& options) {
  // Each new client takes several round trips, and longer if a node is down.
  std::map<uint32_t, std::future<StatusOr<bool>>> answers;
  for (uint32_t database = 1; database < kv::kDatabaseCount; ++database) {
    if (denied_.contains(database)) continue;
    const StatusOr<KvClient*> client = Get(database);
    if (!client.ok()) return client.status();
    answers[database] = std::async(std::launch::async, HasKeys, std::ref(**client), range, options);
  }
  std::set<uint32_t> found;
  for (auto& [database, answer] : answers) {
    const StatusOr<bool> has_keys = answer.get();
    if (has_keys.ok()) {
      if (*has_keys) found.insert(database);
    } else if (has_keys.status().code() == StatusCode::kPermissionDenied) {
      denied_.insert(database);
    } else if (!LacksDatabases(has_keys.status())) {
      return has_keys.status();
    }
  }
  return found;
}

Status DatabaseClients::ConfirmCluster() {
  if (clients_.size() < 2) return Status();
  std::vector<Future<StatusOr<BatchGetResult>>> answers;
  for (const auto& [database, client] : clients_) {
    if (client != nullptr && !denied_.contains(database))
      answers.push_back(client->BatchGetAsync({}, {.level = ReadLevel::kStale}));
  }
  for (auto& answer : answers) {
    // A refusal is an answer of the right cluster too.
    Status status = answer.get().status();
    if (status.reason() == reason::kUnreachable) return status;
  }
  return Status();
}

}  // namespace flotilla::cli
