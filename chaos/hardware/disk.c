// A disk that is slow, hung, full or failing, for the files of the node's data folder. These are
// all the calls by which a node writes and reads them (base/posix/posix_disk.cc).
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "hardware.h"

static int is_inside(const char* path) {
  const char* const folder = getenv("CHAOS_DATA");
  return folder != NULL && strncmp(path, folder, strlen(folder)) == 0;
}

static int is_data(int fd) {
  char name[64], path[4096];
  snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
  const ssize_t bytes = readlink(name, path, sizeof path - 1);
  if (bytes < 0) return 0;
  path[bytes] = '\0';
  return is_inside(path);
}

static void delay(int64_t microseconds, int fd) {
  if (hardware()->hangs && is_data(fd)) {
    count(&hardware()->hung);
    while (__atomic_load_n(&hardware()->hangs, __ATOMIC_RELAXED)) usleep(10000);
  }
  if (microseconds == 0 || !is_data(fd)) return;
  count(&hardware()->delayed);
  usleep((useconds_t)microseconds);
}

static int fails(int64_t call, int fd) {
  if ((hardware()->fails & call) == 0 || !is_data(fd)) return 0;
  count(&hardware()->failed);
  errno = EIO;
  return 1;
}

// --- Space: what a file grows by is taken, what it shrinks by or leaves is there for others.

static void give_back(int64_t bytes) {
  if (hardware()->is_short_of_space && bytes > 0) {
    __atomic_fetch_add(&hardware()->free_bytes, bytes, __ATOMIC_RELAXED);
  }
}

static int has_no_space(int fd, int64_t end) {
  struct stat info;
  if (!hardware()->is_short_of_space || !is_data(fd) || fstat(fd, &info) != 0) return 0;
  const int64_t more = end - info.st_size;
  if (more <= 0) return 0;
  if (__atomic_fetch_sub(&hardware()->free_bytes, more, __ATOMIC_RELAXED) >= more) return 0;
  give_back(more);
  count(&hardware()->refused);
  errno = ENOSPC;
  return 1;
}

int statvfs(const char* restrict path, struct statvfs* restrict info) {
  const int result = NEXT(statvfs)(path, info);
  if (result != 0 || !hardware()->is_short_of_space || !is_inside(path)) return result;
  const int64_t bytes = hardware()->free_bytes;
  info->f_bavail = info->f_bfree = (fsblkcnt_t)(bytes < 0 ? 0 : bytes) / info->f_frsize;
  return 0;
}

int posix_fallocate(int fd, off_t offset, off_t size) {
  return has_no_space(fd, offset + size) ? ENOSPC : NEXT(posix_fallocate)(fd, offset, size);
}

int ftruncate(int fd, off_t size) {
  struct stat info;
  const int is_known = hardware()->is_short_of_space && is_data(fd) && fstat(fd, &info) == 0;
  const int result = NEXT(ftruncate)(fd, size);
  // The space of a file without a name was given back when it lost that.
  if (result == 0 && is_known && info.st_nlink > 0) give_back(info.st_size - size);
  return result;
}

int unlinkat(int folder, const char* name, int flags) {
  struct stat info;
  const int is_last = hardware()->is_short_of_space &&
                      fstatat(folder, name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
                      S_ISREG(info.st_mode) && info.st_nlink == 1;
  const int result = NEXT(unlinkat)(folder, name, flags);
  if (result == 0 && is_last) give_back(info.st_size);
  return result;
}

int unlink(const char* path) { return unlinkat(AT_FDCWD, path, 0); }

// --- Reads, writes and syncs.

ssize_t pread(int fd, void* buffer, size_t size, off_t offset) {
  return fails(FAILS_READ, fd) ? -1 : NEXT(pread)(fd, buffer, size, offset);
}

ssize_t preadv2(int fd, const struct iovec* parts, int number, off_t offset, int flags) {
  return fails(FAILS_READ, fd) ? -1 : NEXT(preadv2)(fd, parts, number, offset, flags);
}

ssize_t pwrite(int fd, const void* buffer, size_t size, off_t offset) {
  delay(hardware()->write_delay_us, fd);
  if (fails(FAILS_WRITE, fd) || has_no_space(fd, offset + (int64_t)size)) return -1;
  return NEXT(pwrite)(fd, buffer, size, offset);
}

int fdatasync(int fd) {
  delay(hardware()->sync_delay_us, fd);
  return fails(FAILS_SYNC, fd) ? -1 : NEXT(fdatasync)(fd);
}

int fsync(int fd) {
  delay(hardware()->sync_delay_us, fd);
  return fails(FAILS_SYNC, fd) ? -1 : NEXT(fsync)(fd);
}

// --- The same under the names that large files once needed.

#define ALSO(name) __attribute__((alias(#name)))
int statvfs64(const char* restrict path, struct statvfs64* restrict info) ALSO(statvfs);
int posix_fallocate64(int fd, off64_t offset, off64_t size) ALSO(posix_fallocate);
int ftruncate64(int fd, off64_t size) ALSO(ftruncate);
ssize_t pread64(int fd, void* buffer, size_t size, off64_t offset) ALSO(pread);
ssize_t preadv64v2(int fd, const struct iovec* parts, int number, off64_t offset, int flags)
    ALSO(preadv2);
ssize_t pwrite64(int fd, const void* buffer, size_t size, off64_t offset) ALSO(pwrite);
