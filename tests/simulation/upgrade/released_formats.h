// Which cluster version some bytes need, by the kinds and format versions that each release had
// (docs/formats.md). Whatever is not listed as released needs the newest version, so a new format
// is judged without a change here. Only a release adds to the lists.
#ifndef FLOTILLA_TESTS_SIMULATION_UPGRADE_RELEASED_FORMATS_H_
#define FLOTILLA_TESTS_SIMULATION_UPGRADE_RELEASED_FORMATS_H_

#include <cstdint>
#include <string_view>

#include "node/peer/envelope.h"
#include "raft/types.h"

namespace flotilla::simulation {

uint32_t VersionOfEntry(const raft::Entry& entry);
// An item of an envelope, with all that it carries.
uint32_t VersionOfItem(const node::PeerItem& item);
// `kind` is the item's name in a dump of the log.
uint32_t VersionOfLogItem(std::string_view kind);
// A row of a replica's engine.
uint32_t VersionOfRow(std::string_view key, std::string_view value);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_UPGRADE_RELEASED_FORMATS_H_
