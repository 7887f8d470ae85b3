#include <algorithm>
#include <cerrno>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/decimal.h"
#include "cli/commands/transfer_commands.h"
#include "cli/io/client_port.h"
#include "cli/io/output_file.h"
#include "cli/io/progress.h"
#include "cli/records/record_writer.h"

namespace flotilla::cli {

namespace {

// Both functions return false if the output fails.
struct Output {
  std::function<bool(std::string_view)> write;
  std::function<bool()> finish;
};

// Counts the keys that an export cannot carry in full.
class Loss {
 public:
  void Add(const std::string& key) {
    if (count_++ == 0) first_ = key;
  }
  void Tell(std::ostream& err, std::string_view what) const {
    if (count_ == 0) return;
    err << "note:  " << what << ": " << count_ << ", first " << Quoted(first_) << "\n";
  }

 private:
  uint64_t count_ = 0;
  std::string first_;
};

std::string LastError() { return std::generic_category().message(errno != 0 ? errno : EIO); }

Status Unwritable() {
  return Status(StatusCode::kInternal, "the output cannot be written: " + LastError());
}

ExitCode ReportUnwritable(Context& context) { return context.Report("export", Unwritable()); }

// Returns the strings in a RESP2 reply, whatever arrays they are in.
std::vector<std::string> StringsIn(std::string_view reply) {
  std::vector<std::string> strings;
  for (size_t end = 0; (end = reply.find("\r\n")) != std::string_view::npos;) {
    const std::optional<size_t> size =
        reply.starts_with('$') ? ParseNumber<size_t>(reply.substr(1, end - 1)) : std::nullopt;
    reply.remove_prefix(end + 2);
    if (!size.has_value()) continue;
    strings.emplace_back(reply.substr(0, *size));
    reply.remove_prefix(std::min(reply.size(), strings.back().size() + 2));
  }
  return strings;
}

class Exporter {
 public:
  Exporter(Context& context, KvClient& client, const ExportArguments& arguments,
           const Output& output)
      : context_(context),
        client_(client),
        arguments_(arguments),
        output_(output),
        // The hashes of the last page are read after it.
        scan_(client.Scan(arguments.range, {.level = level(),
                                            .snapshot = arguments.snapshot,
                                            .keep_snapshot = arguments.snapshot})),
        progress_(context.environment(), "export", std::nullopt),
        writer_(arguments.format, arguments.count.value_or(is_json())) {}

  ExitCode Run() {
    if (!output_.write(writer_.Begin())) return ReportUnwritable(context_);
    const Status copied = CopyAll();
    progress_.Clear();
    if (is_unwritable_) return context_.Report("export", copied);
    if (!copied.ok()) return ReportIncomplete(copied);
    if (!output_.write(writer_.End(/*whole=*/true)) || !output_.finish())
      return ReportUnwritable(context_);
    std::ostream& err = context_.environment().err;
    err << "exported " << progress_.Summary() << "\n";
    hashes_.Tell(err, is_json() ? "Redis hashes left out"
                                : "--format tab cannot hold hashes, but --format json can; Redis "
                                  "hashes left out");
    unreadable_hashes_.Tell(err, "a node runs an older release; Redis hashes left out");
    leased_.Tell(err,
                 "keys of leases and locks left out, because an import would keep them forever");
    deadlines_.Tell(err, "keys written without their expiry time (--format json keeps it)");
    return kExitOk;
  }

 private:
  // The first pages of hashes are read ahead, or each hash would cost a round trip.
  static constexpr size_t kReadAheadKeys = 64;
  static constexpr size_t kReadAheadValueBytes = 64 << 10;
  static constexpr size_t kWriteBytes = 32 << 10;

  struct Queued {
    Entry entry;
    std::optional<Future<StatusOr<RedisResult>>> first_page;  // of a hash
  };

  bool is_json() const { return arguments_.format == RecordFormat::kJson; }
  ReadLevel level() const {
    return arguments_.stale ? ReadLevel::kStale : ReadLevel::kLinearizable;
  }

  ExitCode ReportIncomplete(const Status& why) {
    (void)output_.write(writer_.End(/*whole=*/false));
    const std::string what = "export, after " + std::to_string(progress_.records()) + " records";
    return context_.Report(what, ExplainOldRelease(why));
  }

  Status CopyAll() {
    for (auto& entry : scan_) {
      if (!entry.ok()) return entry.status();
      if (entry->is_leased) {
        leased_.Add(entry->key);
        continue;
      }
      if (entry->is_hash && (!is_json() || arguments_.without_hashes)) {
        hashes_.Add(entry->key);
        continue;
      }
      const bool is_large = entry->value.size() > kReadAheadValueBytes;
      Queued& queued = queue_.emplace_back(Queued{*std::move(entry), std::nullopt});
      if (queued.entry.is_hash) queued.first_page = ReadPage(queued.entry, "0");
      if (Status failed = WriteQueue(is_large ? 0 : kReadAheadKeys); !failed.ok()) return failed;
    }
    return WriteQueue(0);
  }

  // Leaves at most `most` keys in the queue, and only if the first of them is a hash.
  Status WriteQueue(size_t most) {
    while (!queue_.empty() && (queue_.size() > most || !queue_.front().entry.is_hash)) {
      Queued next = std::move(queue_.front());
      queue_.pop_front();
      const Entry& entry = next.entry;
      if (entry.expire_time_ms != 0 && !is_json()) deadlines_.Add(entry.key);
      Status written = entry.is_hash
                           ? WriteHash(entry, next.first_page->get())
                           : Write(writer_.Add(entry.key, entry.value, entry.expire_time_ms));
      if (!written.ok()) return written;
    }
    return Status();
  }

  // Without a snapshot the key may have changed since the scan saw it, so this also reads its TTL
  // and string value.
  Future<StatusOr<RedisResult>> ReadPage(const Entry& hash, const std::string& cursor) {
    const std::string& key = hash.key;
    RedisCall call{.read_only = true};
    call.commands.push_back({"hscan", key, cursor, "count", "5000"});
    call.commands.push_back({"pexpiretime", key});
    call.commands.push_back({"get", key});
    return client_.RedisAsync(std::move(call),
                              {.level = level(), .snapshot_token = scan_.snapshot_token()});
  }

  Status WriteHash(const Entry& hash, StatusOr<RedisResult> page) {
    const std::string& key = hash.key;
    uint64_t expire_time_ms = 0;
    for (uint64_t number = 1;; ++number) {
      // Exports keep working during an upgrade, as they did before it.
      if (number == 1 && page.status().reason() == "UNSUPPORTED") {
        unreadable_hashes_.Add(key);
        return Status();
      }
      if (!page.ok()) return page.status();
      const std::vector<std::string>& replies = page->replies;
      if (replies.size() != 3 || replies[0].starts_with("-ERR")) {
        return Status(StatusCode::kInternal,
                      "a field of the hash " + Quoted(key) + " is too large");
      }
      if (number == 1) {
        const std::string_view time = replies[1];
        expire_time_ms = ParseNumber<uint64_t>(time.substr(1, time.size() - 3)).value_or(0);
        const std::vector<std::string> value = StringsIn(replies[2]);
        if (!value.empty()) return Write(writer_.Add(key, value.front(), expire_time_ms));
      } else if (replies[0].starts_with('-') || replies[1] == ":-2\r\n") {
        // A last part would make the fields so far pass for the whole hash.
        return Status(StatusCode::kAborted,
                      "the large hash " + Quoted(key) +
                          " was deleted or replaced while it was exported; run the export again");
      }
      // These are the next cursor, and then names and values.
      std::vector<std::string> strings = StringsIn(replies[0]);
      HashPart part{.number = number, .has_more = !strings.empty() && strings.front() != "0"};
      for (size_t i = 1; i + 1 < strings.size(); i += 2) {
        part.fields.emplace_back(std::move(strings[i]), std::move(strings[i + 1]));
      }
      if (number == 1 && part.fields.empty()) return Status();  // it has been deleted
      Status written = Write(writer_.Add(key, part, expire_time_ms));
      if (!written.ok() || !part.has_more) return written;
      page = ReadPage(hash, strings.front()).get();
    }
  }

  // The scan stands still during a large hash, and a slow output may take minutes for one record.
  Status Write(std::string_view text) {
    for (std::string_view rest = text; !rest.empty();) {
      // A terminal would show the halves of a UTF-8 character as escapes.
      size_t size = std::min(rest.size(), kWriteBytes);
      while (size < rest.size() && (static_cast<uint8_t>(rest[size]) & 0xc0) == 0x80) ++size;
      is_unwritable_ = !output_.write(rest.substr(0, size));
      rest.remove_prefix(size);
      if (is_unwritable_) return Unwritable();
      scan_.KeepSnapshotAlive();
    }
    progress_.Add(text.size());
    return Status();
  }

  Context& context_;
  KvClient& client_;
  const ExportArguments& arguments_;
  const Output& output_;
  ScanRange scan_;
  Progress progress_;
  RecordWriter writer_;
  std::deque<Queued> queue_;
  Loss hashes_;
  Loss unreadable_hashes_;
  Loss leased_;
  Loss deadlines_;
  bool is_unwritable_ = false;
};

ExitCode Export(Context& context, const ExportArguments& arguments, const Output& output) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  return Exporter(context, *client, arguments, output).Run();
}

ExitCode ExportToStandardOutput(Context& context, const ExportArguments& arguments) {
  std::ostream& out = context.environment().out;
  const ExitCode code =
      Export(context, arguments,
             {.write = [&](std::string_view text) { return (out << text).good(); },
              .finish = [&] { return out.flush().good(); }});
  if (code != kExitOk) {
    context.environment().err << "more:  the output is incomplete; flotilla export FILE keeps an "
                                 "older FILE until the new one is complete\n";
  }
  return code;
}

ExitCode ExportToFile(Context& context, const ExportArguments& arguments, const std::string& name) {
  std::ostream& err = context.environment().err;
  OutputFile file;
  if (!file.Open(name)) {
    return ReportUsageError(err, "cannot write " + name + ": " + LastError(),
                            "name a file in a directory that you may write to");
  }
  const ExitCode code = Export(context, arguments,
                               {.write = [&](std::string_view text) { return file.Write(text); },
                                .finish = [&] { return file.Commit(); }});
  if (code != kExitOk)
    err << "more:  " << name
        << (file.target_is_untouched() ? " is unchanged\n" : " is incomplete\n");
  if (arguments.format == RecordFormat::kJson && (name.ends_with(".csv") || name.ends_with(".tsv")))
    err << "note:  the format is JSON lines, whatever the file's name; see --format\n";
  return code;
}

}  // namespace

ExitCode RunExport(Context& context, const ExportArguments& arguments) {
  const std::string name = arguments.file.value_or("-");
  return name == "-" ? ExportToStandardOutput(context, arguments)
                     : ExportToFile(context, arguments, name);
}

}  // namespace flotilla::cli
