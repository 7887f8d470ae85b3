#include "server/process/huge_pages.h"

#include <sys/mman.h>
#include <sys/prctl.h>

#include <cstddef>

#ifdef FLOTILLA_TCMALLOC
#include <gperftools/malloc_extension.h>
#endif

namespace flotilla::server {

#ifdef FLOTILLA_TCMALLOC
namespace {

constexpr size_t kHugePageBytes = 2 << 20;

class HugePageAllocator final : public SysAllocator {
 public:
  explicit HugePageAllocator(SysAllocator& system) : system_(system) {}

  // The kernel uses a huge page only if all of it is mapped when it is first touched.
  void* Alloc(size_t size, size_t* actual_size, size_t alignment) override {
    // tcmalloc omits `actual_size` when it can use no more than it asked for.
    if (actual_size == nullptr) return system_.Alloc(size, actual_size, alignment);
    void* const memory = system_.Alloc(size + -size % kHugePageBytes, actual_size,
                                       alignment + -alignment % kHugePageBytes);
    // If the kernel refuses, the memory has small pages.
    if (memory != nullptr) ::madvise(memory, *actual_size, MADV_HUGEPAGE);
    return memory;
  }

 private:
  SysAllocator& system_;
};

bool Install() {
  if (::prctl(PR_GET_THP_DISABLE, 0UL, 0UL, 0UL, 0UL) != 0) return false;
  MallocExtension& heap = *MallocExtension::instance();
  // The allocator is used until the process ends.
  static auto* const kAllocator = new HugePageAllocator(*heap.GetSystemAllocator());
  heap.SetSystemAllocator(kAllocator);
  return true;
}

}  // namespace

bool RequestHugePages() {
  static const bool kInstalled = Install();
  return kInstalled;
}
#else
bool RequestHugePages() { return false; }
#endif

void SuspendHugePages(bool suspended) {
  ::prctl(PR_SET_THP_DISABLE, suspended ? 1UL : 0UL, 0UL, 0UL, 0UL);
}

}  // namespace flotilla::server
