// Stores lines of the form "KEY<tab>VALUE" from one thread, with many puts in flight. The puts may
// apply in any order, so each key should appear once. After an error, run it again from the start.
//
//   bulk_load <FILE
#include <flotilla/client.h>

#include <cstddef>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <string>

namespace {

using flotilla::Status;

// The client sends waiting puts in one message, so a wide window is what makes the load fast. This
// one stays within ClientOptions::max_pending_bytes even if every value has 1 MiB.
constexpr size_t kWindow = 200;

using Window = std::deque<flotilla::Future<flotilla::StatusOr<flotilla::PutResult>>>;

// Waits for the oldest puts until at most `size` are in flight, and counts them in `stored`.
Status Shrink(Window& window, size_t size, size_t& stored) {
  for (; window.size() > size; window.pop_front(), ++stored) {
    const auto put = window.front().get();
    if (!put.ok()) return put.status();
  }
  return {};
}

Status Load(flotilla::KvClient& client, std::istream& input, size_t& stored) {
  Window window;
  for (std::string line; std::getline(input, line);) {
    const size_t tab = line.find('\t');
    if (tab == std::string::npos) {
      if (Status status = Shrink(window, 0, stored); !status.ok()) return status;
      return Status(flotilla::StatusCode::kInvalidArgument, "expected KEY<tab>VALUE");
    }
    window.push_back(client.PutAsync(line.substr(0, tab), line.substr(tab + 1)));
    if (Status status = Shrink(window, kWindow, stored); !status.ok()) return status;
  }
  return Shrink(window, 0, stored);
}

}  // namespace

int main() {
  const char* endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  auto client = flotilla::Client::Connect(endpoints ? endpoints : "localhost:6170");
  if (!client.ok()) {
    std::cerr << "error: " << client.status() << "\n";
    return 1;
  }
  size_t stored = 0;
  const Status status = Load(**client, std::cin, stored);
  std::cout << stored << " keys stored\n";
  if (!status.ok()) std::cerr << "error: line " << stored + 1 << ": " << status << "\n";
  return status.ok() ? 0 : 1;
}
