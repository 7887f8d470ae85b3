#include "cli/backup/scratch_dir.h"

#include <semaphore.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "backup/hint.h"
#include "base/disk.h"

namespace flotilla::cli {

namespace {

constexpr int kEndingSignals[] = {SIGHUP, SIGINT, SIGTERM};

// A handler may do no more than note its signal and wake the remover.
sem_t told;
std::atomic<int> caught = 0;

void OnSignal(int number) {
  caught = number;
  ::sem_post(&told);
}

// A signal that the caller has ignored, as nohup does, stays ignored.
void HandleEndingSignals(void (*handler)(int)) {
  for (const int number : kEndingSignals) {
    if (std::signal(number, handler) == SIG_IGN) std::signal(number, SIG_IGN);
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<ScratchDir>> ScratchDir::Make(const std::string& parent) {
  // Unlike /tmp, /var/tmp is on a disk everywhere.
  const char* const usual = ::secure_getenv("TMPDIR");
  const std::string where = !parent.empty() ? parent : usual != nullptr ? usual : "/var/tmp";
  std::string path = JoinPath(where, "flotilla-backup.XXXXXX");
  if (::mkdtemp(path.data()) == nullptr) {
    const std::string why = std::generic_category().message(errno);
    return backup::WithHint(
        absl::InvalidArgumentError("cannot create a scratch directory in " + where + ": " + why),
        "name a writable directory with --scratch or TMPDIR");
  }
  return std::unique_ptr<ScratchDir>(new ScratchDir(std::move(path)));
}

ScratchDir::ScratchDir(std::string path) : path_(std::move(path)) {
  ::sem_init(&told, 0, 0);
  remover_ = std::thread([this] { RemoveWhenTold(); });
  HandleEndingSignals(OnSignal);
}

ScratchDir::~ScratchDir() {
  ::sem_post(&told);
  remover_.join();
}

void ScratchDir::RemoveWhenTold() const {
  while (::sem_wait(&told) != 0) continue;
  // mkdtemp has made the directory for this process alone, so it holds only work files.
  // The work goes on beside this, and may add a file while the directory is being removed.
  std::error_code error;
  for (int tries = 0; tries < 100 && std::filesystem::exists(path_, error); ++tries) {
    std::filesystem::remove_all(path_, error);
  }
  HandleEndingSignals(SIG_DFL);
  if (caught != 0) std::raise(caught);
}

}  // namespace flotilla::cli
