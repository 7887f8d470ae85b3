#include "chaos/programs/chaos_calls.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/decimal.h"
#include "chaos/programs/answers.h"
#include "chaos/programs/question.h"

namespace flotilla::chaos {

namespace {

using std::chrono::steady_clock;

// A call on its way: reads what it needs of the question, asks the client, and leaves the rest to
// what it hangs on the answer, which must not come back here.
class Performer {
 public:
  Performer(KvClient& client, std::chrono::milliseconds timeout, const Json& question)
      : client_(client), timeout_(timeout), question_(question) {
    f_ = question_.Field("f").is_string() ? question_.Field("f").get<std::string>() : "";
    read_.level = question_.level;
    read_.timeout = write_.timeout = timeout;
  }

  Future<Json> Run() {
    using Handler = Future<Json> (Performer::*)();
    static const std::map<std::string_view, Handler> kHandlers = {
        {"read", &Performer::Read},           {"read-list", &Performer::Read},
        {"write", &Performer::Write},         {"add", &Performer::Write},
        {"delete", &Performer::Delete},       {"cas", &Performer::Swap},
        {"increment", &Performer::Increment}, {"append", &Performer::Append},
        {"read-many", &Performer::ReadMany},  {"read-accounts", &Performer::ReadAccounts},
        {"batch", &Performer::Batch},         {"transfer", &Performer::Transfer},
        {"scan", &Performer::Scan},           {"read-all", &Performer::Scan},
        {"read-settled", &Performer::Read},   {"write-expiring", &Performer::WriteExpiring}};
    const auto handler = kHandlers.find(f_);
    if (handler == kHandlers.end()) question_.Complain("there is no operation \"" + f_ + '"');
    return is_bad() ? Refused() : (this->*handler->second)();
  }

 private:
  bool is_bad() const { return question_.is_bad(); }
  Future<Json> Refused() const { return question_.Refused(); }
  std::string AccountKey(const Json& account) {
    return '{' + question_.Key() + "}/" + question_.Text(account);
  }

  static Json Told(const Entry* row, bool is_list) {
    if (is_list) return Ok(ElementsOf(row == nullptr ? "" : row->value), VersionOf(row));
    return Ok(row == nullptr ? Json() : Json(row->value), VersionOf(row));
  }
  static uint64_t VersionOf(const Entry* row) { return row == nullptr ? 0 : row->version; }

  Future<Json> Read() {
    const bool is_list = f_ == "read-list";
    std::string key = question_.Key();
    if (is_bad()) return Refused();
    if (question_.level == ReadLevel::kStale) {
      // Only an answer with several rows says how old it is when there is no such key.
      return ReadRows({std::move(key)}, [is_list](const BatchGetResult& rows) {
        const std::optional<Entry>& row = rows.entries.front();
        return Told(row.has_value() ? &*row : nullptr, is_list);
      });
    }
    return client_.GetAsync(std::move(key), read_).then([is_list](const StatusOr<GetResult>& row) {
      if (row.ok()) return Told(&*row, is_list);
      return IsNotFound(row.status()) ? Told(nullptr, is_list) : FailureOf(row.status());
    });
  }

  template <typename AnswerOf>
  Future<Json> ReadRows(std::vector<std::string> keys, const AnswerOf& answer_of) {
    if (is_bad()) return Refused();
    const bool stale = question_.level == ReadLevel::kStale;
    const size_t asked = keys.size();
    return client_.BatchGetAsync(std::move(keys), read_)
        .then([stale, asked, answer_of](const StatusOr<BatchGetResult>& rows) {
          if (!rows.ok()) return FailureOf(rows.status());
          if (rows->entries.size() != asked) return Failure("INTERNAL rows are missing");
          Json answer = answer_of(*rows);
          if (stale) answer["staleness_ms"] = rows->lag.count();
          return answer;
        });
  }

  Future<Json> ReadMany() {
    std::vector<std::string> keys;
    for (const Json& key : question_.Names(question_.Field("value"))) {
      keys.push_back(question_.Text(key));
    }
    return ReadRows(keys, [keys](const BatchGetResult& rows) {
      Json values = Json::object();
      for (size_t i = 0; i < keys.size(); ++i) {
        const std::optional<Entry>& row = rows.entries[i];
        values[keys[i]] = row.has_value() ? Json(row->value) : Json();
      }
      return Ok(std::move(values), rows.entries);
    });
  }

  Future<Json> ReadAccounts() {
    std::vector<std::string> accounts;
    std::vector<std::string> keys;
    for (const Json& account : question_.Names(question_.Field("value"))) {
      accounts.push_back(question_.Text(account));
      keys.push_back(AccountKey(account));
    }
    return ReadRows(std::move(keys), [accounts](const BatchGetResult& rows) {
      Json balances = Json::object();
      for (size_t i = 0; i < accounts.size(); ++i) {
        const std::optional<Entry>& row = rows.entries[i];
        // What is no number is told as it is: nobody has written that.
        const std::optional<int64_t> number =
            ParseNumber<int64_t>(row.has_value() ? row->value : "");
        balances[accounts[i]] = !row.has_value()     ? Json()
                                : number.has_value() ? Json(*number)
                                                     : Json(row->value);
      }
      return Ok(std::move(balances), rows.entries);
    });
  }

  // Of a write that tells only its version.
  template <typename Result>
  Future<Json> Written(Future<StatusOr<Result>> result) {
    return result.then([value = question_.Field("value")](const StatusOr<Result>& done) {
      return done.ok() ? Ok(value, done->version) : FailureOfWrite(done.status());
    });
  }

  Future<Json> Write() {
    std::string key = question_.Key();
    std::string value = question_.Text(question_.Field("value"));
    if (is_bad()) return Refused();
    return Written(client_.PutAsync(std::move(key), std::move(value), write_));
  }
  Future<Json> WriteExpiring() {
    const std::vector<Json> pair = question_.List(question_.Field("value"), 2);
    std::string key = question_.Key();
    std::string value = question_.Text(pair[0]);
    write_.ttl = std::chrono::milliseconds(question_.Number(pair[1]));
    if (is_bad()) return Refused();
    return Written(client_.PutAsync(std::move(key), std::move(value), write_));
  }
  Future<Json> Delete() {
    std::string key = question_.Key();
    return is_bad() ? Refused() : Written(client_.DeleteAsync(std::move(key), write_));
  }
  Future<Json> Append() {
    std::string key = question_.Key();
    std::string element = question_.Text(question_.Field("value")) + kListEnd;
    if (is_bad()) return Refused();
    return Written(client_.AppendAsync(std::move(key), std::move(element), write_));
  }

  Future<Json> Swap() {
    const std::vector<Json> pair = question_.List(question_.Field("value"), 2);
    std::string key = question_.Key();
    Condition condition = pair[0].is_null()
                              ? Condition::Absent(std::move(key))
                              : Condition::ValueIs(std::move(key), question_.Text(pair[0]));
    std::string value = question_.Text(pair[1]);
    if (is_bad()) return Refused();
    return client_.CompareAndSwapAsync(std::move(condition), std::move(value), write_)
        .then([asked = question_.Field("value")](const StatusOr<CasResult>& done) {
          if (!done.ok()) return FailureOfWrite(done.status());
          if (done->swapped) return Ok(asked, done->version);
          Json mismatch = Failure("MISMATCH");
          if (done->version != 0) mismatch["version"] = done->version;
          return mismatch;
        });
  }

  Future<Json> Increment() {
    std::string key = question_.Key();
    const int64_t delta = question_.Number(question_.Field("value"));
    if (is_bad()) return Refused();
    return client_.IncrementAsync(std::move(key), delta, write_)
        .then([](const StatusOr<IncrementResult>& done) {
          return done.ok() ? Ok(done->value, done->version) : FailureOfWrite(done.status());
        });
  }

  Future<Json> Batch() {
    std::vector<Mutation> mutations;
    for (const Json& item : question_.List(question_.Field("value"))) {
      const std::vector<Json> asked = question_.List(item, 3);
      const std::string f = question_.Text(asked[0]);
      std::string key = question_.Text(asked[1]);
      if (f == "write") {
        mutations.push_back(Mutation::Put(std::move(key), question_.Text(asked[2])));
      } else if (f == "increment") {
        mutations.push_back(Mutation::Increment(std::move(key), question_.Number(asked[2])));
      } else if (f == "delete") {
        mutations.push_back(Mutation::Delete(std::move(key)));
      } else {
        question_.Complain("no batch has the operation \"" + f + '"');
      }
    }
    if (is_bad()) return Refused();
    return client_.BatchAsync(std::move(mutations), write_)
        .then([asked = question_.Field("value")](const StatusOr<BatchResult>& done) {
          return done.ok() ? Ok(asked, done->results) : FailureOfWrite(done.status());
        });
  }

  // Only if both accounts are still what they were when it looked.
  Future<Json> Transfer() {
    const std::vector<Json> asked = question_.List(question_.Field("value"), 3);
    const std::vector<std::string> keys = {AccountKey(asked[0]), AccountKey(asked[1])};
    const int64_t amount = question_.Number(asked[2]);
    if (keys[0] == keys[1]) question_.Complain("a transfer is between two accounts");
    if (is_bad()) return Refused();
    return client_.BatchGetAsync(keys, {.timeout = timeout_})
        .then([&client = client_, write = write_, keys, amount,
               value = question_.Field("value")](const StatusOr<BatchGetResult>& rows) {
          if (!rows.ok()) return MakeReadyFuture(FailureOf(rows.status()));
          Transaction transaction;
          for (size_t i = 0; i < keys.size(); ++i) {
            const Entry row = rows->entries.at(i).value_or(Entry{.value = "0"});
            const std::optional<int64_t> balance = ParseNumber<int64_t>(row.value);
            if (!balance.has_value()) return MakeReadyFuture(Failure("NOT_A_NUMBER"));
            if (i == 0 && *balance < amount) return MakeReadyFuture(Failure("INSUFFICIENT"));
            const int64_t left = i == 0 ? *balance - amount : *balance + amount;
            transaction.If(Condition::VersionIs(keys[i], row.version))
                .Then(Mutation::Put(keys[i], std::to_string(left)));
          }
          return client.TxnAsync(std::move(transaction), write)
              .then([value](const StatusOr<TxnResult>& done) {
                if (!done.ok()) return FailureOfWrite(done.status());
                return done->conditions_held ? Ok(value, done->results) : Failure("MISMATCH");
              });
        });
  }

  Future<Json> Scan();

  KvClient& client_;
  const std::chrono::milliseconds timeout_;
  Question question_;
  std::string f_;
  ReadOptions read_;
  WriteOptions write_;
};

// All pages of a range, or of one prefix. One that breaks has told nothing.
struct Pages {
  KvClient& client;
  KeyRange range;
  ScanOptions options;
  steady_clock::time_point give_up_at;
  size_t prefix = 0;  // what the names of elements lack of their keys; 0: rows are asked for
  Json told = Json::array();
  std::chrono::milliseconds lag{0};
};

Future<Json> AskForPages(const std::shared_ptr<Pages>& pages) {
  return pages->client.ScanPageAsync(pages->range, pages->options)
      .then([pages](const StatusOr<ScanPage>& page) {
        if (!page.ok()) return MakeReadyFuture(FailureOf(page.status()));
        for (const Entry& row : page->entries) {
          pages->told.push_back(pages->prefix == 0 ? Json::array({row.key, row.value})
                                                   : Json(row.key.substr(pages->prefix)));
        }
        ScanOptions& options = pages->options;
        pages->lag = std::max(pages->lag, page->lag);
        const bool limited = options.limit != 0;
        if (limited) options.limit -= std::min<uint64_t>(options.limit, page->entries.size());
        if (page->next_page_token.empty() || (limited && options.limit == 0)) {
          Json answer = Ok(std::move(pages->told));
          if (options.level == ReadLevel::kStale) answer["staleness_ms"] = pages->lag.count();
          return MakeReadyFuture(std::move(answer));
        }
        if (steady_clock::now() > pages->give_up_at) {
          return MakeReadyFuture(Failure("DEADLINE_EXCEEDED"));
        }
        options.page_token = page->next_page_token;
        return AskForPages(pages);
      });
}

Future<Json> Performer::Scan() {
  KeyRange range;
  size_t prefix = 0;
  uint64_t limit = 0;
  if (f_ == "read-all") {
    range = {AccountKey(""), AccountKey("~")};
    prefix = range.from.size();
  } else {
    const Json& asked = question_.Field("value");
    range = {question_.Text(Question::In(asked, "from")),
             question_.Text(Question::In(asked, "to"))};
    const Json& most = Question::In(asked, "limit");
    if (!most.is_null()) limit = static_cast<uint64_t>(question_.Number(most));
  }
  if (is_bad()) return Refused();
  const ScanOptions options{.level = question_.level, .timeout = timeout_, .limit = limit};
  return AskForPages(std::make_shared<Pages>(Pages{.client = client_,
                                                   .range = std::move(range),
                                                   .options = options,
                                                   .give_up_at = steady_clock::now() + 2 * timeout_,
                                                   .prefix = prefix}));
}

}  // namespace

Future<Json> ChaosCalls::Perform(const Json& question) {
  if (std::optional<Future<Json>> answer = watches_.Perform(question)) return *std::move(answer);
  if (std::optional<Future<Json>> answer = locks_.Perform(question)) return *std::move(answer);
  if (std::optional<Future<Json>> answer = txns_.Perform(question)) return *std::move(answer);
  return Performer(client_, timeout_, question).Run();
}

}  // namespace flotilla::chaos
