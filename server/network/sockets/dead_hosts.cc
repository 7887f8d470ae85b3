#include "server/network/sockets/dead_hosts.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "server/network/rpc/socket_reset.h"

namespace flotilla::server {
namespace {

// TCP_RTO_MAX_MS, which bounds the time between two probes of a full window. Linux has it from 6.15
// on. Earlier kernels refuse it, and let that time grow to the default.
constexpr int kLongestProbeIntervalOption = 44;
constexpr std::chrono::seconds kDefaultLongestProbeInterval{120};

void SetTcpOption(int socket, int option, int64_t value) {
  const int narrow = static_cast<int>(value);
  ::setsockopt(socket, IPPROTO_TCP, option, &narrow, sizeof(narrow));
}

void SetLongestProbeInterval(int socket, std::chrono::milliseconds interval) {
  SetTcpOption(socket, kLongestProbeIntervalOption, interval.count());
}

std::chrono::seconds WholeSecondsOf(Duration time) {
  return std::chrono::ceil<std::chrono::seconds>(time);
}

std::optional<HostSilence> SilenceOf(int socket) {
  using std::chrono::milliseconds;
  tcp_info info{};
  socklen_t size = sizeof(info);
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return std::nullopt;
  return HostSilence{
      .since_heard = milliseconds(std::min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv)),
      .since_data_sent = milliseconds(info.tcpi_last_data_sent),
      .has_unacknowledged_data = info.tcpi_unacked > 0,
      .unanswered_probes = info.tcpi_probes};
}

}  // namespace

// The kernel gives up on a closed socket once the time between its probes has reached the bound.
void RestoreProbeInterval(int socket) {
  SetLongestProbeInterval(socket, kDefaultLongestProbeInterval);
}

// Silence alone proves nothing, because the kernel may not have asked for two minutes.
bool HostSilence::MeansDeath(Duration timeout) const {
  if (since_heard < timeout) return false;
  // The answer to the latest probe or segment may be on its way.
  if (unanswered_probes >= 2) return true;
  return has_unacknowledged_data && since_data_sent < since_heard &&
         since_data_sent >= timeout / 30;
}

void DeadHostWatch::Add(int socket) {
  constexpr int kKeepAliveProbes = 3;
  const int on = 1;
  ::setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
  SetTcpOption(socket, TCP_KEEPIDLE, WholeSecondsOf(timeout_ / 2).count());
  SetTcpOption(socket, TCP_KEEPINTVL, WholeSecondsOf(timeout_ / 2 / kKeepAliveProbes).count());
  SetTcpOption(socket, TCP_KEEPCNT, kKeepAliveProbes);
  SetLongestProbeInterval(socket,
                          std::min(WholeSecondsOf(timeout_ / 4), kDefaultLongestProbeInterval));
  const uint64_t cookie = CookieOf(socket);
  MutexLock lock(mu_);
  cookies_[socket] = cookie;
}

void DeadHostWatch::ResetAll() {
  MutexLock lock(mu_);
  for (const auto& [socket, cookie] : std::exchange(cookies_, {})) {
    if (CookieOf(socket) == cookie) ResetSocket(socket, cookie);
  }
}

void DeadHostWatch::Sweep() {
  std::vector<std::pair<int, uint64_t>> watched;
  {
    MutexLock lock(mu_);
    watched.assign(cookies_.begin(), cookies_.end());
  }
  for (const auto& [socket, cookie] : watched) {
    if (CookieOf(socket) == cookie) {
      const std::optional<HostSilence> silence = SilenceOf(socket);
      if (!silence.has_value() || !silence->MeansDeath(timeout_)) continue;
      ResetSocket(socket, cookie);
    }
    MutexLock lock(mu_);
    const auto found = cookies_.find(socket);
    if (found != cookies_.end() && found->second == cookie) cookies_.erase(found);
  }
}

}  // namespace flotilla::server
