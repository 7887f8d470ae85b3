// The test that a key must pass for a conditional write to happen.
#ifndef FLOTILLA_KV_COMMANDS_CONDITION_H_
#define FLOTILLA_KV_COMMANDS_CONDITION_H_

#include <cstdint>
#include <string>

namespace flotilla::kv {

// Each value is a set of the three possible orders: 1 less, 2 equal, 4 greater.
enum class Relation : uint8_t {
  kLess = 1,
  kEqual = 2,
  kLessOrEqual = 3,
  kGreater = 4,
  kNotEqual = 5,
  kGreaterOrEqual = 6,
};

struct Condition {
  enum class Kind : uint8_t {
    kAbsent = 1,
    kExists = 2,
    kVersion = 3,
    kValue = 4,
    // These three have a relation.
    kCompareVersion = 5,
    kCompareValue = 6,
    kCompareNumber = 7,
    // The key exists and has this created_version, which is the fencing token of a lock.
    kCreatedVersion = 8,
  };
  Kind kind = Kind::kAbsent;
  std::string key;
  uint64_t version = 0;  // kVersion, kCompareVersion, kCreatedVersion
  std::string value;     // kValue, kCompareValue
  int64_t number = 0;    // kCompareNumber
  Relation relation = Relation::kEqual;

  static constexpr uint32_t kNewestVersion = 3;
  bool HasRelation() const { return kind >= Kind::kCompareVersion && kind <= Kind::kCompareNumber; }
  uint32_t VersionNeeded() const { return kind > Kind::kValue ? 3 : 1; }

  static void Fields(auto& self, auto& codec) {
    codec(self.kind, self.key);
    codec.Require(self.kind >= Kind::kAbsent && self.kind <= Kind::kCreatedVersion);
    if (self.HasRelation()) {
      codec(self.relation);
      codec.Require(self.relation >= Relation::kLess && self.relation <= Relation::kGreaterOrEqual);
    }
    if (self.kind == Kind::kVersion || self.kind == Kind::kCompareVersion) codec(self.version);
    if (self.kind == Kind::kValue || self.kind == Kind::kCompareValue) codec(self.value);
    if (self.kind == Kind::kCompareNumber) codec(self.number);
    if (self.kind == Kind::kCreatedVersion) codec(self.version);
  }
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_CONDITION_H_
