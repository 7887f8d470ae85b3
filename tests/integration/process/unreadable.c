// Preloaded into a node: its disk cannot read a region of one file. UNREADABLE is what the path
// contains, the first byte and the number of bytes, as in "segment-0000000000000001:4096:512".
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

static int is_unreadable(int fd, size_t size, off64_t offset) {
  static char wanted[256];
  static long long begin, length;
  const char* const region = getenv("UNREADABLE");
  if (region == NULL) return 0;
  if (wanted[0] == '\0' && sscanf(region, "%255[^:]:%lld:%lld", wanted, &begin, &length) != 3) abort();
  char name[64], path[4096];
  snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
  const ssize_t bytes = readlink(name, path, sizeof path - 1);
  if (bytes < 0) return 0;
  path[bytes] = '\0';
  return strstr(path, wanted) != NULL && offset < begin + length &&
         begin < offset + (off64_t)size;
}

ssize_t pread64(int fd, void* buffer, size_t size, off64_t offset) {
  static ssize_t (*next)(int, void*, size_t, off64_t);
  if (next == NULL) next = (ssize_t(*)(int, void*, size_t, off64_t))dlsym(RTLD_NEXT, "pread64");
  if (!is_unreadable(fd, size, offset)) return next(fd, buffer, size, offset);
  errno = EIO;
  return -1;
}

ssize_t pread(int fd, void* buffer, size_t size, off_t offset) {
  return pread64(fd, buffer, size, offset);
}
