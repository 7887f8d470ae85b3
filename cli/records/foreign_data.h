// Recognizes the files of Redis and etcd, which import would misread, and says how to load them.
#ifndef FLOTILLA_CLI_RECORDS_FOREIGN_DATA_H_
#define FLOTILLA_CLI_RECORDS_FOREIGN_DATA_H_

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "cli/records/record.h"
#include <nlohmann/json_fwd.hpp>

namespace flotilla::cli {

// These two take the start of the input, which may end anywhere.
std::optional<Flaw> RefuseDatabaseFile(std::string_view start);
std::optional<Flaw> RefuseEtcdResponse(std::string_view start);

// Whether the value is base64, and the key is the base64 of printable text.
bool LooksLikeBase64(const Record& record);

// Recognizes the elements of "kvs" in etcd's JSON. They look like import's own records, but their
// keys and values are in base64.
class EtcdRecordDetector {
 public:
  void Observe(const nlohmann::json& object);

  // Plain text can be valid base64 by chance, so one decoded record clears all the others.
  std::optional<Flaw> Refusal() const;
  // Adds what is suspicious about records that are not refused.
  void AddNotes(std::set<std::string>& notes) const;

 private:
  // Of the records that have etcd's revisions.
  bool has_encoded_ = false;
  bool has_decoded_ = false;
  bool has_lease_ = false;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_FOREIGN_DATA_H_
