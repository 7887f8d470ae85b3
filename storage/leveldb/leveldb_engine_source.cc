#include "storage/leveldb/leveldb_engine_source.h"

#include <cstdarg>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "leveldb/env.h"
#include "storage/leveldb/block_cache.h"
#include "storage/leveldb/leveldb_reader.h"

namespace flotilla::storage {
namespace {

FLOTILLA_LIMIT(int, kBloomBitsPerKey, 10, 1);

// LevelDB would else open a file LOG in every directory.
class SilentLog : public leveldb::Logger {
 public:
  void Logv(const char*, std::va_list) override {}
};

leveldb::Options MakeOptions(const LevelDBOptions& options, leveldb::Cache* block_cache,
                             const leveldb::FilterPolicy* filter_policy,
                             leveldb::Logger* info_log) {
  leveldb::Options made;
  made.paranoid_checks = true;
  // A reused log or MANIFEST would break the proof of durability.
  made.reuse_logs = false;
  made.write_buffer_size = options.write_buffer_bytes;
  made.max_file_size = options.table_bytes;
  made.max_open_files = options.known_tables_max;
  // A get walks from the nearest restart point, and each row on the way is a cache miss.
  made.block_restart_interval = 4;
  made.compression = options.compress ? leveldb::kSnappyCompression : leveldb::kNoCompression;
  made.block_cache = block_cache;
  made.filter_policy = filter_policy;
  made.info_log = info_log;
  return made;
}

}  // namespace

LevelDBEngineSource::LevelDBEngineSource(const LevelDBOptions& options, Disk& disk, Clock& clock,
                                         BackgroundPool& pool,
                                         std::function<void(const absl::Status&)> on_fatal)
    : options_(options),
      on_fatal_(std::move(on_fatal)),
      block_cache_(std::make_unique<BlockCache>(options.block_cache_bytes)),
      filter_policy_(leveldb::NewBloomFilterPolicy(kBloomBitsPerKey)),
      info_log_(std::make_unique<SilentLog>()),
      open_files_(disk, options.open_tables_max),
      compaction_room_(options.compaction_room_bytes, clock),
      opener_{.world = {disk, clock, pool, open_files_, on_fatal_, compaction_room_},
              .options = MakeOptions(options_, block_cache_.get(), filter_policy_.get(),
                                     info_log_.get())} {}

LevelDBEngineSource::~LevelDBEngineSource() = default;

absl::StatusOr<std::unique_ptr<Engine>> LevelDBEngineSource::Open(const std::string& dir,
                                                                  std::string_view note,
                                                                  bool create) {
  return LevelDBEngine::Open(options_, opener_, dir, note, create);
}

absl::StatusOr<std::unique_ptr<Engine>> LevelDBEngineSource::OpenCopy(const std::string& dir,
                                                                      std::string_view note) {
  return LevelDBEngine::Open(options_, opener_, dir, note, /*create=*/false, TableSizes::kKnown);
}

absl::StatusOr<std::unique_ptr<StateReader>> LevelDBEngineSource::OpenReadOnly(
    const std::string& dir, std::string_view note) {
  FLOTILLA_ASSIGN_OR_RETURN(
      std::shared_ptr<LevelDBDatabase> database,
      opener_.Open(dir, LevelDBEnv::Mode::kReadOnly, note, /*create=*/false, nullptr));
  return std::make_unique<LevelDBView>(std::move(database));
}

}  // namespace flotilla::storage
