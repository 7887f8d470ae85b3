// Checks that each collection in the input can be stored whole: its parts are consecutive and
// complete, and its scores and ids are valid. A Redis command that fails undoes nothing before it.
#ifndef FLOTILLA_CLI_RECORDS_COLLECTION_CHECK_H_
#define FLOTILLA_CLI_RECORDS_COLLECTION_CHECK_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "cli/records/record.h"

namespace flotilla::cli {

class CollectionCheck {
 public:
  // Takes the records in order, and gives a flaw to one that is invalid or out of place.
  void Check(Record& record);
  std::optional<Flaw> CheckEnd() const;

 private:
  Flaw MissingPart(uint64_t line) const;
  std::optional<Flaw> CheckPart(const Record& record);
  bool TakeEntry(const backup::Element& entry);

  // Of the latest collection.
  uint32_t database_ = 0;
  std::string key_;
  kv::ValueType type_ = kv::ValueType::kHash;
  uint64_t next_part_ = 1;
  std::pair<uint64_t, uint64_t> last_id_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_COLLECTION_CHECK_H_
