#include "server/network/sockets/listener.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <future>

#include "base/status_macros.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace flotilla::server {
namespace {

Descriptor ConnectTo(const Address& address) {
  Descriptor connection(::socket(AF_INET, SOCK_STREAM, 0));
  sockaddr_in target{};
  target.sin_family = AF_INET;
  target.sin_port = htons(address.port);
  ::inet_pton(AF_INET, address.host.c_str(), &target.sin_addr);
  EXPECT_EQ(::connect(connection.get(), reinterpret_cast<sockaddr*>(&target), sizeof(target)), 0);
  return connection;
}

// Blocks until the other end closes, and tells whether it did so without a byte.
bool IsClosed(const Descriptor& connection) {
  char byte = 0;
  return ::read(connection.get(), &byte, 1) <= 0;
}

TEST(Listener, TakesAFreePortAndLetsConnectionsIn) {
  Counter accepted;
  auto listener = *Listener::Listen({"127.0.0.1", 0}, {.accepted = &accepted});
  EXPECT_NE(listener->address().port, 0);
  std::promise<Descriptor> arrived;
  listener->Open([&](int fd) { arrived.set_value(Descriptor(fd)); });
  const Descriptor client = ConnectTo(listener->address());
  const Descriptor server = arrived.get_future().get();
  EXPECT_NE(::fcntl(server.get(), F_GETFL) & O_NONBLOCK, 0);
  EXPECT_EQ(::write(server.get(), "x", 1), 1);
  char byte = 0;
  EXPECT_EQ(::read(client.get(), &byte, 1), 1);
  EXPECT_EQ(accepted.value(), 1u);
}

TEST(Listener, KeepsConnectionsWaitingUntilItOpens) {
  auto listener = *Listener::Listen({"127.0.0.1", 0}, {});
  const Descriptor early = ConnectTo(listener->address());
  std::promise<void> arrived;
  listener->Open([&](int fd) {
    const Descriptor owned(fd);
    arrived.set_value();
  });
  arrived.get_future().wait();
}

TEST(Listener, NeverSharesAPort) {
  auto listener = *Listener::Listen({"127.0.0.1", 0}, {});
  const auto second = Listener::Listen(listener->address(), {});
  EXPECT_EQ(second.status().code(), absl::StatusCode::kAlreadyExists);
  EXPECT_THAT(std::string(StdView(second.status().message())),
              testing::HasSubstr(FormatValue(listener->address()) + ": Address already in use"));
}

TEST(Listener, SaysThatAnAddressIsNotItsOwn) {
  EXPECT_EQ(Listener::Listen({"192.0.2.1", 0}, {}).status().code(), absl::StatusCode::kNotFound);
}

TEST(Listener, TurnsAwayWhoComesWhenTooManyDescriptorsAreOpen) {
  Counter turned_away;
  // No connection's descriptor is below 1.
  auto listener =
      *Listener::Listen({"127.0.0.1", 0}, {.descriptor_limit = 1, .turned_away = &turned_away});
  listener->Open([](int) { FAIL() << "let in"; });
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(IsClosed(ConnectTo(listener->address())));
  EXPECT_EQ(turned_away.value(), 3u);
}

TEST(Listener, TellsWhomItTurnsAway) {
  auto listener = *Listener::Listen({"127.0.0.1", 0}, {.descriptor_limit = 1, .refusal = "!"});
  listener->Open([](int) { FAIL() << "let in"; });
  const Descriptor client = ConnectTo(listener->address());
  char byte = 0;
  EXPECT_EQ(::read(client.get(), &byte, 1), 1);
  EXPECT_EQ(byte, '!');
  EXPECT_TRUE(IsClosed(client));
}

TEST(Listener, FreesItsPortWhenItCloses) {
  auto listener = *Listener::Listen({"127.0.0.1", 0}, {});
  const Address address = listener->address();
  listener->Open([](int fd) { ::close(fd); });
  listener->Close();
  listener->Close();
  EXPECT_TRUE(Listener::Listen(address, {}).ok());
}

}  // namespace
}  // namespace flotilla::server
