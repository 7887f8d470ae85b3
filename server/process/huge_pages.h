// Backs the heap with transparent huge pages. A search of a large memtable or cache touches many
// pages, and with small pages most of those accesses also miss the processor's TLB.
#ifndef FLOTILLA_SERVER_PROCESS_HUGE_PAGES_H_
#define FLOTILLA_SERVER_PROCESS_HUGE_PAGES_H_

namespace flotilla::server {

// Requests huge pages for all memory that the allocator takes from now on. Returns false if the
// allocator is not tcmalloc, or if the process was started with huge pages disabled.
bool RequestHugePages();

// While huge pages are suspended, the kernel creates no new ones, and existing ones remain.
void SuspendHugePages(bool suspended);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_HUGE_PAGES_H_
