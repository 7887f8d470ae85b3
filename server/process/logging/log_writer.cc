#include "server/process/logging/log_writer.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <csignal>
#include <ctime>
#include <thread>
#include <utility>

#include "base/mutex.h"
#include "server/process/logging/log_queue.h"

namespace flotilla::server {

namespace {

// Pipe writes up to this size are atomic, so lines of several processes on one pipe never mix.
constexpr size_t kPieceBytes = PIPE_BUF;
// A retry can succeed: the disk may have space again, or a named pipe a new reader.
constexpr Duration kTryAgainAfter = std::chrono::milliseconds(500);
constexpr Duration kCrashPatience = std::chrono::seconds(1);

using SteadyClock = std::chrono::steady_clock;

}  // namespace

// Outlives the writer while its thread hangs in a write.
struct LogWriter::Shared {
  Shared(int to, Options how) : descriptor(to), options(std::move(how)), queue(options.max_bytes) {}

  const int descriptor;
  const Options options;

  Mutex mu;
  CondVar work;
  CondVar progress;
  LogQueue queue ABSL_GUARDED_BY(mu);
  bool asleep ABSL_GUARDED_BY(mu) = false;
  bool closed ABSL_GUARDED_BY(mu) = false;
  uint64_t flushes ABSL_GUARDED_BY(mu) = 0;   // asked for
  uint64_t failures ABSL_GUARDED_BY(mu) = 0;  // of writes

  std::atomic<bool> abandoned = false;
  // Texts that came in, and those of them that are written or lost.
  std::atomic<uint64_t> added = 0;
  std::atomic<uint64_t> settled = 0;
  std::atomic<uint64_t> lost = 0;

  bool IsOut(uint64_t count) const { return settled.load() >= count; }

  // The thread's main loop, followed by its steps.
  void Run();
  // Waits for something to write; false when the writer is closed and all is done.
  bool TakePiece(LogQueue::Piece* piece);
  // False when it cannot be written now; `text` keeps the rest.
  bool WriteOut(std::string* text) const;
  // Waits until the next retry is due. Returns false if the thread should give up.
  bool AwaitNextTry();
  void Settle(uint64_t lines);
};

void LogWriter::Shared::Run() {
  // SCHED_BATCH keeps this thread from preempting the thread that wakes it.
  const sched_param normal{};
  ::pthread_setschedparam(::pthread_self(), SCHED_BATCH, &normal);
  LogQueue::Piece piece;
  while (TakePiece(&piece)) {
    while (!WriteOut(&piece.text)) {
      if (!AwaitNextTry()) return;
    }
    Settle(piece.lines);
  }
}

bool LogWriter::Shared::TakePiece(LogQueue::Piece* piece) {
  MutexLock lock(mu);
  while (queue.empty()) {
    if (closed) return false;
    asleep = true;
    work.Wait(mu);
    asleep = false;
  }
  // The remaining lines are dropped, because describe_loss may refer to the destroyed owner.
  if (abandoned) return false;
  *piece = queue.Take(kPieceBytes);
  if (piece->lost > 0 && options.describe_loss) {
    piece->text.insert(0, options.describe_loss(piece->lost));
  }
  return true;
}

bool LogWriter::Shared::WriteOut(std::string* text) const {
  size_t done = 0;
  while (done < text->size() && !abandoned.load()) {
    const ssize_t written = ::write(descriptor, text->data() + done, text->size() - done);
    if (written >= 0) {
      done += static_cast<size_t>(written);
    } else if (errno == EAGAIN) {
      // Another process that shares the descriptor has made it non-blocking.
      pollfd room{.fd = descriptor, .events = POLLOUT, .revents = 0};
      ::poll(&room, 1, /*timeout=*/100);
    } else if (errno != EINTR) {
      break;
    }
  }
  text->erase(0, done);
  return text->empty();
}

bool LogWriter::Shared::AwaitNextTry() {
  MutexLock lock(mu);
  ++failures;
  progress.NotifyAll();
  if (closed) return false;
  const uint64_t flushes_before = flushes;
  const auto next_try = SteadyClock::now() + kTryAgainAfter;
  while (!closed && flushes == flushes_before) {
    const auto left = next_try - SteadyClock::now();
    if (left <= Duration(0)) break;
    work.WaitFor(mu, left);
  }
  return true;
}

void LogWriter::Shared::Settle(uint64_t lines) {
  MutexLock lock(mu);
  settled += lines;
  progress.NotifyAll();
}

LogWriter::LogWriter(int descriptor, Options options)
    : shared_(std::make_shared<Shared>(descriptor, std::move(options))) {
  // The thread starts with all signals blocked, so that other threads receive them.
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread thread([shared = shared_] { shared->Run(); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  ::pthread_setname_np(thread.native_handle(), "log");
  thread.detach();
}

LogWriter::~LogWriter() {
  {
    MutexLock lock(shared_->mu);
    shared_->closed = true;
  }
  Flush();
  MutexLock lock(shared_->mu);
  shared_->abandoned = true;
}

void LogWriter::Write(std::string lines) {
  bool wake = false;
  {
    MutexLock lock(shared_->mu);
    ++shared_->added;
    if (const uint64_t lost = shared_->queue.Add(std::move(lines)); lost > 0) {
      shared_->lost += lost;
      shared_->settled += lost;
    }
    wake = std::exchange(shared_->asleep, false);
  }
  if (wake) shared_->work.NotifyOne();
}

void LogWriter::Flush() {
  const auto deadline = SteadyClock::now() + shared_->options.last_words;
  MutexLock lock(shared_->mu);
  const uint64_t target = shared_->added;
  const uint64_t failures_before = shared_->failures;
  ++shared_->flushes;
  shared_->work.NotifyOne();
  while (!shared_->IsOut(target) && shared_->failures == failures_before) {
    const auto left = deadline - SteadyClock::now();
    if (left <= Duration(0)) return;
    shared_->progress.WaitFor(shared_->mu, left);
  }
}

void LogWriter::FlushInHandler() const {
  const uint64_t target = shared_->added;
  constexpr timespec kPause{.tv_sec = 0, .tv_nsec = 1'000'000};
  constexpr int kPauses = kCrashPatience / std::chrono::milliseconds(1);
  for (int i = 0; i < kPauses && !shared_->IsOut(target); ++i) ::nanosleep(&kPause, nullptr);
}

uint64_t LogWriter::lost() const { return shared_->lost; }

}  // namespace flotilla::server
