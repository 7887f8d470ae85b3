// Takes values out of a recorded call, and remembers the first thing that is not as it should be.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_FIELDS_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_FIELDS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "tests/simulation/recording/recording.h"

namespace flotilla::simulation {

class RecordedFields {
 public:
  using Json = RecordedJson;

  // The call outlives this.
  explicit RecordedFields(const RecordedCall& call) : call_(call) {}

  // What is wrong with the event, and what it may mean that nobody here can judge.
  void Complain(const std::string& what);
  void Refuse(const std::string& what);
  bool ok() const { return status_.ok(); }
  const absl::Status& status() const { return status_; }

  // As clients send it: numbers stand for their digits.
  std::string Text(const Json& value);
  std::string Number(const Json& value);
  // Null where it is missing.
  const Json& Member(const Json& object, const char* name);
  const Json& List(const Json& value);
  // With nulls where it is not of this size.
  const Json& Tuple(const Json& value, size_t size);

  // A field that only some answers have; null: this one has it not.
  const Json& More(const char* name);
  // What a list in such a field tells at this place.
  const Json& More(const char* name, size_t place);

  // For people: so many bytes at most, about.
  static std::string Brief(const Json& value, size_t longest = 40);

 private:
  const RecordedCall& call_;
  absl::Status status_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_FIELDS_H_
