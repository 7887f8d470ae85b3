#include "cli/coordination/watch_command.h"

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "cli/coordination/caught_signals.h"
#include "cli/coordination/streaming.h"
#include "cli/io/entry_fields.h"
#include "cli/io/output_file.h"
#include "cli/io/text_encoding.h"

namespace flotilla::cli {

namespace {

// Far more than the cursor of a cluster with a shard for each slot.
constexpr uintmax_t kCursorFileBytesMax = 1 << 20;
// Even an idle watch gets a batch every ten seconds.
constexpr std::chrono::seconds kSilenceBeforeWarning{15};

Status CursorFileError(const char* verb, const std::string& name) {
  return Status(StatusCode::kInternal, std::string("cannot ") + verb + " " + Quoted(name) + ": " +
                                           std::generic_category().message(errno));
}

// Returns an empty cursor for a file that is missing, or empty as mktemp leaves it.
StatusOr<std::string> ReadCursorFile(const std::string& name) {
  std::error_code error;
  if (!std::filesystem::exists(name, error) && !error) return std::string();
  const uintmax_t size = std::filesystem::file_size(name, error);
  if (error) return Status(StatusCode::kInternal, Quoted(name) + ": " + error.message());
  std::optional<std::string> cursor;
  if (size <= kCursorFileBytesMax) {
    std::string text(size, '\0');
    if (!std::ifstream(name).read(text.data(), std::ssize(text))) {
      return CursorFileError("read", name);
    }
    absl::StripAsciiWhitespace(&text);
    cursor = FromBase64(text);
  }
  if (cursor.has_value()) return *std::move(cursor);
  return Status(StatusCode::kInvalidArgument, Quoted(name) + " does not hold a cursor");
}

Status WriteCursorFile(const std::string& name, const std::string& cursor) {
  OutputFile file;
  const bool written = file.Open(name) && file.Write(ToBase64(cursor) + "\n") && file.Commit();
  return written ? Status() : CursorFileError("write", name);
}

Row EventRow(const WatchEvent& event) {
  const bool is_put = event.type == WatchEvent::Type::kPut;
  const char* const removal = event.type == WatchEvent::Type::kDelete ? "DELETE" : "EXPIRE";
  Row row = {{"type", std::string(is_put ? "PUT" : removal)}, {"key", event.entry.key}};
  if (is_put) row.push_back(ValueField(event.entry));
  row.push_back({"version", event.entry.version, Field::Use::kDetail});
  AddExpiryAndKind(event.entry, row);
  return row;
}

class WatchPrinter {
 public:
  WatchPrinter(Context& context, const WatchArguments& arguments, std::string cursor)
      : context_(context), arguments_(arguments), saved_(std::move(cursor)) {}

  // Leaves a failure of standard output in the stream's state.
  Status Handle(const WatchBatch& batch) {
    if (!arguments_.cursor_file.has_value() || !batch.synced) {
      Print(batch);
      return Status();
    }
    // An interruption between the two steps would make the next run repeat the batch. A second
    // signal still ends a process whose reader is stuck.
    CaughtSignals signals({SIGINT, SIGTERM, SIGHUP}, CaughtSignals::Repeat::kHasUsualEffect);
    Print(batch);
    Status saved = Save(*arguments_.cursor_file, batch.cursor);
    if (saved.ok()) signals.Deliver();
    return saved;
  }

  // A cursor exists only at the end of a batch, so a run that saves it may pass the limit.
  bool is_done() const {
    return arguments_.limit != 0 && printed_ >= arguments_.limit &&
           !(arguments_.cursor_file.has_value() && is_listing_);
  }

 private:
  void Print(const WatchBatch& batch) {
    {
      Printer printer = MakeStreamPrinter(context_);
      if (batch.reset) printer.Print({{"type", std::string("RESET")}});
      is_listing_ = is_listing_ || batch.reset;
      size_t left = batch.events.size();
      for (const WatchEvent& event : batch.events) {
        if (is_done() && !arguments_.cursor_file.has_value()) break;
        printer.Print(EventRow(event));
        ++printed_;
        --left;
      }
      if (left == 0 && batch.synced && std::exchange(is_listing_, false)) {
        printer.Print({{"type", std::string("SYNCED")}});
      }
    }
    context_.environment().out.flush();
  }

  Status Save(const std::string& name, const std::string& cursor) {
    if (cursor == saved_) return Status();
    Environment& environment = context_.environment();
    environment.sync_out();
    if (!environment.out) return Status();
    saved_ = cursor;
    return WriteCursorFile(name, cursor);
  }

  Context& context_;
  const WatchArguments& arguments_;
  std::string saved_;
  uint64_t printed_ = 0;
  bool is_listing_ = false;
};

// A watch retries for ever and does not say why it fails, so a read finds that out.
void WarnOfSilence(std::ostream& err, KvClient& client, const WatchArguments& arguments) {
  std::string key = arguments.key.value_or(arguments.range.from);
  if (key.empty()) key.push_back('\0');
  const Status why = client.Get(std::move(key), {.timeout = std::chrono::seconds(1)}).status();
  err << "warning: no node has served the watch for " << kSilenceBeforeWarning.count()
      << " seconds, and it keeps trying"
      << (why.code() == StatusCode::kUnavailable ? ": " + why.message() : "") << "\n";
}

ExitCode ReportEndOfWatch(Context& context, const WatchOptions& options, const Status& why) {
  if (options.cursor.empty() || why.code() != StatusCode::kInvalidArgument) {
    return context.Report("watch", why);
  }
  return ReportError(context.environment().err, "watch", why,
                     "use a cursor file only with the key or range that it was written for");
}

}  // namespace

ExitCode RunWatch(Context& context, const WatchArguments& arguments) {
  Environment& environment = context.environment();
  WatchOptions options{.initial_state = arguments.initial, .list_if_compacted = arguments.initial};
  if (const std::optional<std::string>& name = arguments.cursor_file) {
    StatusOr<std::string> cursor = ReadCursorFile(*name);
    // Otherwise every run would print its first batch and then fail.
    if (cursor.ok() && !OutputFile().Open(*name)) cursor = CursorFileError("write", *name);
    if (!cursor.ok()) {
      return ReportUsageError(environment.err, cursor.status().message(),
                              "give --cursor-file a new file, or one that watch has written");
    }
    options.cursor = *std::move(cursor);
  }
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  Watcher watcher = arguments.key.has_value() ? client->Watch(*arguments.key, options)
                                              : client->Watch(arguments.range, options);
  WatchPrinter printer(context, arguments, options.cursor);
  while (!printer.is_done()) {
    const auto warn_at = environment.now() + kSilenceBeforeWarning;
    bool has_warned = false;
    const auto batch = NextWhileRead(environment, watcher, [&] {
      if (environment.now() >= warn_at && !std::exchange(has_warned, true))
        WarnOfSilence(environment.err, *client, arguments);
    });
    if (!batch.has_value()) return kExitOther;
    if (!batch->ok()) return ReportEndOfWatch(context, options, batch->status());
    if (has_warned) environment.err << "the watch is being served again\n";
    const Status handled = printer.Handle(**batch);
    if (!handled.ok()) return context.Report("save the cursor", handled);
  }
  return kExitOk;
}

}  // namespace flotilla::cli
