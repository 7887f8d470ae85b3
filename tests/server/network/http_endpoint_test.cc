// The HTTP server without its routes: framing, keep-alive, limits and the stop.
#include "server/network/http/http_endpoint.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cctype>
#include <deque>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/core/rest/json_reply.h"
#include "server/network/http/http_body.h"
#include <httplib.h>

namespace flotilla::server {
namespace {

using std::chrono::seconds;
using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class EndpointClock : public Clock {
 public:
  MonoTime Now() const override { return MonoTime(Duration(now_.load())); }
  WallTime WallNow() const override { return {}; }
  void Advance(Duration duration) { now_ += duration.count(); }

 private:
  std::atomic<int64_t> now_ = 0;
};

// A connection that sends what the test says.
class RawConnection {
 public:
  explicit RawConnection(uint16_t port) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in target{};
    target.sin_family = AF_INET;
    target.sin_port = htons(port);
    target.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const auto* address = reinterpret_cast<const sockaddr*>(&target);
    EXPECT_EQ(::connect(socket_.get(), address, sizeof(target)), 0);
  }

  void Write(std::string_view text) const {
    EXPECT_EQ(::send(socket_.get(), text.data(), text.size(), MSG_NOSIGNAL), std::ssize(text));
  }
  // Without `end`, it reads until the other end closes.
  std::string Read(std::string_view end = {}) const {
    std::string text;
    std::array<char, 1000> buffer;
    while (end.empty() || !text.ends_with(end)) {
      const ssize_t got = ::read(socket_.get(), buffer.data(), buffer.size());
      EXPECT_GE(got, 0) << "the connection was reset";
      if (got <= 0) break;
      text.append(buffer.data(), got);
    }
    return text;
  }

 private:
  Descriptor socket_;
};

constexpr std::string_view kGetProbe = "GET /probe HTTP/1.1\r\n\r\n";
constexpr size_t kEchoLimit = 100'000;

std::string HeadOfPut(const std::string& path, const std::string& headers) {
  return "PUT " + path + " HTTP/1.1\r\n" + headers + "\r\n\r\n";
}

std::vector<int> StatusesIn(const std::string& replies) {
  std::vector<int> statuses;
  for (size_t at = 0; (at = replies.find("HTTP/1.1 ", at)) != std::string::npos; ++at) {
    if (std::isdigit(replies[at + 9]) != 0)
      statuses.push_back(std::stoi(replies.substr(at + 9, 3)));
  }
  return statuses;
}

class HttpEndpointTest : public testing::Test {
 protected:
  HttpEndpointTest() {
    const auto probe = [](const HttpQuery& query) {
      return HttpReply{.body = query.verbose ? "long" : "short"};
    };
    endpoint_->Serve({{"/probe", probe}},
                     [this](const HttpRequest& request, const CallerCredentials&,
                            const HttpResponder& respond) { Handle(request, respond); });
  }
  ~HttpEndpointTest() override { endpoint_->Stop(); }

  uint16_t port() const { return endpoint_->address().port; }
  std::string Exchange(std::string_view request) const {
    const RawConnection connection(port());
    connection.Write(request);
    return connection.Read();
  }
  // Returns once the endpoint has seen what was sent before.
  void Probe() const {
    EXPECT_THAT(Exchange("GET /probe HTTP/1.0\r\n\r\n"), EndsWith("\r\n\r\nshort"));
  }

  void Handle(const HttpRequest& request, const HttpResponder& respond) {
    if (request.path == "/wait") return waiting_.set_value(respond);
    HttpReply reply{.status = 404, .body = "unknown"};
    if (request.path == "/stream") reply = {.body = "first", .ask_for_more = [] {}};
    if (request.path == "/large") reply = {.body = std::string(10 << 20, 'x')};
    if (request.path == "/echo") {
      reply = request.has_unread_body ? HttpReply::Continue(kEchoLimit)
                                      : HttpReply{.body = "<" + request.body + ">"};
    }
    respond([reply] { return reply; });
  }

  EndpointClock clock_;
  const CredentialsFactory plain_text_{};
  InputBudget budget_{1 << 20};
  std::atomic<bool> is_short_of_memory_ = false;
  std::promise<HttpResponder> waiting_;
  const std::unique_ptr<HttpEndpoint> endpoint_ = HttpEndpoint::Create(
      *Listener::Listen({"127.0.0.1", 0}, {}),
      {clock_, plain_text_, budget_, [this] { return is_short_of_memory_.load(); }, RefusalReply},
      {});
};

TEST_F(HttpEndpointTest, ServesPages) {
  httplib::Client client("127.0.0.1", port());
  client.set_keep_alive(true);
  EXPECT_EQ(client.Get("/probe")->body, "short");
  EXPECT_EQ(client.Head("/probe")->body, "");
  EXPECT_EQ(client.Get("/probe?verbose")->body, "long");
  EXPECT_EQ(client.Get("/other")->status, 404);
  EXPECT_EQ(client.Post("/probe")->status, 405);
}

TEST_F(HttpEndpointTest, ServesPagesThatDoNotFitIntoASocket) {
  EXPECT_EQ(httplib::Client("127.0.0.1", port()).Get("/large")->body, std::string(10 << 20, 'x'));
}

TEST_F(HttpEndpointTest, CanBeStoppedRightAfterItStarted) {
  endpoint_->Stop();
  EXPECT_FALSE(httplib::Client("127.0.0.1", port()).Get("/probe"));
}

TEST_F(HttpEndpointTest, ARequestMayComeInPieces) {
  const RawConnection connection(port());
  for (const char* piece : {"PUT /ec", "ho HTTP/1.1\r\nContent-Length: 2", "\r\n\r", "\na", "b"}) {
    connection.Write(piece);
    Probe();
  }
  EXPECT_THAT(connection.Read(">"), EndsWith("<ab>"));
}

TEST_F(HttpEndpointTest, PipelinedRequestsAreAnsweredInOrder) {
  const std::string large(50'000, 'x');
  std::string requests = HeadOfPut("/echo", "Content-Length: 50000") + large + "\r\n" +
                         HeadOfPut("/echo", "Transfer-Encoding: chunked") + "1\r\na\r\n0\r\n\r\n";
  for (int i = 0; i < 300; ++i) requests += kGetProbe;
  const std::string replies =
      Exchange(requests + "GET /other HTTP/1.1\r\nConnection: Close\r\n\r\n" + "GET /never");
  std::vector<int> expected(302, 200);
  expected.push_back(404);
  EXPECT_EQ(StatusesIn(replies), expected);
  EXPECT_LT(replies.find("<" + large + ">"), replies.find("<a>"));
  EXPECT_LT(replies.find("<a>"), replies.find("short"));
  EXPECT_EQ(budget_.used(), 0U);
}

TEST_F(HttpEndpointTest, ABodyIsNeverTakenForARequest) {
  const RawConnection late(port());
  late.Write(HeadOfPut("/other", "Content-Length: " + std::to_string(kGetProbe.size())));
  EXPECT_THAT(late.Read("unknown"), HasSubstr("Connection: close"));
  late.Write(kGetProbe);
  EXPECT_EQ(late.Read(), "");
  EXPECT_EQ(StatusesIn(Exchange(
                HeadOfPut("/other", "Content-Length: " + std::to_string(kGetProbe.size())) +
                std::string(kGetProbe) + "GET /other HTTP/1.0\r\n\r\n")),
            (std::vector{404, 404}));
}

TEST_F(HttpEndpointTest, AnUnwantedBodyIsNeitherAskedForNorStored) {
  const RawConnection connection(port());
  connection.Write(HeadOfPut("/probe", "Content-Length: 8000000\r\nExpect: 100-continue"));
  EXPECT_EQ(StatusesIn(connection.Read()), std::vector{405});
  connection.Write(std::string(8'000'000, 'x'));
  EXPECT_EQ(budget_.used(), 0U);
}

TEST_F(HttpEndpointTest, AWantedBodyIsAskedFor) {
  const RawConnection connection(port());
  connection.Write(HeadOfPut("/echo", "Content-Length: 1\r\nExpect: 100-continue"));
  EXPECT_EQ(connection.Read("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  connection.Write("a");
  EXPECT_THAT(connection.Read(">"), EndsWith("<a>"));
}

TEST_F(HttpEndpointTest, AClientThatSendsAllOfAnOversizedBodyStillGetsItsAnswer) {
  std::string chunks;
  for (int i = 0; i < 300; ++i) chunks += "10000\r\n" + std::string(0x10000, 'x') + "\r\n";
  for (const char* header :
       {"Content-Length: 20000000", "Content-Length: 100001", "Transfer-Encoding: chunked"}) {
    EXPECT_EQ(StatusesIn(Exchange(HeadOfPut("/echo", header) + chunks)), std::vector{413});
    EXPECT_EQ(budget_.used(), 0U);
  }
}

TEST_F(HttpEndpointTest, AFullBudgetRefusesBodiesAndLongHeadsButNoProbe) {
  InputReservation all(budget_, InputShare::kLoggedIn);
  ASSERT_TRUE(all.Grow(budget_.limit(InputShare::kLoggedIn)));
  EXPECT_THAT(Exchange(HeadOfPut("/echo", "Content-Length: 50000") + std::string(50'000, 'x')),
              AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("NOT_APPLIED")));
  EXPECT_THAT(Exchange("GET /" + std::string(20'000, 'x')), StartsWith("HTTP/1.1 503"));
  Probe();
}

TEST_F(HttpEndpointTest, SlowRequestsAreAnsweredAndIdleConnectionsClosed) {
  const RawConnection head(port()), body(port()), used_once(port()), reused(port());
  head.Write("GET /pro");
  body.Write(HeadOfPut("/echo", "Content-Length: 2\r\nExpect: 100-continue"));
  body.Read("\r\n\r\n");
  for (const RawConnection* one : {&used_once, &reused, &reused}) {
    one->Write(kGetProbe);
    one->Read("short");
  }
  Probe();
  clock_.Advance(seconds(5));
  EXPECT_THAT(head.Read(), StartsWith("HTTP/1.1 408"));
  EXPECT_EQ(used_once.Read(), "");
  clock_.Advance(seconds(60));
  EXPECT_THAT(body.Read(), StartsWith("HTTP/1.1 408"));
  reused.Write(kGetProbe);
  EXPECT_THAT(reused.Read("short"), HasSubstr("Keep-Alive: timeout=75"));
}

TEST_F(HttpEndpointTest, AWriteThatTheNodeNeverAnswersHasAnUnknownOutcome) {
  const RawConnection connection(port());
  connection.Write(HeadOfPut("/wait", "Content-Length: 0"));
  const HttpResponder respond = waiting_.get_future().get();
  clock_.Advance(seconds(30));
  EXPECT_THAT(connection.Read(), AllOf(StartsWith("HTTP/1.1 504"), HasSubstr("UNKNOWN")));
}

TEST_F(HttpEndpointTest, AFloodOfSilentConnectionsDisplacesOnlyItsOwnKind) {
  const RawConnection pooled(port()), uploading(port()), waiting(port());
  pooled.Write(kGetProbe);
  pooled.Read("short");
  uploading.Write(HeadOfPut("/echo", "Content-Length: 1\r\nExpect: 100-continue"));
  uploading.Read("\r\n\r\n");
  waiting.Write("GET /wait HTTP/1.0\r\n\r\n");
  const HttpResponder respond = waiting_.get_future().get();
  std::deque<RawConnection> silent;
  for (int i = 0; i < 200; ++i) silent.emplace_back(port());
  Probe();
  EXPECT_THAT(silent.front().Read(), AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("Retry-After")));
  pooled.Write(kGetProbe);
  EXPECT_THAT(pooled.Read(), AllOf(HasSubstr("Connection: close"), EndsWith("short")));
  uploading.Write("a");
  EXPECT_THAT(uploading.Read(), EndsWith("<a>"));
  respond([] { return HttpReply{.body = "done"}; });
  EXPECT_THAT(waiting.Read(), EndsWith("done"));
}

TEST_F(HttpEndpointTest, AStreamWaitsForItsNextPartWithoutADeadline) {
  const RawConnection reader(port());
  reader.Write("GET /wait HTTP/1.1\r\n\r\n");
  const HttpResponder respond = waiting_.get_future().get();
  std::promise<void> asked;
  respond([&] { return HttpReply{.body = "first", .ask_for_more = [&] { asked.set_value(); }}; });
  EXPECT_THAT(reader.Read("\r\n\r\n5\r\nfirst\r\n"),
              AllOf(HasSubstr("Transfer-Encoding: chunked"), Not(HasSubstr("Content-Length"))));
  asked.get_future().wait();
  clock_.Advance(seconds(3600));
  Probe();
  respond([] { return HttpReply{.body = "the last part"}; });
  EXPECT_EQ(reader.Read(), "d\r\nthe last part\r\n0\r\n\r\n");
}

TEST_F(HttpEndpointTest, AReaderThatTakesNothingIsDroppedOnceOthersNeedTheMemory) {
  const RawConnection reader(port());
  reader.Write("GET /wait HTTP/1.0\r\n\r\n");
  std::promise<void> made;
  std::promise<void> dropped;
  waiting_.get_future().get()([&] {
    const std::shared_ptr<void> hold(nullptr, [&](void*) { dropped.set_value(); });
    made.set_value();
    return HttpReply{.body = std::string(32 << 20, 'x'), .ask_for_more = [hold] { ADD_FAILURE(); }};
  });
  made.get_future().wait();
  Probe();
  clock_.Advance(seconds(3600));
  Probe();
  const std::future<void> is_dropped = dropped.get_future();
  EXPECT_EQ(is_dropped.wait_for(seconds(0)), std::future_status::timeout);
  is_short_of_memory_ = true;
  is_dropped.wait();
  Probe();
}

TEST_F(HttpEndpointTest, StreamsTakeHalfOfTheConnectionsAndAreNeverDisplaced) {
  std::deque<RawConnection> streams;
  for (int i = 0; i < 32; ++i) {
    streams.emplace_back(port()).Write("GET /stream HTTP/1.0\r\n\r\n");
    EXPECT_THAT(streams.back().Read("first"), EndsWith("close\r\n\r\nfirst"));
  }
  std::deque<RawConnection> silent;
  for (int i = 0; i < 100; ++i) silent.emplace_back(port());
  Probe();
  EXPECT_THAT(Exchange("GET /stream HTTP/1.0\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.1 429"), HasSubstr("32 open streams")));
  streams.pop_front();
  Probe();
  EXPECT_THAT(Exchange("HEAD /stream HTTP/1.0\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.1 200"), EndsWith("\r\n\r\n")));
}

TEST_F(HttpEndpointTest, AStopAnswersTheRequestsUnderWay) {
  std::future<void> stopped;
  const RawConnection idle(port()), uploading(port()), waiting(port());
  idle.Write(kGetProbe);
  idle.Read("short");
  uploading.Write(HeadOfPut("/echo", "Content-Length: 1"));
  waiting.Write("GET /wait HTTP/1.1\r\n\r\n");
  const HttpResponder respond = waiting_.get_future().get();
  stopped = std::async(std::launch::async, [this] { endpoint_->Stop(); });
  EXPECT_EQ(idle.Read(), "");
  EXPECT_THAT(uploading.Read(), AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("NOT_APPLIED")));
  respond([] { return HttpReply{.body = "done"}; });
  EXPECT_THAT(waiting.Read(), AllOf(Not(HasSubstr("keep-alive")), EndsWith("done")));
}

int StatusOfHead(const std::string& head) {
  return ParseHttpRequest(head)->refusal.value_or(HttpRefusal{.status = 200}).status;
}

TEST(HttpMessage, RefusesWhatIsNoRequest) {
  EXPECT_FALSE(ParseHttpRequest("GET /").has_value());
  for (const char* bad : {"\r\n\r\n", "GET\r\n\r\n", "GET /\r\n\r\n", "GET / FTP/1.1\r\n\r\n",
                          "GET / HTTP/1.1\n\n", "GET / HTTP/1.1\nA: b\r\n\r\n"}) {
    EXPECT_EQ(StatusOfHead(bad), 400) << bad;
  }
  EXPECT_EQ(StatusOfHead(HeadOfPut("/", "Content-Length: 99999999")), 413);
  EXPECT_EQ(StatusOfHead(HeadOfPut("/", "Content-Length: 18446744073709551617")), 413);
  EXPECT_EQ(StatusOfHead(std::string(33'000, 'x')), 431);
}

TEST(HttpMessage, RefusesWhatAProxyMightFrameDifferently) {
  for (const char* bad :
       {"Content-Length: x", "Content-Length: +1", "Content-Length:", "Content-Length : 1",
        "Content-Length: 1\r\nContent-Length: 2", "Content-Length:\r\nContent-Length: 1",
        "A: b\r\n Content-Length: 1", "A: b\nContent-Length: 1", "A: b\rContent-Length: 1",
        "Content-Length: 1\r\nTransfer-Encoding: chunked", "Host: a\r\nHost: b", "A"}) {
    EXPECT_EQ(StatusOfHead(HeadOfPut("/", bad)), 400) << bad;
  }
  EXPECT_EQ(StatusOfHead("PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n"), 400);
  EXPECT_EQ(StatusOfHead(HeadOfPut("/", "Transfer-Encoding: gzip, chunked")), 501);
}

TEST(HttpMessage, LimitsTheNumberOfFields) {
  std::string headers = "A: b";
  std::string query = "/?a";
  for (int i = 0; i < 128; ++i) {
    headers += "\r\nA: b";
    query += "&" + std::to_string(i);
  }
  EXPECT_EQ(StatusOfHead(HeadOfPut("/", headers)), 431);
  EXPECT_EQ(StatusOfHead(HeadOfPut(query, "A: b")), 400);
}

TEST(HttpMessage, FindsPathAndQuery) {
  const HttpRequest plain = *ParseHttpRequest("GET /a/b HTTP/1.0\r\nx: ?verbose\r\n\r\n");
  EXPECT_EQ(plain.path, "/a/b");
  EXPECT_FALSE(plain.query.verbose);
  EXPECT_TRUE(ParseHttpRequest("GET /a?x=1&verbose HTTP/1.1\r\n\r\n")->query.verbose);
  EXPECT_TRUE(ParseHttpRequest("GET /a?verbose=1 HTTP/1.1\r\n\r\n")->query.verbose);
  EXPECT_FALSE(ParseHttpRequest("GET /a?verbosely HTTP/1.1\r\n\r\n")->query.verbose);
}

TEST(HttpBodyReader, JoinsChunksThatComeByteByByte) {
  HttpBodyReader reader({.is_chunked = true}, 13);
  std::string input;
  std::string body;
  for (const char byte : std::string("3;x=y\r\na\r\n\r\nA\r\n0123456789\r\n0\r\nT: v\r\n\r\nGET")) {
    input += byte;
    ASSERT_FALSE(reader.Read(input, body).has_value());
  }
  EXPECT_TRUE(reader.is_done());
  EXPECT_EQ(body, "a\r\n0123456789");
  EXPECT_EQ(input, "GET");
}

TEST(HttpBodyReader, RefusesBadChunks) {
  const auto status_of = [](std::string input) {
    std::string body;
    const auto refusal = HttpBodyReader({.is_chunked = true}, 10).Read(input, body);
    return refusal.has_value() ? refusal->status : 200;
  };
  for (const char* bad : {"\r\n", "1\na", "0x1\r\n", "-1\r\n", " 1\r\n", "1;a\rb\r\n",
                          "1\r\nab\r\n", "1\r\na\n", "0\r\nGET / HTTP/1.1\r\n"}) {
    EXPECT_EQ(status_of(bad), 400) << bad;
  }
  EXPECT_EQ(status_of("1;" + std::string(5000, 'x')), 400);
  for (const char* large : {"b\r\n", "1\r\na\r\nffffffffffffffff\r\n", "10000000000000001\r\n"})
    EXPECT_EQ(status_of(large), 413) << large;
}

}  // namespace
}  // namespace flotilla::server
