// Keys over HTTP (docs/http.md).
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/store/callers/http_messages.h"
#include "tests/simulation/store/callers/listing.h"
#include "tests/simulation/store/model/native_model.h"

namespace flotilla::simulation::store {

namespace {

constexpr int kOk = 200;
constexpr int kNotModified = 304;
constexpr int kNotFound = 404;
constexpr int kConditionFailed = 412;

bool EndHttp(Request& request, int status, const std::string& body) {
  const bool is_served =
      status == kOk || status == kNotModified || status == kNotFound || status == kConditionFailed;
  return is_served ? request.End(Ending::kServed, absl::StrCat(status, " ", body))
                   : request.End(ErrorOfHttp(status, body));
}

void GetOverHttp(Caller& caller) {
  CommandDraws draws = caller.DrawInSlot();
  const std::string key = draws.AnyKey();
  const uint64_t cached = caller.random.Chance(1, 3) ? draws.RecentState(key).version : 0;
  HttpHeaders headers;
  if (cached != 0) headers["If-None-Match"] = absl::StrCat("\"", cached, "\"");
  const RequestPtr request = caller.Begin("GET " + key);
  request->Uses(Request::kReads, key);
  caller.context.ports.Http(
      caller.endpoint, "GET", "/v1/keys/" + PercentEncoded(key), headers, "",
      [=, &caller](int status, const HttpHeaders&, const std::string& body) {
        const bool is_served = EndHttp(*request, status, body);
        request->Add([=, row = status == kOk ? RowOfHttp(body) : v1::KeyValue()](StepRun& run) {
          const bool is_cached = run.Find(key) != nullptr && run.Find(key)->version == cached;
          run.Expect(is_cached == (status == kNotModified));
          if (!is_cached) SeeRow(run, key, row);
        });
        caller.done(is_served);
      });
}

// A write over HTTP stands for the operation that runs if its condition holds.
struct HttpWrite {
  std::string key;
  std::optional<uint64_t> version;  // 0: the key must be absent
  bool must_exist = false;
  v1::PipelineOperation operation;

  bool has_condition() const { return version.has_value() || must_exist; }

  void Run(StepRun& run, int status, uint64_t new_version) const {
    const ModelKey* const old = run.Find(key);
    const uint64_t found = old == nullptr ? 0 : old->version;
    int expected = operation.has_delete_() && found == 0 ? kNotFound : kOk;
    if (version.value_or(found) != found || (must_exist && found == 0)) expected = kConditionFailed;
    run.Expect(status == 0 || status == expected);
    if (expected == kOk) RunNativeOperation(run, operation, nullptr, "");
    if (status == kOk) run.SeeVersion(key, new_version);
  }
};

void WriteOverHttp(Caller& caller) {
  CommandDraws draws = caller.DrawInSlot();
  HttpWrite write{.key = draws.AnyKey(), .must_exist = caller.random.Chance(1, 6)};
  const uint64_t kind = caller.random.Below(4);
  const uint64_t version = draws.RecentState(write.key).version;
  if (!write.must_exist && (kind != 0 || version != 0) && caller.random.Chance(1, 3))
    write.version = version;
  HttpHeaders headers;
  if (write.has_condition())
    headers[write.version == 0U ? "If-None-Match" : "If-Match"] =
        write.version > 0U ? absl::StrCat("\"", version, "\"") : "*";
  std::string query;
  const std::string value = kind == 0 ? "" : draws.Value();
  const auto set_value = [&](auto& put) {
    put.set_value(value);
    put.set_ttl_ms(draws.NativeTtl());
    if (put.ttl_ms() != 0) query = absl::StrCat("?ttl=", put.ttl_ms(), "ms");
  };
  if (kind == 0) {
    write.operation.mutable_delete_()->set_key(write.key);
  } else if (kind == 1) {
    query.append("?ttl=keep");
    v1::WriteOperation::SetValue& set =
        *write.operation.mutable_batch()->add_operations()->mutable_set_value();
    set.set_key(write.key);
    set.set_value(value);
  } else if (write.must_exist || write.version > 0U) {
    write.operation.mutable_compare_and_swap()->mutable_condition()->set_key(write.key);
    write.operation.mutable_compare_and_swap()->mutable_condition()->set_exists(true);
    set_value(*write.operation.mutable_compare_and_swap());
  } else {
    write.operation.mutable_put()->set_key(write.key);
    set_value(*write.operation.mutable_put());
  }
  const RequestPtr request =
      caller.Begin(absl::StrCat("HTTP ", write.operation.ShortDebugString(),
                                absl::StrJoin(headers, "", absl::PairFormatter(": "))));
  DeclareKeys(*request, write.operation);
  if (write.has_condition()) request->Uses(Request::kReads, write.key);
  caller.context.ports.Http(
      caller.endpoint, kind == 0 ? "DELETE" : "PUT",
      "/v1/keys/" + PercentEncoded(write.key) + query, headers, value,
      [=, &caller](int status, const HttpHeaders&, const std::string& body) {
        const bool is_served = EndHttp(*request, status, body);
        request->Add([=, seen = status == kOk ? RowOfHttp(body).version() : 0](
                         StepRun& run) { write.Run(run, is_served ? status : 0, seen); },
                     {write.key});
        caller.done(is_served);
      });
}

// A snapshot shows a moment during `opening`, its first page.
void ListPageOverHttp(Caller& caller, const std::shared_ptr<Listing>& listing,
                      const std::string& target, const std::string& token,
                      const RequestPtr& opening) {
  const RequestPtr request = caller.Begin("GET " + target);
  request->Uses(Request::kReads, listing->range());
  caller.context.ports.Http(
      caller.endpoint, "GET",
      token.empty() ? target : target + "&page_token=" + PercentEncoded(token), {}, "",
      [=, &caller](int status, const HttpHeaders&, const std::string& body) {
        if (!EndHttp(*request, status, body)) return caller.done(false);
        const v1::ScanResponse page = PageOfHttp(body);
        const bool is_last = page.next_page_token().empty();
        const RequestPtr& first = opening == nullptr ? request : opening;
        if (target.ends_with("snapshot")) {
          first->Add(listing->AddSnapshotPage(page, is_last));
        } else {
          listing->AddPage(*request, page, is_last);
        }
        if (is_last) return caller.done(true);
        ListPageOverHttp(caller, listing, target, page.next_page_token(), first);
      });
}

void ListOverHttp(Caller& caller) {
  v1::ScanRequest scan;
  if (caller.random.Chance(1, 2)) {
    scan.set_start_key("a/");
    scan.set_end_key("a0");
  }
  scan.set_keys_only(caller.random.Chance(1, 4));
  scan.set_page_size(
      static_cast<uint32_t>(caller.random.Between(2, caller.context.options.all_keys.size())));
  const bool is_snapshot =
      caller.context.options.Has(Feature::kSnapshotReads) && caller.random.Chance(1, 2);
  const std::string target =
      absl::StrCat("/v1/keys?prefix=", scan.start_key(), "&limit=", scan.page_size(),
                   scan.keys_only() ? "&keys_only" : "", is_snapshot ? "&snapshot" : "");
  ListPageOverHttp(caller, std::make_shared<Listing>(caller, scan), target, "", nullptr);
}

}  // namespace

std::vector<Action> HttpActions() {
  return {
      {"HTTP get", Feature::kHttp, 6, GetOverHttp},
      {"HTTP write", Feature::kHttp, 12, WriteOverHttp},
      {"HTTP listing", Feature::kHttp, 3, ListOverHttp},
  };
}

}  // namespace flotilla::simulation::store
