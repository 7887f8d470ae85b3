// cached-compile preloads this into GCC, which then compiles a fifth faster. GCC maps its heap in
// pieces of 2 MB, and most systems give huge pages only to aligned memory that asks for them.

#include <sys/mman.h>

#include <cstddef>
#include <cstdint>

extern "C" void* mmap(void* address, size_t size, int protection, int flags, int file,
                      off_t offset) noexcept {
  constexpr size_t kHugePage = size_t{2} << 20;
  if (address != nullptr || (flags & MAP_ANONYMOUS) == 0 || size == 0 || size % kHugePage != 0) {
    return mmap64(address, size, protection, flags, file, offset);
  }
  void* mapped = mmap64(nullptr, size + kHugePage, protection, flags, file, offset);
  if (mapped == MAP_FAILED) return mapped;
  const size_t skipped = -reinterpret_cast<uintptr_t>(mapped) % kHugePage;
  char* aligned = static_cast<char*>(mapped) + skipped;
  if (skipped > 0) munmap(mapped, skipped);
  munmap(aligned + size, kHugePage - skipped);
  madvise(aligned, size, MADV_HUGEPAGE);
  return aligned;
}
