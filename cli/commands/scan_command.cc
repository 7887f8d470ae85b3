#include <algorithm>
#include <utility>

#include "cli/commands/data_commands.h"
#include "cli/io/entry_fields.h"
#include "cli/io/text_encoding.h"

namespace flotilla::cli {

namespace {

void PrintEntry(Printer& printer, const Entry& entry, bool keys_only) {
  // With keys alone, the keys are what raw output shows.
  const auto key_use = keys_only ? Field::Use::kValue : Field::Use::kKey;
  Row row = {{"key", entry.key, key_use}};
  if (!keys_only) row.push_back(ValueField(entry));
  row.push_back({"version", entry.version, Field::Use::kDetail});
  AddExpiryAndKind(entry, row);
  printer.Print(row);
}

void SayHowToGoOn(Context& context, const std::string& page_token) {
  if (page_token.empty()) return;
  context.environment().err << "more:  --page-token " << ToBase64(page_token) << "\n";
}

ExitCode RunCount(Context& context, KvClient& client, const ScanArguments& arguments) {
  auto count = client.Count(arguments.range, arguments.options);
  if (!count.ok()) return context.Report("count", count.status());
  context.PrintResult({{"count", *count, Field::Use::kValue}}, CountOfKeys(*count));
  return kExitOk;
}

// Leaves the token of the first page that it has not printed in `options`.
Status PrintPages(Context& context, KvClient& client, const KeyRange& range, ScanOptions& options) {
  Printer printer = context.MakePrinter();
  const bool limited = options.limit != 0;
  bool found = false;
  do {
    auto page = client.ScanPageAsync(range, options).get();
    if (!page.ok()) return page.status();
    for (const Entry& entry : page->entries) PrintEntry(printer, entry, options.keys_only);
    found = found || !page->entries.empty();
    options.page_token = std::move(page->next_page_token);
    if (limited) options.limit -= std::min<uint64_t>(options.limit, page->entries.size());
  } while (!options.page_token.empty() && (!limited || options.limit > 0));
  if (!found) context.Confirm("No keys found");
  return Status();
}

}  // namespace

ExitCode RunScan(Context& context, const ScanArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  if (arguments.count) return RunCount(context, *client, arguments);
  ScanOptions options = arguments.options;
  const Status status = PrintPages(context, *client, arguments.range, options);
  const ExitCode code = status.ok() ? kExitOk : context.Report("scan", status);
  // A cluster has room for few snapshots, so one stays open only for a scan that has failed.
  if (options.snapshot && status.ok()) {
    (void)client->CloseSnapshotAsync(arguments.range, options).get();
  } else if (status.reason() != reason::kSnapshotLost) {
    SayHowToGoOn(context, options.page_token);
  }
  return code;
}

}  // namespace flotilla::cli
