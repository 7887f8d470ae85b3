// Where hosts are, by name, as a port for those who connect to them. Who has to know looks again:
// nothing here blocks or calls back, so a name server that hangs holds up nobody and no shutdown.
#ifndef FLOTILLA_BASE_NET_NAME_RESOLVER_H_
#define FLOTILLA_BASE_NET_NAME_RESOLVER_H_

#include <string>
#include <string_view>
#include <vector>

namespace flotilla {

struct HostAddresses {
  // Numeric, in the order in which to try them: the last ones known, however old. Empty: none yet.
  std::vector<std::string> addresses;
  // Why nothing newer is known; empty while all is well, and while an answer may still be in time.
  std::string complaint;
  // Whether the system is being asked.
  bool pending = false;
};

struct UnresolvedName {
  std::string name;
  std::string why;
};

// Thread-safe.
class NameResolver {
 public:
  virtual ~NameResolver() = default;

  // What is known now; has the system asked where that is not enough. A numeric address is its own.
  virtual HostAddresses Find(const std::string& host) = 0;
  // Nobody answered there: the other addresses are tried first, and the host may have moved.
  virtual void ReportUnreachable(const std::string& host, const std::string& address) = 0;
  // The names that somebody lately wanted to know, and that the system cannot tell; sorted.
  virtual std::vector<UnresolvedName> Unresolved() = 0;
};

// Where "host:port" is to be dialled.
struct DialTarget {
  std::string endpoint;   // as written
  std::string host;       // its name or numeric address
  std::string address;    // numeric, the first to be tried; empty: none is known
  std::string uri;        // all of them, for gRPC: "ipv4:10.0.0.1:6170,10.0.0.2:6170"
  std::string complaint;  // as in HostAddresses
  bool pending = false;   // as in HostAddresses

  bool is_known() const { return !address.empty(); }
  // Why it cannot be dialled, in a sentence.
  std::string DescribeFailure() const;
};

// Of "host:port" or "[::1]:port".
DialTarget FindTarget(NameResolver& names, std::string_view endpoint);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_NAME_RESOLVER_H_
