#include "server/network/sockets/bound_sockets.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netdb.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <cerrno>
#include <cstddef>
#include <thread>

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

TEST(BoundSockets, TakesAllIPv4AddressesOnAKernelWithoutIPv6) {
  // The filter applies to this thread alone.
  std::thread([] {
    sock_filter no_ipv6[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
                             BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_socket, 0, 3),
                             BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args)),
                             BPF_JUMP(BPF_JMP | BPF_JEQ, AF_INET6, 0, 1),
                             BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | EAFNOSUPPORT),
                             BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW)};
    const sock_fprog filter{std::size(no_ipv6), no_ipv6};
    ASSERT_EQ(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
    ASSERT_EQ(::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), 0);
    const absl::StatusOr<BoundSockets> bound = Listen({"::", 0});
    ASSERT_TRUE(bound.ok()) << bound.status();
    EXPECT_THAT(PlaceOf(bound->sockets.at(0)), testing::StartsWith("0.0.0.0 "));
  }).join();
}

TEST(BoundSockets, SaysThatThereIsNoSuchHost) {
  EXPECT_EQ(Listen({"no-such-host.invalid", 0}).status().code(), absl::StatusCode::kNotFound);
}

}  // namespace
}  // namespace flotilla::server
