// Preloaded into a program: its machine has been suspended for as many seconds as the file
// SUSPENDED has bytes. As on a real machine, CLOCK_MONOTONIC and all timeouts miss that time.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* time) {
  const int result = (int)syscall(SYS_clock_gettime, clock, time);
  struct stat file;
  if (result == 0 && clock == CLOCK_BOOTTIME && stat(getenv("SUSPENDED"), &file) == 0) {
    time->tv_sec += file.st_size;
  }
  return result;
}
