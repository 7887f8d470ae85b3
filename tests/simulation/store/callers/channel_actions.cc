// Publish/subscribe. A subscriber gets its publisher's acknowledged messages once and in order, or
// is disconnected. It gets no message that was refused, and none that its user may not read.
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "flotilla/v1/auth.pb.h"
#include "tests/simulation/store/callers/caller.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

// One subscriber and one publisher on a channel of their own. It lives in its callbacks.
class ChannelTrial : public std::enable_shared_from_this<ChannelTrial> {
 public:
  explicit ChannelTrial(Caller& caller) : caller_(caller) {}

  void Start() {
    subscriber_->on_message = [weak = weak_from_this()](const std::string& push) {
      if (const auto self = weak.lock()) self->OnMessage(push);
    };
    Greet(*subscriber_, at_subscriber_.login,
          [this] { Greet(*publisher_, at_publisher_.login, [this] { Subscribe(); }); });
  }

 private:
  using Replies = RedisClient::Replies;
  enum class Fate { kOpen, kOwed, kRefused };
  struct Message {
    Duration sent_at;
    Fate fate = Fate::kOpen;
    bool is_received = false;
  };

  // Users who may only read or only write are rare, so they come first. They need root as a
  // partner.
  const Login& DrawLogin() {
    if (random_.Chance(1, 2)) return context_.logins[0];
    for (const Login& login : context_.logins) {
      const auto may = [&](v1::Permission permission) {
        return context_.access.newest().Grant(login.user, {{permission, prefix_}});
      };
      if (context_.run.safety_phase && may(v1::PERMISSION_READ) != may(v1::PERMISSION_WRITE))
        return login;
    }
    return caller_.endpoint.login;
  }

  void Send(RedisClient& client, const std::vector<Words>& commands,
            std::function<void(const Replies&)> then) {
    client.Send(commands, [self = shared_from_this(),
                           then = std::move(then)](const Replies& replies) { then(replies); });
  }

  void Greet(RedisClient& client, const Login& login, std::function<void()> then) {
    Words hello{"hello", client.resp3() ? "3" : "2"};
    if (!login.secret.empty()) hello.insert(hello.end(), {"auth", login.user, login.secret});
    Send(client, {hello}, [this, then = std::move(then)](const Replies& replies) {
      replies[0].starts_with('-') ? End(false) : then();
    });
  }

  RequestPtr Begin(const Endpoint& to, const std::vector<Words>& commands, Request::Use use) {
    auto request = std::make_shared<Request>(context_, to, DescribeCommands(commands));
    request->Uses(use, channel_);
    return request;
  }

  void Subscribe() {
    const Words words{kind_ + "subscribe", kind_ == "p" ? channel_ + "*" : channel_};
    const RequestPtr request = Begin(at_subscriber_, {words}, Request::kReads);
    reading_ = request->access();
    Send(*subscriber_, {words}, [=, this](const Replies& replies) {
      if (!request->End(EndingOfReply(replies[0]), replies[0])) return End(false);
      request->Expect(RespItems(replies[0]) ==
                      Replies{RespBulk(words[0]), RespBulk(words[1]), ":1\r\n"});
      Continue();
    });
  }

  void Continue() {
    if (steps_left_-- == 0 || !publisher_->is_open())
      return End(publisher_->is_open() && counted_ == messages_.size());
    caller_.Pause([self = shared_from_this()] { self->TakeStep(); });
  }

  void TakeStep() {
    const uint64_t choice = random_.Below(6);
    is_in_script_ = choice == 2;
    if (choice == 0) return Inspect();
    if (choice > 2) return PublishInPipeline();
    const std::string key = random_.Pick(random_.Pick(context_.options.slots));
    const Words publish = NewMessage();
    if (choice == 1)
      return PublishAtomically({{"watch", key}, {"multi"}, publish, {"exists", key}, {"exec"}});
    // The script runs again if the node has guessed the key wrong.
    const char* const script =
        "local n = redis.call(unpack(ARGV)) redis.call('exists', KEYS[1]) return {n}";
    PublishAtomically({{"eval", script, "1", key, publish[0], publish[1], publish[2]}});
  }

  Words NewMessage() {
    messages_.push_back({context_.run.world.now()});
    return {kind_ == "s" ? "spublish" : "publish", channel_, std::to_string(messages_.size() - 1)};
  }

  void PublishInPipeline() {
    std::vector<Words> commands;
    std::vector<RequestPtr> requests;
    for (uint64_t left = random_.Between(1, 4); left > 0; --left)
      requests.push_back(
          Begin(at_publisher_, {commands.emplace_back(NewMessage())}, Request::kWrites));
    Send(*publisher_, commands, [this, requests](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i)
        Settle(messages_[messages_.size() - replies.size() + i], *requests[i],
               EndingOfReply(replies[i]), replies[i]);
      Continue();
    });
  }

  void PublishAtomically(const std::vector<Words>& commands) {
    const RequestPtr request = Begin(at_publisher_, commands, Request::kWrites);
    Send(*publisher_, commands, [this, request](const Replies& replies) {
      const Replies items = RespItems(replies.back());
      // A denial may concern the key.
      const Ending failure =
          replies.back().starts_with("-UNKNOWN") ? Ending::kUnknown : Ending::kRefused;
      Settle(messages_.back(), *request, items.empty() ? failure : Ending::kServed,
             items.empty() ? replies.back() : items[0]);
      // Without its MULTI, the PUBLISH has run alone.
      if (replies.size() > 1 && replies[1] != kRespOk) messages_.back().fate = Fate::kOpen;
      Continue();
    });
  }

  void Settle(Message& message, Request& request, Ending ending, const std::string& reply) {
    request.End(ending, reply);
    request.Expect(reply == ":0\r\n" || reply == ":1\r\n");
    // A script counts only the subscribers of its own node.
    if (reply == ":1\r\n" || (ending == Ending::kServed && is_in_script_)) ++counted_;
    if (ending == Ending::kRefused || ending == Ending::kDenied) {
      message.fate = Fate::kRefused;
    } else if (ending == Ending::kServed || (publisher_->is_open() && !is_in_script_)) {
      message.fate = Fate::kOwed;
    }
  }

  void Inspect() {
    const std::string shard = kind_ == "s" ? "shard" : "";
    const Words words = random_.Pick<Words>({{"pubsub", shard + "channels", channel_},
                                             {"pubsub", shard + "numsub", channel_},
                                             {"pubsub", "numpat"},
                                             {"pubsub", "help"}});
    Send(*publisher_, {words}, [this, words](const Replies& replies) {
      for (const std::string& item : words.size() == 3 ? RespItems(replies[0]) : Replies()) {
        if (item != RespBulk(channel_) && item != ":0\r\n" && (item != ":1\r\n" || kind_ == "p"))
          Fail("PUBSUB answers " + absl::CEscape(replies[0]));
      }
      Continue();
    });
  }

  void OnMessage(const std::string& push) {
    const Replies items = RespItems(push);
    const auto number = static_cast<size_t>(StrictInteger(RespText(items.back())).value_or(-1));
    if (number >= messages_.size() || items[items.size() - 2] != RespBulk(channel_) ||
        items[0] != RespBulk(kind_ + "message") || push.starts_with('>') != subscriber_->resp3()) {
      return Fail("nobody has published " + absl::CEscape(push));
    }
    if (number < next_) return Fail("a message is repeated or out of order");
    next_ = number + 1;
    messages_[number].is_received = true;
    reading_.begun = messages_[number].sent_at;
    if (!context_.access.MayServe(reading_))
      Fail("no policy in force allows the subscriber a message");
  }

  // The caller goes on, while the trial waits for what the subscriber is owed.
  void End(bool is_served) {
    ++context_.unanswered;
    AwaitMessages();
    caller_.done(is_served);
  }

  bool IsMessageOwed() {
    bool is_owed = false;
    for (const Message& message : messages_) {
      if (message.is_received && is_owed) Fail("the subscriber has a gap in its messages");
      if (message.is_received && message.fate == Fate::kRefused)
        Fail("a refused message was delivered");
      is_owed |= message.fate == Fate::kOwed && !message.is_received;
    }
    return is_owed;
  }

  // A node that dies before the subscriber's node hears from it leaves no trace of its messages. If
  // the cluster keeps subscribers, neither may its last messages.
  bool MayLossGoUnnoticed() const {
    ClusterHost& host = *context_.run.host;
    const bool has_died = host.node(at_publisher_.node) == nullptr ||
                          host.machine(at_publisher_.node).life() != publisher_life_;
    const bool keeps = context_.run.options.node.initial_settings.keep_subscribers;
    return !publisher_->is_open() && (next_ == 0 || (keeps && has_died));
  }

  void AwaitMessages() {
    const bool is_owed = IsMessageOwed();
    if (is_owed && subscriber_->is_open() && !MayLossGoUnnoticed())
      return context_.run.After(std::chrono::milliseconds(50),
                                [self = shared_from_this()] { self->AwaitMessages(); });
    if (is_owed && context_.run.host->node(at_subscriber_.node) != nullptr)
      context_.run.record.Mark("channel.message_missed");
    publisher_->Close();
    Send(*subscriber_, {{kind_ + "unsubscribe"}}, [this](const Replies&) {
      IsMessageOwed();
      subscriber_->Close();
      --context_.unanswered;
    });
  }

  void Fail(const std::string& what) {
    context_.run.record.Fail(absl::StrCat("channels: ", what, ", on ", channel_));
  }

  Caller& caller_;
  CallerContext& context_ = caller_.context;
  Random& random_ = caller_.random;
  const std::string prefix_ = kKeyPrefixes[random_.Below(std::size(kKeyPrefixes))];
  const Endpoint at_subscriber_{caller_.endpoint.node, DrawLogin()};
  const Endpoint at_publisher_{caller_.AnyNode(), DrawLogin()};
  const uint64_t publisher_life_ = context_.run.host->machine(at_publisher_.node).life();
  const std::shared_ptr<RedisClient> subscriber_ =
      context_.ports.Connect(at_subscriber_, random_.Chance(1, 2));
  const std::shared_ptr<RedisClient> publisher_ =
      context_.ports.Connect(at_publisher_, random_.Chance(1, 2));
  const std::string kind_ = random_.Pick<std::string>({"", "p", "s"});
  const std::string channel_ = absl::StrCat(prefix_, random_.Next(), ".");
  uint64_t steps_left_ = random_.Between(1, context_.run.safety_phase ? 6 : 2);
  UserCall reading_;
  std::vector<Message> messages_;
  size_t next_ = 0;     // follows the last message received
  size_t counted_ = 0;  // the messages whose replies have counted the subscriber
  bool is_in_script_ = false;
};

}  // namespace

std::vector<Action> ChannelActions() {
  const auto perform = [](Caller& caller) { std::make_shared<ChannelTrial>(caller)->Start(); };
  return {{"channel", Feature::kChannels, 12, perform},
          {"channel of a user", Feature::kUsers, 8, perform}};
}

}  // namespace flotilla::simulation::store
