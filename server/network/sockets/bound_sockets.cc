#include "server/network/sockets/bound_sockets.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

// A port that is free at one address may be taken at the next.
constexpr int kFreePortTries = 20;

struct Place {
  sockaddr_storage socket_address{};
  socklen_t size = 0;

  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&socket_address); }
  in_port_t& port() {
    return socket_address.ss_family == AF_INET6
               ? reinterpret_cast<sockaddr_in6*>(&socket_address)->sin6_port
               : reinterpret_cast<sockaddr_in*>(&socket_address)->sin_port;
  }
  std::string ToString() const {
    char text[NI_MAXHOST] = "";
    ::getnameinfo(get(), size, text, sizeof(text), nullptr, 0, NI_NUMERICHOST);
    return text;
  }
  friend bool operator==(const Place& a, const Place& b) {
    return a.size == b.size && std::memcmp(&a.socket_address, &b.socket_address, a.size) == 0;
  }
};

absl::StatusOr<std::vector<Place>> PlacesOf(const Address& address) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int error =
      ::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found);
  if (error != 0) {
    return absl::NotFoundError(
        absl::StrCat("cannot listen on ", FormatValue(address), ": ", ::gai_strerror(error)));
  }
  std::vector<Place> places;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    Place place;
    place.size = one->ai_addrlen;
    std::memcpy(&place.socket_address, one->ai_addr, one->ai_addrlen);
    if (std::ranges::find(places, place) == places.end()) places.push_back(place);
  }
  ::freeaddrinfo(found);
  return places;
}

// Returns an invalid descriptor and sets errno on failure.
Descriptor Bind(const Place& place, bool is_alone) {
  const int family = place.socket_address.ss_family;
  Descriptor listener(::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  // REUSEADDR lets a restarted node bind while old connections linger; it does not share the port.
  // If [::] is the only address, the system's setting decides whether it accepts IPv4 too.
  const bool bound =
      listener.get() >= 0 &&
      ::setsockopt(listener.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
      (is_alone || family != AF_INET6 ||
       ::setsockopt(listener.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) == 0) &&
      ::bind(listener.get(), place.get(), place.size) == 0 &&
      ::listen(listener.get(), SOMAXCONN) == 0;
  if (bound) return listener;
  const int error = errno;
  listener = Descriptor();
  errno = error;
  return {};
}

in_port_t PortOf(const Descriptor& listener) {
  Place bound;
  bound.size = sizeof(bound.socket_address);
  FLOTILLA_CHECK_EQ(::getsockname(listener.get(),
                                  reinterpret_cast<sockaddr*>(&bound.socket_address), &bound.size),
                    0);
  return bound.port();
}

absl::Status BindError(int error, const Address& address, const Place& place) {
  const std::string at = place.ToString();
  const std::string message = absl::StrCat(
      "cannot listen on ", FormatValue(address),
      at == address.host ? "" : absl::StrCat(", which is ", at), ": ", std::strerror(error));
  switch (error) {
    case EADDRINUSE:
      return absl::AlreadyExistsError(message);
    case EACCES:
      return absl::PermissionDeniedError(message);
    case EADDRNOTAVAIL:
    case EAFNOSUPPORT:
      return absl::NotFoundError(message);
    default:
      return absl::InternalError(message);
  }
}

// For port 0, binds all addresses to the port that the first one gets.
absl::StatusOr<BoundSockets> BindAll(const Address& address, std::vector<Place> places) {
  BoundSockets bound{.address = address, .sockets = {}, .missing = {}};
  absl::Status none = absl::OkStatus();
  in_port_t port = htons(address.port);
  for (Place& place : places) {
    place.port() = port;
    Descriptor listener = Bind(place, places.size() == 1);
    if (listener.get() >= 0) {
      port = PortOf(listener);
      bound.sockets.push_back(std::move(listener));
      continue;
    }
    const int error = errno;
    absl::Status failure = BindError(error, address, place);
    // Skipping a busy address would send some clients to the process that holds the port there.
    if (!absl::IsNotFound(failure)) return failure;
    bound.missing.push_back({place.ToString(), std::strerror(error)});
    none.Update(failure);
  }
  if (bound.sockets.empty()) return none;
  bound.address.port = ntohs(port);
  return bound;
}

}  // namespace

absl::StatusOr<BoundSockets> Listen(const Address& address) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Place> places, PlacesOf(address));
  absl::StatusOr<BoundSockets> bound = BindAll(address, places);
  // [::] means all addresses, also on a kernel without IPv6.
  if (address.host == "::" && absl::IsNotFound(bound.status()))
    return Listen({"0.0.0.0", address.port});
  for (int i = 1; i < kFreePortTries && address.port == 0; ++i) {
    if (!absl::IsAlreadyExists(bound.status())) break;
    bound = BindAll(address, places);
  }
  return bound;
}

}  // namespace flotilla::server
