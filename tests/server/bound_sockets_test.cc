#include "server/net/bound_sockets.h"

#include <netdb.h>
#include <sys/socket.h>

#include "base/status_macros.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace flotilla::server {
namespace {

std::string PlaceOf(const Descriptor& socket) {
  sockaddr_storage bound{};
  socklen_t size = sizeof(bound);
  ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&bound), &size);
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  ::getnameinfo(reinterpret_cast<sockaddr*>(&bound), size, host, sizeof(host), port, sizeof(port),
                NI_NUMERICHOST | NI_NUMERICSERV);
  return std::string(host) + " " + port;
}

TEST(BoundSockets, TakesOnePortAtEveryAddressOfAName) {
  const BoundSockets listeners = *Listen({"localhost", 0});
  const std::string port = std::to_string(listeners.address.port);
  EXPECT_NE(port, "0");
  EXPECT_EQ(listeners.address.host, "localhost");
  std::vector<std::string> places;
  for (const Descriptor& socket : listeners.sockets) places.push_back(PlaceOf(socket));
  // Which of the two localhost is here, the machine says.
  for (const BoundSockets::Missing& missing : listeners.missing) {
    places.push_back(missing.address + " " + port);
  }
  EXPECT_THAT(places, testing::Contains("127.0.0.1 " + port));
  EXPECT_THAT(places, testing::Each(testing::AnyOf("127.0.0.1 " + port, "::1 " + port)));
}

TEST(BoundSockets, RefusesANameWhosePortIsTakenAtOneAddress) {
  const BoundSockets taken = *Listen({"127.0.0.1", 0});
  const absl::Status refused = Listen({"localhost", taken.address.port}).status();
  EXPECT_EQ(refused.code(), absl::StatusCode::kAlreadyExists);
  EXPECT_THAT(std::string(StdView(refused.message())), testing::HasSubstr("which is 127.0.0.1"));
}

TEST(BoundSockets, TakesANumericAddressAlone) {
  EXPECT_EQ(Listen({"0.0.0.0", 0})->sockets.size(), 1u);
  EXPECT_EQ(Listen({"127.0.0.1", 0})->sockets.size(), 1u);
}

TEST(BoundSockets, SaysThatThereIsNoSuchHost) {
  EXPECT_EQ(Listen({"no-such-host.invalid", 0}).status().code(), absl::StatusCode::kNotFound);
}

}  // namespace
}  // namespace flotilla::server
