// Preloaded into a node, this makes each file take 2 MB a second while $SLOW_DISK exists.
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { kBytesPerMicrosecond = 2 };

ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  const char* const flag = getenv("SLOW_DISK");
  if (flag != NULL && access(flag, F_OK) == 0) usleep((useconds_t)(size / kBytesPerMicrosecond));
  return syscall(SYS_pwrite64, file, bytes, size, offset);
}
