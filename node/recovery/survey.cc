#include "node/recovery/survey.h"

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "raft/message_codec.h"

namespace flotilla::node {

namespace {

constexpr RecordFormat kSurveyFormat{'Y', kSurveyWithAssembly, "survey"};

void PutMembersIfAny(std::string& out, const raft::Configuration& configuration) {
  PutString(out, configuration.voters.empty() ? "" : raft::EncodeConfiguration(configuration));
}

raft::Configuration TakeMembersIfAny(Decoder& in) {
  const std::string_view bytes = in.String();
  const absl::StatusOr<raft::Configuration> configuration = raft::DecodeConfiguration(bytes);
  if (!bytes.empty() && !configuration.ok()) in.Fail();
  return configuration.value_or(raft::Configuration());
}

}  // namespace

void ReplicaSurvey::Fields(auto& self, auto& codec) {
  codec(self.replica, self.damage, self.term, self.last_term, self.last);
  codec.Custom(self.configuration, PutMembersIfAny, TakeMembersIfAny);
  codec(self.configuration_is_committed, self.may_campaign, self.states, self.owed_children);
  if (codec.Since(kSurveyWithAssembly)) codec(self.true_end);
  const bool needs_members = self.may_campaign || !self.states.empty();
  codec.Require(!needs_members || !self.configuration.voters.empty());
}

std::string EncodeSurveys(std::span<const NodeSurvey> surveys) {
  uint8_t version = 1;
  for (const NodeSurvey& survey : surveys) {
    for (const auto& [shard, replica] : survey.replicas) {
      if (replica.true_end.has_value()) version = kSurveyWithAssembly;
    }
  }
  return WithCrc32c(kSurveyFormat.Encode(std::vector(surveys.begin(), surveys.end()), version));
}

absl::StatusOr<std::vector<NodeSurvey>> DecodeSurveys(std::string_view bytes) {
  const std::string_view body = WithoutCrc32c(bytes).value_or("");
  if (body.empty()) {
    return absl::DataLossError("it is not a survey, or is damaged: checksum mismatch");
  }
  return kSurveyFormat.Decode<std::vector<NodeSurvey>>(body);
}

}  // namespace flotilla::node
