// Runs the command-line tool on a store in memory.
#ifndef FLOTILLA_TESTS_CLI_CLI_FIXTURE_H_
#define FLOTILLA_TESTS_CLI_CLI_FIXTURE_H_

#include <functional>
#include <sstream>

#include "cli/io/environment.h"
#include "flotilla/testing/fake_kv_client.h"
#include <gtest/gtest.h>

namespace flotilla::cli {

// What a test wants of pages, and learns about them.
struct Paging {
  int scans = 0;
  std::function<void()> before_scan;
  int closed_snapshots = 0;
  bool only_first_deletes = false;
};

// Hands every call to a client that the test keeps.
class Forwarder final : public KvClient {
 public:
  Forwarder(KvClient& to, Paging& paging) : to_(to), paging_(paging) {}

 private:
  Future<StatusOr<GetResult>> DoGet(std::string key, ReadOptions o) override {
    return to_.GetAsync(std::move(key), o);
  }
  Future<StatusOr<BatchGetResult>> DoBatchGet(std::vector<std::string> keys,
                                              ReadOptions o) override {
    return to_.BatchGetAsync(std::move(keys), o);
  }
  Future<StatusOr<ScanPage>> DoScanPage(KeyRange range, ScanOptions o, bool count_only) override {
    ++paging_.scans;
    if (paging_.before_scan != nullptr) paging_.before_scan();
    if (!count_only) return to_.ScanPageAsync(std::move(range), o);
    StatusOr<uint64_t> count = to_.Count(range, o);
    if (!count.ok()) return MakeReadyFuture(StatusOr<ScanPage>(count.status()));
    ScanPage page;
    page.count = *count;
    return MakeReadyFuture(StatusOr<ScanPage>(std::move(page)));
  }
  Future<StatusOr<PutResult>> DoPut(std::string key, std::string value, WriteOptions o) override {
    return to_.PutAsync(std::move(key), std::move(value), o);
  }
  Future<StatusOr<DeleteResult>> DoDelete(std::string key, WriteOptions o) override {
    return to_.DeleteAsync(std::move(key), o);
  }
  Future<StatusOr<CasResult>> DoCompareAndSwap(Condition condition, std::string value,
                                               WriteOptions o) override {
    return to_.CompareAndSwapAsync(std::move(condition), std::move(value), o);
  }
  Future<StatusOr<IncrementResult>> DoIncrement(std::string key, int64_t delta,
                                                WriteOptions o) override {
    return to_.IncrementAsync(std::move(key), delta, o);
  }
  Future<StatusOr<AppendResult>> DoAppend(std::string key, std::string value,
                                          WriteOptions o) override {
    return to_.AppendAsync(std::move(key), std::move(value), o);
  }
  Future<StatusOr<DeleteRangeResult>> DoDeleteRangePage(KeyRange range,
                                                        DeleteRangeOptions o) override {
    if (paging_.only_first_deletes && !o.page_token.empty()) {
      return MakeReadyFuture(StatusOr<DeleteRangeResult>(
          Status(StatusCode::kResourceExhausted, "no room", reason::kDiskFull)));
    }
    return to_.DeleteRangePageAsync(std::move(range), o);
  }
  Future<StatusOr<BatchResult>> DoBatch(std::vector<Mutation> mutations, WriteOptions o) override {
    return to_.BatchAsync(std::move(mutations), o);
  }
  Future<StatusOr<TxnResult>> DoTxn(Transaction transaction, WriteOptions o) override {
    return to_.TxnAsync(std::move(transaction), o);
  }
  Future<Status> DoCloseSnapshot(KeyRange range, ScanOptions o) override {
    if (!o.page_token.empty()) ++paging_.closed_snapshots;
    return to_.CloseSnapshotAsync(std::move(range), o);
  }

  std::shared_ptr<internal::Coordinator> coordinator() override { return CoordinatorOf(to_); }

  KvClient& to_;
  Paging& paging_;
};

struct Ran {
  int code;
  std::string out;
  std::string err;
};

class CliTest : public ::testing::Test {
 protected:
  Ran Run(std::vector<std::string> args, const std::string& input = "") {
    std::istringstream in(input);
    return RunOn(in, std::move(args));
  }
  Ran RunOn(std::istream& in, std::vector<std::string> args) {
    std::ostringstream out;
    if (out_fails_) out.setstate(std::ios::badbit);
    std::ostringstream err;
    Environment environment{
        in,
        out,
        err,
        terminal_,
        terminal_,
        [this](const std::string& endpoints, const ClientOptions& options) {
          if (options.database != 0) {
            return StatusOr<std::unique_ptr<KvClient>>(std::make_unique<testing::FakeKvClient>());
          }
          endpoints_ = endpoints;
          timeout_ = options.timeout;
          zone_ = options.zone;
          password_ = options.credentials.password;
          token_ = options.credentials.token;
          return StatusOr<std::unique_ptr<KvClient>>(std::make_unique<Forwarder>(store_, paging_));
        },
        [this](const std::string&, std::chrono::milliseconds) {
          return StatusOr<ClusterStatus>(cluster_);
        },
        {}};
    environment.wall_time = [this] { return std::chrono::system_clock::time_point(now_); };
    environment.credentials = credentials_;
    environment.ask_secret = ask_secret_;
    const int code = RunCommandLine(std::move(args), environment);
    return {code, out.str(), err.str()};
  }
  void FailNext(StatusCode code, std::string_view why, Outcome outcome) {
    Status::Fields fields;
    fields.code = code;
    fields.message = "because";
    fields.reason = why;
    fields.outcome = outcome;
    store_.FailNext(Status(fields));
  }

  void AdvanceTime(std::chrono::milliseconds time) {
    now_ += time;
    store_.AdvanceTime(time);
  }

  static constexpr uint64_t kStartMs = 1'000'000;
  std::chrono::milliseconds now_{kStartMs};
  bool terminal_ = false;
  bool out_fails_ = false;
  testing::FakeKvClient store_{kStartMs};
  Paging paging_;
  ClusterStatus cluster_;
  Credentials credentials_;
  std::function<std::string(const std::string& prompt)> ask_secret_;
  std::string password_;  // of the last connection
  std::string token_;     // likewise
  std::string endpoints_;
  std::chrono::milliseconds timeout_{0};
  std::string zone_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_TESTS_CLI_CLI_FIXTURE_H_
