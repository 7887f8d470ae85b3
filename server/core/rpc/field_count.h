// Counts the fields of a serialized message without building it. Two bytes on the wire can become
// an object of a hundred, so a message's size says little about the cost of parsing it.
#ifndef FLOTILLA_SERVER_CORE_RPC_FIELD_COUNT_H_
#define FLOTILLA_SERVER_CORE_RPC_FIELD_COUNT_H_

#include <cstddef>
#include <optional>

#include "google/protobuf/descriptor.h"
#include "google/protobuf/io/zero_copy_stream.h"

namespace flotilla::server {

// Counts nested and unknown fields too, and each byte of a packed list. Stops as soon as the count
// exceeds `most`. Returns nothing if the bytes are malformed.
std::optional<size_t> CountFields(const google::protobuf::Descriptor& type,
                                  google::protobuf::io::ZeroCopyInputStream& bytes, size_t most);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_RPC_FIELD_COUNT_H_
