// A caller that makes the writes of a WriteRecord one at a time and logs each in a history, which a
// checker later compares with the store's contents.
#ifndef FLOTILLA_CHAOS_PROGRAMS_RECORDED_WRITER_H_
#define FLOTILLA_CHAOS_PROGRAMS_RECORDED_WRITER_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "chaos/programs/history_log.h"
#include "chaos/programs/write_record.h"
#include "flotilla/kv_client.h"

namespace flotilla::chaos {

// What all writers of a run share. Constant, but for the counters.
struct RecordedRun {
  KvClient& client;
  HistoryLog& history;
  std::string prefix;    // of all keys
  uint64_t writers = 0;  // how many there are
  WriteOptions options;
  std::atomic<bool> stopped{false};
  std::atomic<uint64_t> acknowledged{0};
};

// Used by one thread.
class RecordedWriter {
 public:
  // `number` is in [0, run.writers). The run must outlive the writer.
  RecordedWriter(RecordedRun& run, uint64_t number) : run_(run), process_(number) {
    BeginProcess();
  }

  // Writes until the run is stopped and the last write is answered.
  void Run();
  // Makes two writes, normally a put and an increment.
  void WriteOnce();

 private:
  void BeginProcess();
  void WriteNext();

  RecordedRun& run_;
  uint64_t process_;
  std::optional<WriteRecord> record_;  // of this process; always set
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_RECORDED_WRITER_H_
