#include "cli/records/collection_check.h"

#include <string_view>

#include "base/decimal.h"
#include "cli/io/context.h"
#include "kv/redis/collections/members.h"

namespace flotilla::cli {

void CollectionCheck::Check(Record& record) {
  if (!record.flaw.has_value()) record.flaw = CheckPart(record);
  const std::optional<CollectionPart>& part = record.collection;
  next_part_ = part.has_value() && part->has_more ? part->number + 1 : 1;
}

std::optional<Flaw> CollectionCheck::CheckEnd() const {
  return next_part_ > 1 ? std::optional(MissingPart(0)) : std::nullopt;
}

Flaw CollectionCheck::MissingPart(uint64_t line) const {
  const std::string type(kv::RedisName(type_));
  return {
      line,
      "part " + std::to_string(next_part_) + " of the " + type + " " + Quoted(key_) + " is missing",
      "keep all lines of a " + type + " together and in order, or remove them all"};
}

std::optional<Flaw> CollectionCheck::CheckPart(const Record& record) {
  if (!record.collection.has_value())
    return next_part_ > 1 ? std::optional(MissingPart(record.line)) : std::nullopt;
  const CollectionPart& part = *record.collection;
  if (next_part_ == 1) {
    database_ = record.database;
    key_ = record.key;
    type_ = part.type;
    last_id_ = {};
  }
  if (part.number != next_part_ || record.database != database_ || record.key != key_ ||
      part.type != type_) {
    return MissingPart(record.line);
  }
  for (const backup::Element& element : part.elements) {
    if (type_ == kv::ValueType::kSortedSet && !kv::redis::ParseScore(element[1]).has_value()) {
      return Flaw{record.line, "a score of " + Quoted(key_) + " is not a number",
                  R"(write it like "1.5", "inf" or "-inf")"};
    }
    if (type_ == kv::ValueType::kStream && !TakeEntry(element)) {
      return Flaw{record.line, "an id of " + Quoted(key_) + " is malformed or out of order",
                  R"(write ascending ids, from "0-1" on)"};
    }
  }
  return std::nullopt;
}

bool CollectionCheck::TakeEntry(const backup::Element& entry) {
  constexpr size_t kLongestId = 41;
  const std::string_view text = entry[0];
  const size_t dash = text.find('-');
  if (dash == std::string_view::npos || text.size() > kLongestId) return false;
  const auto time = ParseNumber<uint64_t>(text.substr(0, dash));
  const auto sequence = ParseNumber<uint64_t>(text.substr(dash + 1));
  if (!time.has_value() || !sequence.has_value()) return false;
  const auto previous = std::exchange(last_id_, {*time, *sequence});
  return entry.size() == 1 ? last_id_ >= previous : last_id_ > previous;
}

}  // namespace flotilla::cli
