// Gives small LevelDB databases the shape of large ones. LevelDB's options cannot: its tables have
// at least 1 MiB, and its first level holds 10 MB. The linker redirects one of its private
// functions instead (tests/CMakeLists.txt).
#ifndef FLOTILLA_TESTS_SUPPORT_TINY_LEVELDB_H_
#define FLOTILLA_TESTS_SUPPORT_TINY_LEVELDB_H_

#include <cstddef>

namespace flotilla::storage {

// A size of 0 stays as LevelDB has it.
struct LevelDBShape {
  size_t memtable_bytes = 0;
  size_t table_bytes = 0;
  size_t block_bytes = 0;   // A table ends only with a block.
  size_t level1_bytes = 0;  // Each further level holds twice as much.
};

// For all databases of the process. Call it while none is open.
void SetLevelDBShape(const LevelDBShape& shape);

}  // namespace flotilla::storage

#endif  // FLOTILLA_TESTS_SUPPORT_TINY_LEVELDB_H_
