// chaos_client: carries out the calls of the chaos suite through the client library, for
// chaos/clients/library.py. Each line on its standard input is a question, each gets one line on
// the standard output, in any order; the end of the input ends the program, after all answers.
//
//   chaos_client --endpoints 127.0.0.1:6170,127.0.0.1:6171 --timeout-ms 5000
//   {"id":1,"f":"read","key":"k","value":null,"read":"stale"}
//   {"id":1,"type":"ok","value":"v","version":7,"staleness_ms":0}

#include <chrono>
#include <cstdio>
#include <iostream>
#include <string>
#include <utility>

#include "chaos/programs/answer_writer.h"
#include "chaos/programs/chaos_calls.h"
#include "flotilla/client.h"
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

namespace flotilla::chaos {

namespace {

// Bytes that are no text are replaced: nobody has written such a value, and so it shows.
std::string LineOf(const Json& answer) {
  return answer.dump(-1, ' ', /*ensure_ascii=*/false, Json::error_handler_t::replace);
}

void Ask(ChaosCalls& calls, const std::string& line, AnswerWriter& answers) {
  const Json question = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (!question.is_object() || !question.contains("id")) {
    std::fprintf(stderr, "chaos_client: no question with an id: %s\n", line.c_str());
    return;
  }
  answers.Expect();
  (void)calls.Perform(question).then([&answers, id = question["id"]](const Json& answer) {
    Json told = {{"id", id}};
    told.update(answer);
    answers.Write(LineOf(told));
  });
}

int Main(int argc, char** argv) {
  std::string endpoints;
  uint64_t timeout_ms = 5000;
  CLI::App app("Carries out calls of the chaos suite through the client library.");
  app.add_option("--endpoints", endpoints, "host:port,...")->required();
  app.add_option("--timeout-ms", timeout_ms, "of a call, all tries together")
      ->check(CLI::PositiveNumber);
  CLI11_PARSE(app, argc, argv);

  const std::chrono::milliseconds timeout(timeout_ms);
  const auto client = Client::Connect(endpoints, {.timeout = timeout});
  if (!client.ok()) {
    std::fprintf(stderr, "chaos_client: %s\n", client.status().ToString().c_str());
    return 1;
  }
  ChaosCalls calls(**client, timeout);
  AnswerWriter answers(stdout);
  for (std::string line; std::getline(std::cin, line);) Ask(calls, line, answers);
  return 0;
}

}  // namespace

}  // namespace flotilla::chaos

int main(int argc, char** argv) { return flotilla::chaos::Main(argc, argv); }
