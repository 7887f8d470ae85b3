// Preloaded into a node, this delays each read of a file as a cloud disk would, however many are
// under way, and hides the page cache. $SLOW_READS names a file of two 64-bit numbers: the delay in
// microseconds, which may change at any time, and the count of the delayed reads.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static struct {
  _Atomic uint64_t delay;
  _Atomic uint64_t reads;
}* shared;

__attribute__((constructor)) static void MapSharedFile(void) {
  const char* const path = getenv("SLOW_READS");
  const int file = path == NULL ? -1 : open(path, O_RDWR);
  shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (shared == MAP_FAILED) abort();
  close(file);
}

ssize_t pread(int file, void* bytes, size_t size, off_t offset) {
  if (shared->delay > 0) {
    usleep((useconds_t)shared->delay);
    ++shared->reads;
  }
  return syscall(SYS_pread64, file, bytes, size, offset);
}

// A node calls this only with RWF_NOWAIT.
ssize_t preadv2(int file, const struct iovec* parts, int count, off_t offset, int flags) {
  if (shared->delay == 0) return syscall(SYS_preadv2, file, parts, count, offset, 0, flags);
  errno = EAGAIN;
  return -1;
}
