// Sampling, the W3C header, and the spans of one request.
#include "server/core/gateway/tracer.h"

#include <chrono>
#include <string>
#include <vector>

#include "node/api/errors.h"
#include <gtest/gtest.h>

namespace flotilla::server {
namespace {

std::string CallerHeader(const std::string& version = "00", const std::string& flags = "01") {
  return version + "-000000000000000af00000000000000b-000000000000000c-" + flags;
}

TEST(Traceparent, ReadsWhatItWrites) {
  const auto parsed = ParseTraceparent(CallerHeader());
  ASSERT_TRUE(parsed.has_value());
  EXPECT_EQ(parsed->trace, (TraceId{0xa, 0xf00000000000000b}));
  EXPECT_EQ(FormatTraceparent(*parsed), CallerHeader());
}

TEST(Traceparent, AcceptsLaterVersionsAndUnknownFlags) {
  EXPECT_TRUE(ParseTraceparent(CallerHeader("cc", "0b-more")).value().sampled);
  EXPECT_FALSE(ParseTraceparent(CallerHeader("00", "02")).value().sampled);
}

TEST(Traceparent, RejectsMalformedHeaders) {
  for (const std::string& text :
       {std::string(), CallerHeader("ff"), CallerHeader("0"), CallerHeader("00", "1"),
        CallerHeader("00", "0B"), CallerHeader("00", "01-more"), CallerHeader("cc", "01more"),
        FormatTraceparent({{0, 0}, 1}), FormatTraceparent({{1, 1}, 0})}) {
    EXPECT_FALSE(ParseTraceparent(text).has_value()) << text;
  }
}

class TracerTest : public testing::Test, public Clock, public SpanSink {
 protected:
  static MonoTime Second(int n) { return MonoTime(std::chrono::seconds(n)); }
  MonoTime Now() const override { return now_; }
  WallTime WallNow() const override { return WallTime(now_.time_since_epoch()); }
  void Add(const std::vector<Span>& spans) override {
    const auto text = [](WallTime time) {
      return std::to_string(time.time_since_epoch() / std::chrono::seconds(1));
    };
    for (const Span& span : spans)
      timeline_ += std::string(span.name) + "=" + text(span.start) + "-" + text(span.end) + " ";
  }

  Tracer MakeTracer(double ratio, uint64_t max_rate) {
    return Tracer({ratio, max_rate}, *this, *this, metrics_);
  }
  static node::RequestContext ContextWith(const std::string& header) {
    return {.traceparent = MakeBytes(header), .sampled = header.ends_with('1')};
  }
  int TracedOfThousand(Tracer& tracer, const std::string& header) {
    int traced = 0;
    for (int i = 0; i < 1000; ++i) {
      node::RequestContext context = ContextWith(header);
      const bool is_traced = tracer.Start({.received = now_}, context) != nullptr;
      EXPECT_EQ(context.sampled, is_traced) << "the leader must follow this decision";
      traced += is_traced ? 1 : 0;
    }
    return traced;
  }
  // Describes a put that lasted from second 1 to second 9.
  std::string TimelineOf(const node::Milestones& milestones, const node::Error& error = {}) {
    Tracer tracer = MakeTracer(1, 1);
    node::RequestContext context;
    timeline_.clear();
    tracer.Finish(*tracer.Start({.kind = kKindOf<kv::Put>, .received = Second(1)}, context),
                  milestones, error);
    return timeline_;
  }

  MonoTime now_ = Second(9);
  std::string timeline_;
  MetricsRegistry registry_;
  TraceMetrics metrics_{registry_};
};

TEST_F(TracerTest, TheRatioAppliesUnlessTheCallerHasDecided) {
  Tracer tracer = MakeTracer(0.25, 10'000);
  EXPECT_EQ(TracedOfThousand(tracer, CallerHeader()), 1000);
  EXPECT_EQ(TracedOfThousand(tracer, CallerHeader("00", "00")), 0);
  EXPECT_NEAR(TracedOfThousand(tracer, ""), 250, 50);
  EXPECT_NEAR(TracedOfThousand(tracer, CallerHeader("ff")), 250, 50);
}

TEST_F(TracerTest, CallersAndOwnSamplesEachHaveALimit) {
  Tracer tracer = MakeTracer(1, 7);
  EXPECT_EQ(TracedOfThousand(tracer, ""), 7);
  EXPECT_EQ(TracedOfThousand(tracer, CallerHeader()), 7);
  EXPECT_EQ(metrics_.requests_skipped.value(), 2U * 993);
  now_ = Second(10);
  EXPECT_EQ(TracedOfThousand(tracer, CallerHeader()), 7);
}

TEST_F(TracerTest, ForwardedRequestsAreLimitedAndAllAnswered) {
  Tracer tracer = MakeTracer(0, 1);
  int answered = 0;
  for (int i = 0; i < 25; ++i) {
    node::RequestContext context = ContextWith(CallerHeader());
    node::ReadDone done = [&answered](const node::ReadReply&) { ++answered; };
    tracer.Continue("forwarded_read", context, done);
    done({});
  }
  EXPECT_EQ(answered, 25);
  EXPECT_EQ(metrics_.requests_skipped.value(), 15U);
  EXPECT_TRUE(timeline_.starts_with("queue=9-9 forwarded_read=9-9 "));
}

TEST_F(TracerTest, ConsensusAndSyncOverlap) {
  EXPECT_EQ(TimelineOf({.begun = Second(2), .synced = Second(4), .agreed = Second(7)}),
            "queue=1-2 consensus=2-7 log_sync=2-4 apply=7-9 put=1-9 ");
  EXPECT_EQ(TimelineOf({.begun = Second(2), .synced = Second(7), .agreed = Second(4)}),
            "queue=1-2 consensus=2-4 log_sync=2-7 apply=7-9 put=1-9 ");
}

TEST_F(TracerTest, AFailedRequestEndsInTheStageThatItHasReached) {
  EXPECT_EQ(TimelineOf({}, node::NoLeader()), "queue=1-9 put=1-9 ");
  EXPECT_EQ(TimelineOf({.begun = Second(2), .synced = Second(3)}, node::NoLeader()),
            "queue=1-2 consensus=2-9 log_sync=2-3 put=1-9 ");
}

}  // namespace
}  // namespace flotilla::server
