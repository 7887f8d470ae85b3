// Follows the settings under a prefix, and prints them whenever they change. A real service would
// read the mirror in its request handlers, or rebuild its state where this program prints.
//
//   config_reload PREFIX
#include <flotilla/client.h>

#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <string>
#include <utility>

namespace {

using flotilla::Status;
using namespace std::chrono_literals;

// Wakes the main thread, because the mirror's callback must not block.
class Doorbell {
 public:
  void Ring() {
    const std::lock_guard lock(mutex_);
    rung_ = true;
    changed_.notify_one();
  }
  void Wait(std::chrono::milliseconds limit) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, limit, [this] { return std::exchange(rung_, false); });
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool rung_ = false;
};

std::string Describe(const flotilla::ScanPage& settings, size_t prefix_size) {
  std::string text = "settings:";
  for (const flotilla::Entry& entry : settings.entries) {
    text += " " + entry.key.substr(prefix_size) + "=" + entry.value;
  }
  return text;
}

Status Follow(flotilla::KvClient& client, const std::string& prefix) {
  Doorbell doorbell;
  flotilla::MirrorOptions options;
  options.on_change = [&doorbell](const auto&) { doorbell.Ring(); };
  auto mirror = client.OpenMirror(flotilla::KeyRange::Prefix(prefix), options);
  if (!mirror.ok()) return mirror.status();
  for (std::string shown; mirror->status().ok(); doorbell.Wait(1s)) {
    // One Scan sees one state of the mirror. Two Gets could straddle a change.
    const auto settings = mirror->Scan();
    if (!settings.ok()) return settings.status();
    std::string text = Describe(*settings, prefix.size());
    if (settings->lag > 5s) text += " (may be out of date)";
    if (std::exchange(shown, text) != text) std::cout << text << "\n" << std::flush;
  }
  return mirror->status();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: config_reload PREFIX\n";
    return 2;
  }
  const char* endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  auto client = flotilla::Client::Connect(endpoints ? endpoints : "localhost:6170");
  const Status status = client.ok() ? Follow(**client, argv[1]) : client.status();
  std::cerr << "error: " << status << "\n";
  return 1;
}
