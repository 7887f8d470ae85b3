// Translates between HTTP and the messages of the gRPC API, so that one model serves both.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_HTTP_MESSAGES_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_HTTP_MESSAGES_H_

#include <string>

namespace flotilla::v1 {
class Error;
class KeyValue;
class ScanResponse;
class WatchResponse;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

std::string PercentEncoded(const std::string& text);

// The status 0 stands for a broken connection.
v1::Error ErrorOfHttp(int status, const std::string& body);
v1::KeyValue RowOfHttp(const std::string& body);
v1::ScanResponse PageOfHttp(const std::string& body);
// Reads one group of server-sent events. An `error` event sets `error`.
v1::WatchResponse EventsOfHttp(const std::string& group, v1::Error& error);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_HTTP_MESSAGES_H_
