// Commands about the connection itself.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/decimal.h"
#include "server/core/redis/channel_commands.h"
#include "server/core/redis/login.h"
#include "server/core/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

Reply Ping(Client& client, const Words& words) {
  if (words.size() > 2) return WrongArity("ping");
  if (IsInSubscribedMode(client))
    return ArrayHead(2) + Bulk("pong") + Bulk(words.size() == 2 ? words[1] : "");
  return words.size() == 2 ? Bulk(words[1]) : "+PONG\r\n";
}

Reply Echo(Client& /*client*/, const Words& words) { return Bulk(words[1]); }

void Auth(Client& client, const Words& words, ReplyTo done) {
  if (words.size() > 3) return done(kSyntaxError);
  LogIn(client, words.size() == 3 ? words[1] : "", words.back(), std::move(done));
}

Reply WhoAmI(Client& client, const Words& /*words*/) { return Bulk(UserOf(client)); }

Reply Rename(Client& client, const std::string& name) {
  if (std::ranges::any_of(name, [](char c) { return c < '!' || c > '~'; })) {
    return Error("ERR Client names cannot contain spaces, newlines or special characters.");
  }
  if (name.size() > 1024) return Error("ERR a client's name has at most 1024 bytes");
  client.name = name;
  return kOk;
}

Reply Greet(Client& client, const Words& words) {
  std::optional<int64_t> version = client.resp3 ? 3 : 2;
  if (words.size() > 1) version = ParseDecimal(words[1]);
  if (!version.has_value()) return Error("ERR Protocol version is not an integer or out of range");
  if (version != 2 && version != 3) return Error("NOPROTO unsupported protocol version");
  if (std::optional<Reply> refusal = RefuseUnauthenticated(client)) return *refusal;
  for (size_t i = 2; i < words.size(); ++i) {
    if (Is(words[i], "auth") && i + 2 < words.size()) {
      i += 2;
    } else if (Is(words[i], "setname") && i + 1 < words.size()) {
      if (Reply reply = Rename(client, words[++i]); IsError(reply)) return reply;
    } else {
      return Error(absl::StrCat("ERR Syntax error in HELLO option '", words[i], "'"));
    }
  }
  client.resp3 = version == 3;
  return absl::StrCat(MapHead(7, client.resp3), Bulk("server"), Bulk("redis"), Bulk("version"),
                      Bulk(kRedisVersion), Bulk("proto"), Integer(*version), Bulk("id"),
                      Count(client.id), Bulk("mode"), Bulk("cluster"), Bulk("role"), Bulk("master"),
                      Bulk("modules"), ArrayHead(0));
}

void Hello(Client& client, const Words& words, ReplyTo done) {
  size_t at = 2;
  while (at < words.size() && Is(words[at], "setname")) at += 2;
  if (at + 2 >= words.size() || !Is(words[at], "auth")) return done(Greet(client, words));
  // A refused version must not change the user.
  if (words[1] != "2" && words[1] != "3") return done(Greet(client, words));
  LogIn(client, words[at + 1], words[at + 2],
        [&client, words, done = std::move(done)](const Reply& reply) mutable {
          done(IsError(reply) ? reply : Greet(client, words));
        });
}

Reply Select(Client& client, const Words& words) {
  client.database = kNoDatabase;
  const std::optional<int64_t> database = ParseDecimal(words[1]);
  if (!database.has_value()) return kNotAnInteger;
  if (*database < 0 || *database >= kv::kDatabaseCount)
    return Error("ERR DB index is out of range");
  client.database = static_cast<uint32_t>(*database);
  return kOk;
}

Reply SetReadLevel(Client& client, const Words& words) {
  client.read_level =
      words[0] == "readonly" ? node::ReadLevel::kStale : node::ReadLevel::kLinearizable;
  return kOk;
}

// Every answered write is on a majority already. This counts that majority without its leader.
Reply Wait(Client& client, const Words& words) {
  if (!ParseDecimal(words[1]).has_value()) return kNotAnInteger;
  if (!ParseDecimal(words[2]).has_value())
    return Error("ERR timeout is not an integer or out of range");
  if (words[2].starts_with('-')) return Error("ERR timeout is negative");
  return Count((client.service.topology.replicas() - 1) / 2);
}

Reply Quit(Client& client, const Words& /*words*/) {
  client.service.subscriptions.RemoveAll(client);
  client.quits = true;
  return kOk;
}

Reply Reset(Client& client, const Words& /*words*/) {
  client.service.subscriptions.RemoveAll(client);
  LogOut(client);
  client.name.clear();
  client.resp3 = client.watch_failed = false;
  client.database = 0;
  client.redirect = client.RedirectsByDefault();
  client.read_level = node::ReadLevel::kLinearizable;
  client.transaction.reset();
  client.watched.clear();
  return "+RESET\r\n";
}

Reply Id(Client& client, const Words& /*words*/) { return Count(client.id); }
Reply SetName(Client& client, const Words& words) { return Rename(client, words[2]); }
Reply GetName(Client& client, const Words& /*words*/) {
  return client.name.empty() ? Null(client.resp3) : Bulk(client.name);
}

const char* FlagsOf(const Client& client) {
  if (client.service.blocked.IsBlocked(client)) return "b";
  if (client.subscriber.is_subscribed()) return "P";
  return client.transaction.has_value() ? "x" : "N";
}

// Libraries expect the fields that are always 0 here.
std::string Describe(const Client& client) {
  const auto& names = client.subscriber.names;
  return absl::StrCat(
      "id=", client.id, " addr=", client.auth->credentials().address, " name=", client.name,
      " age=", (client.service.gateway.clock().Now() - client.connected) / std::chrono::seconds(1),
      " idle=0 flags=", FlagsOf(client), " db=", client.database, " sub=", names[kChannel].size(),
      " psub=", names[kChannelPattern].size(), " ssub=", names[kShardChannel].size(),
      " multi=", client.transaction.has_value() ? std::ssize(client.transaction->commands) : -1,
      " fd=0 qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0 user=", UserOf(client),
      " resp=", client.resp3 ? 3 : 2, "\n");
}

Reply ClientInfo(Client& client, const Words& /*words*/) {
  return Verbatim(client, Describe(client));
}

Reply ClientList(Client& client, const Words& words) {
  std::string text;
  const auto& clients = client.service.clients;
  if (words.size() > 3 && Is(words[2], "id")) {
    for (const std::string& word : std::span(words).subspan(3)) {
      const std::optional<int64_t> id = ParseDecimal(word);
      if (!id.has_value()) return Error("ERR Invalid client ID");
      const auto found = clients.find(static_cast<uint64_t>(*id));
      if (found != clients.end() && MaySee(client, *found->second))
        text += Describe(*found->second);
      if (text.size() > kv::redis::kReplyBytesMax) return kv::redis::kReplyTooLarge;
    }
    return Verbatim(client, text);
  }
  if (words.size() > 2) {
    if (words.size() != 4 || !Is(words[2], "type")) return kSyntaxError;
    for (const char* absent : {"master", "replica", "slave"}) {
      if (Is(words[3], absent)) return Verbatim(client, "");
    }
    if (!Is(words[3], "normal") && !Is(words[3], "pubsub"))
      return Error("ERR Unknown client type '" + words[3] + "'");
  }
  for (const auto& [id, each] : clients) {
    if (words.size() > 2 && Is(words[3], "pubsub") != each->subscriber.is_subscribed()) continue;
    if (MaySee(client, *each)) text += Describe(*each);
  }
  return Verbatim(client, text);
}

Reply Unblock(Client& client, const Words& words) {
  if (words.size() > 4) return kSyntaxError;
  const bool fails = words.size() == 4 && Is(words[3], "error");
  if (words.size() == 4 && !fails && !Is(words[3], "timeout"))
    return Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const std::optional<int64_t> id = ParseDecimal(words[2]);
  if (!id.has_value()) return kNotAnInteger;
  Service& service = client.service;
  const auto found = service.clients.find(static_cast<uint64_t>(*id));
  if (found == service.clients.end()) return Count(0);
  const Client& other = *found->second;
  if (!MaySee(client, other) || !service.blocked.IsBlocked(other)) return Count(0);
  service.blocked.Release(other, fails ? Error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
                                       : kv::redis::NullArray(other.resp3));
  return Count(1);
}

Reply SetInfo(Client& /*client*/, const Words& words) {
  if (Is(words[2], "lib-name") || Is(words[2], "lib-ver")) return kOk;
  return Error("ERR Unrecognized option '" + words[2] + "'");
}

Reply NoEvict(Client& /*client*/, const Words& words) {
  return Is(words[2], "on") || Is(words[2], "off") ? kOk : kSyntaxError;
}

Reply Redirect(Client& client, const Words& words) {
  if (!Is(words[2], "on") && !Is(words[2], "off")) return kSyntaxError;
  client.redirect = Is(words[2], "on");
  return kOk;
}

constexpr NodeCommand kConnectionCommands[] = {
    {"ping", -1, Ping},
    {"echo", 2, Echo},
    {"hello", -1, nullptr, Hello},
    {"auth", -2, nullptr, Auth},
    {"acl|whoami", 2, WhoAmI},
    {"select", 2, Select},
    {"readonly", 1, SetReadLevel},
    {"readwrite", 1, SetReadLevel},
    {"asking", 1, Ok},
    {"wait", 3, Wait},
    {"quit", -1, Quit},
    {"reset", 1, Reset},
    {"client|id", 2, Id},
    {"client|setname", 3, SetName},
    {"client|getname", 2, GetName},
    {"client|setinfo", 4, SetInfo},
    {"client|no-evict", 3, NoEvict},
    {"client|info", 2, ClientInfo},
    {"client|list", -2, ClientList},
    {"client|redirect", 3, Redirect},
    {"client|unblock", -3, Unblock},
};

}  // namespace

std::span<const NodeCommand> ConnectionCommands() { return kConnectionCommands; }

}  // namespace flotilla::server::redis
