// Ends the connections whose other host has stopped answering. A program that is slow to read, or
// suspended, keeps its connection for as long as its kernel answers.
//
// TCP_USER_TIMEOUT cannot tell the two apart, because it also counts the time for which the window
// is full. Keep-alive probes can, but the kernel sends them only while no data is waiting.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_DEAD_HOSTS_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_DEAD_HOSTS_H_

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "base/mutex.h"

namespace flotilla::server {

// Call it before closing a watched socket whose last bytes should still arrive.
void RestoreProbeInterval(int socket);

// What the kernel knows about a connection's other host.
struct HostSilence {
  Duration since_heard{0};
  Duration since_data_sent{0};
  bool has_unacknowledged_data = false;
  int unanswered_probes = 0;

  bool MeansDeath(Duration timeout) const;
};

// Thread-safe.
class DeadHostWatch {
 public:
  explicit DeadHostWatch(Duration timeout) : timeout_(timeout) {}

  // The caller keeps the socket, and may close it without notice.
  void Add(int socket);
  // Resets the connections to dead hosts. Call it once every sweep_interval.
  void Sweep();
  Duration sweep_interval() const { return timeout_ / 12; }
  // Resets all connections, whatever their hosts do.
  void ResetAll();

 private:
  const Duration timeout_;
  Mutex mu_;
  absl::flat_hash_map<int, uint64_t> cookies_ ABSL_GUARDED_BY(mu_);  // by descriptor
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_DEAD_HOSTS_H_
