// The names of kv/redis/ that this directory speaks in.
#ifndef FLOTILLA_SERVER_CORE_REDIS_VOCABULARY_H_
#define FLOTILLA_SERVER_CORE_REDIS_VOCABULARY_H_

#include "kv/redis/arguments.h"
#include "kv/redis/commands.h"
#include "kv/redis/glob.h"
#include "kv/redis/reply.h"

namespace flotilla::server::redis {

using kv::redis::ArrayHead;
using kv::redis::Bulk;
using kv::redis::Call;
using kv::redis::Count;
using kv::redis::Error;
using kv::redis::Glob;
using kv::redis::Integer;
using kv::redis::Is;
using kv::redis::IsError;
using kv::redis::kNotAnInteger;
using kv::redis::kOk;
using kv::redis::kSyntaxError;
using kv::redis::MapHead;
using kv::redis::Null;
using kv::redis::Reply;
using kv::redis::Words;
using kv::redis::WrongArity;

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_VOCABULARY_H_
