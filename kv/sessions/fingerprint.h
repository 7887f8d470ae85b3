// A checksum of what a write asks for. A session stores it with the answer, and so can tell a retry
// from a different write that has the same sequence number (docs/formats.md, "Fingerprint").
//
// It is part of the log's meaning, so it never changes for an existing command. It omits all that a
// node adds to a request, because a retry may come through another node or at a later time.
#ifndef FLOTILLA_KV_SESSIONS_FINGERPRINT_H_
#define FLOTILLA_KV_SESSIONS_FINGERPRINT_H_

#include <cstdint>

#include "kv/command.h"

namespace flotilla::kv {

// Never returns 0, which stands for an answer without a fingerprint.
uint32_t FingerprintOf(const Command& command);
// Returns the fingerprint of a BeginTxn with this body.
uint32_t FingerprintOf(uint32_t keyspace, const TxnBody& body);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_SESSIONS_FINGERPRINT_H_
