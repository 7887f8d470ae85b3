// Decodes the rows of a list, set, sorted set or stream without the code of the commands.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_STORED_TREE_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_STORED_TREE_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace flotilla::simulation {

struct StoredTree {
  // `head` is the value of the key's row, and `fields` has the values of the other rows by name.
  StoredTree(std::string_view head, const std::map<std::string, std::string>& fields);

  std::string error;  // empty if the tree is sound
  bool has_unused_fields = false;
  int levels = 0;
  // The texts of each, as a reply has them. The members of a set ascend.
  std::vector<std::vector<std::string>> elements;
  std::pair<uint64_t, uint64_t> last_id;  // of a stream
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_STORED_TREE_H_
