// Exits with code 3 while its client has work under way. The argument says where.
#include <unistd.h>

#include <cstdlib>
#include <memory>
#include <string>

#include "flotilla/client.h"

namespace {

constexpr int kExitCode = 3;

std::unique_ptr<flotilla::Client> global_client;

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  const std::string where = argv[2];
  std::unique_ptr<flotilla::Client> local_client = *flotilla::Client::Connect(argv[1]);
  flotilla::Client& client = *local_client;
  if (where != "local") global_client = std::move(local_client);
  for (int key = 0; key < 50; ++key) (void)client.PutAsync(std::to_string(key), "value");
  if (where == "callback") {
    const flotilla::Subscription subscription =
        client.Watch("k", {.initial_state = true}, [](const auto&) { std::exit(kExitCode); });
    pause();
  }
  usleep(static_cast<useconds_t>(std::stoul(argv[3])));
  std::exit(kExitCode);
}
