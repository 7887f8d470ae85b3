#include "server/core/codec/client_operation.h"

#include <array>

namespace flotilla::server {
namespace {

struct KindFacts {
  std::string_view name;
  bool is_read = false;
  bool is_for_clients = false;
  kv::Handling handling{};
};

template <typename... Reads, typename... Writes>
constexpr std::array<KindFacts, kOperationKinds> ListKinds(
    std::type_identity<std::variant<Reads...>>, std::type_identity<std::variant<Writes...>>) {
  return {KindFacts{.name = "unknown"},
          KindFacts{
              .name = Reads::kName, .is_read = true, .is_for_clients = !kv::InternalRead<Reads>}...,
          KindFacts{.name = Writes::kName,
                    .is_for_clients = ClientWrite<Writes>,
                    .handling = Writes::kHandling}...};
}

constexpr std::array<KindFacts, kOperationKinds> kKindFacts =
    ListKinds(std::type_identity<ReadKinds>(), std::type_identity<kv::Operation>());

}  // namespace

std::string_view ToString(OperationKind kind) { return kKindFacts[static_cast<size_t>(kind)].name; }
bool IsRead(OperationKind kind) { return kKindFacts[static_cast<size_t>(kind)].is_read; }
kv::Handling HandlingOf(OperationKind kind) {
  return kKindFacts[static_cast<size_t>(kind)].handling;
}
bool IsForClients(OperationKind kind) {
  return kKindFacts[static_cast<size_t>(kind)].is_for_clients;
}

}  // namespace flotilla::server
