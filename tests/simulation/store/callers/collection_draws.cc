// The part of CommandDraws for lists, sets, sorted sets and streams. It looks at the timeline, so
// that most commands meet a key of their type, and name elements that exist.
#include <algorithm>
#include <span>

#include "absl/strings/str_cat.h"
#include "tests/simulation/store/callers/command_draws.h"

namespace flotilla::simulation::store {

namespace {

// These capitals join those of command_draws.cc:
//
//   L, U, Z, X   a key that is mostly absent or a list, a set, a sorted set, a stream
//   T            the key that the commands are about
//   E, R         an element, a score
//   P, C         a position, a count
//   B, W         a bound: a score, a member
//   J, (J, NEXT  an id of an entry, the same as an open bound, one that is mostly new
//   ES, RES, 0ES many elements, with scores, with equal scores
//
// The first pattern of each table fills a key.
constexpr std::string_view kListPatterns[] = {
    "lpush|rpush L ES",
    "lpush|rpush|lpushx|rpushx L E |E |E",
    "lpush|rpush L E",
    "lpop|rpop L |C",
    "lmpop|blmpop,0 1,L|2,L,L left|right |count,3",
    "blpop|brpop L |L 0",
    "lmove L L left|right left|right",
    "rpoplpush,L,L|brpoplpush,L,L,0|blmove,L,L,left,right,0",
    "lset L P E",
    "linsert L before|after E E",
    "lrem L 0|1|2|-1|-2 E",
    "ltrim L P,P|0,P|P,-1",
    "llen,L|lindex,L,P|lindex,L,P",
    "lrange L P P",
    "lpos L E |rank,2|rank,-1|rank,-2 |count,0|count,2 ||maxlen,C",
};
constexpr std::string_view kSetPatterns[] = {
    "sadd U ES",
    "sadd U E |E |E",
    "srem U E|E,E|E,E,E|ES",
    "spop U |C",
    "smove U U E",
    "sunionstore|sinterstore|sdiffstore A U |U|U,U",
    "sunion|sinter|sdiff U |U|U,U",
    "sintercard 1,U|2,U,U |limit,C",
    "scard,U|sismember,U,E|smismember,U,E,E",
    "smembers,U|sscan,U,0,count,10000|sscan,U,0,count,10000,match,1*",
    "srandmember U |C|-3",
};
// A sum of three scores would depend on their order.
constexpr std::string_view kSortedSetPatterns[] = {
    "zadd Z RES",
    "zadd Z R E |R,E",
    "zadd Z |nx|xx|gt|lt|xx,gt |ch R,E|R,E,R,E|incr,R,E",
    "zincrby Z R E",
    "zrem Z E|E,E|E,E,E|ES",
    "zpopmin|zpopmax Z |C",
    "zmpop|bzmpop,0 1,Z|2,Z,Z min|max |count,3",
    "bzpopmin|bzpopmax Z |Z 0",
    "zremrangebyrank,Z,P,P|zremrangebyscore,Z,B,B|zremrangebyscore,Z,-inf,B",
    "zunionstore|zinterstore A 2 Z Z|U |weights,2,0.5 |aggregate,min|aggregate,max",
    "zdiffstore,A,2,Z,Z|zrangestore,A,Z,P,P|zrangestore,A,Z,B,B,byscore,rev",
    "zunion|zinter|zdiff 1,Z|2,Z,Z|2,Z,U |withscores",
    "zcard,Z|zcount,Z,B,B|zintercard,2,Z,Z|zintercard,2,Z,U,limit,C",
    "zscore,Z,E|zmscore,Z,E,E|zrank,Z,E|zrevrank,Z,E",
    "zrange,Z,P,P|zrange,Z,P,P,rev|zrevrange,Z,P,P |withscores",
    "zrangebyscore,Z,B,B|zrevrangebyscore,Z,B,B|zrange,Z,B,B,byscore |limit,C,C |withscores",
    "zrandmember Z |C|-3|C,withscores|-3,withscores",
    "zscan Z 0 count 10000 |match,1*",
};
constexpr std::string_view kStreamPatterns[] = {
    "xadd X NEXT F V",
    "xadd X ||nomkstream *|*|NEXT|J F V |F,V",
    "xadd X maxlen,C|maxlen,=,40|minid,J *|NEXT F V",
    "xtrim X maxlen,C|minid,J|maxlen,~,C",
    "xdel X J |J",
    "xlen,X|xinfo,stream,X|xsetid,X,J",
    "xrange,X,-,+|xrange,X,J,J|xrange,X,(J,+|xrevrange,X,+,J|xrevrange,X,(J,- |count,3",
    "xread |count,2 streams X,J|X,0|X,$|X,X,J,0",
};
// In the order of the types.
constexpr std::span<const std::string_view> kTreePatterns[] = {kListPatterns, kSetPatterns,
                                                               kSortedSetPatterns, kStreamPatterns};
constexpr std::string_view kTreeKeyTokens = "LUZX";

constexpr std::string_view kAnyTreePatterns[] = {
    "copy T A |replace|replace",
    "rename,T,A|type,T",
    "sort T |limit,C,C |desc |alpha |store,A",
    "sort_ro T |limit,C,C |desc |alpha",
};
// Members are ordered only among equal scores, so nothing may come between these.
constexpr std::string_view kMemberRangePatterns[] = {
    "del T",
    "zadd T 0ES",
    "zrangebylex,T,W,W|zrevrangebylex,T,W,W|zrange,T,W,W,bylex |limit,C,C",
    "zlexcount|zremrangebylex T W W",
};

// Some members return before the reaper has come to their old rows.
constexpr std::string_view kRefillPatterns[] = {"zadd T RES", "zremrangebyrank T C -2",
                                                "zadd T RES"};

std::string_view AnyPattern(Random& random, std::span<const std::string_view> patterns) {
  return patterns[random.Below(patterns.size())];
}

kv::ValueType TreeTypeAt(size_t index) {
  return static_cast<kv::ValueType>(static_cast<size_t>(kv::ValueType::kList) + index);
}

std::span<const std::string_view> PatternsOf(kv::ValueType type) {
  return kTreePatterns[static_cast<size_t>(type) - static_cast<size_t>(kv::ValueType::kList)];
}

bool MayBlock(const Words& words) { return words[0].starts_with('b'); }

}  // namespace

ModelFields CommandDraws::FieldsOf(const std::string& key) const {
  const KeyState state = NewestState(key);
  return state == nullptr ? ModelFields() : state->fields;
}

const std::string& CommandDraws::AnyKey() {
  const std::string& key = random_.Pick(keys_);
  return kv::IsTreeType(FieldsOf(key).type) ? random_.Pick(keys_) : key;
}

std::vector<Words> CommandDraws::CollectionCommands(bool is_atomic) {
  subject_ = random_.Pick(keys_);
  if (!kv::IsTreeType(FieldsOf(subject_).type))
    subject_ = keys_[keys_.size() - 1 - random_.Below(2)];
  const ModelFields present = FieldsOf(subject_);
  // Unions and moves need two keys of one type.
  kv::ValueType type =
      kv::IsTreeType(present.type) ? present.type : FieldsOf(random_.Pick(keys_)).type;
  if (!kv::IsTreeType(type) || random_.Chance(1, 20))
    type = TreeTypeAt(random_.Below(std::size(kTreePatterns)));
  std::vector<Words> commands;
  if (is_atomic && type == kv::ValueType::kSortedSet && random_.Chance(1, 8)) {
    for (const std::string_view pattern : kMemberRangePatterns) commands.push_back(Expand(pattern));
  } else if (present.type == kv::ValueType::kSortedSet && random_.Chance(1, 8)) {
    for (const std::string_view pattern : kRefillPatterns) commands.push_back(Expand(pattern));
  } else if ((type != present.type || present.list->size() < 5) && random_.Chance(5, 6)) {
    if (type != present.type) commands.push_back({"del", subject_});
    const bool repeats = is_atomic && type == kv::ValueType::kStream;
    commands.insert(commands.end(), repeats ? random_.Between(1, 25) : 1,
                    Expand(PatternsOf(type)[0]));
  }
  const size_t size = commands.size() + random_.Between(1, 4);
  while (commands.size() < size) {
    Words words =
        Expand(AnyPattern(random_, random_.Chance(1, 10) ? kAnyTreePatterns : PatternsOf(type)));
    if (HasTtls() && random_.Chance(1, hurries_ ? 3 : 20)) words = Expand("pexpire T M");
    if (is_atomic || !MayBlock(words)) commands.push_back(std::move(words));
  }
  subject_.clear();
  return commands;
}

Words CommandDraws::CommandOnSeveralKeys() {
  while (context_.options.Has(Feature::kCollections) && random_.Chance(9, 10)) {
    for (const Words& words : CollectionCommands(false)) {
      if (KeysOfCommand(words).size() > 1) return words;
    }
  }
  return Expand(
      "rename,A,A|rename,H,A|renamenx,A,A|msetnx,A,V,A,V|copy,A,A,replace|bitop,or,A,K,A");
}

std::string CommandDraws::KeyOfType(kv::ValueType type) {
  const bool is_first = present_.type == kv::ValueType::kString;
  std::vector<std::string> likely{random_.Pick(keys_)};
  for (const std::string& key : keys_) {
    if (NewestState(key) == nullptr) likely.insert(likely.end(), 3, key);
    if (FieldsOf(key).type == type) likely.insert(likely.end(), key == subject_ ? 2 : 12, key);
  }
  const std::string& key = is_first && !subject_.empty() ? subject_ : random_.Pick(likely);
  if (is_first) present_ = FieldsOf(key).type == type ? FieldsOf(key) : ModelFields{.type = type};
  return key;
}

// Most are numbers, which SORT takes. The long ones differ only at their ends, and leave room for
// the bracket of a bound.
std::string CommandDraws::NewElement() {
  if (random_.Chance(1, 200)) return random_.Pick<std::string>({"", "v\r\nv", "v"});
  const std::string number = std::to_string(random_.Below(random_.Chance(1, 3) ? 6 : 150));
  return random_.Chance(1, 4) ? std::string(kModelValueBytesMax - 1 - number.size(), '0') + number
                              : number;
}

std::string CommandDraws::NewScore() {
  if (random_.Chance(1, 10))
    return random_.Pick<std::string>({"+inf", "-inf", "0.1", "-2.5", "1e20"});
  return std::to_string(static_cast<int64_t>(random_.Below(random_.Chance(1, 2) ? 5 : 60)) - 2);
}

bool CommandDraws::AddCollectionWords(std::string_view token, Words& words) {
  if (!token.ends_with("ES")) {
    std::optional<std::string> word = CollectionWord(token);
    if (word.has_value()) words.push_back(*word);
    return word.has_value();
  }
  for (uint64_t left = random_.Between(4, random_.Chance(1, 4) ? 150 : 25); left > 0; --left) {
    if (token != "ES") words.push_back(token == "RES" ? NewScore() : "0");
    words.push_back(NewElement());
  }
  return true;
}

std::optional<std::string> CommandDraws::CollectionWord(std::string_view token) {
  const uint64_t size = present_.list == nullptr ? 0 : present_.list->size();
  const auto takes_present = [&] { return size > 0 && random_.Chance(2, 3); };
  const auto up_to_size = [&] {
    return random_.Below(random_.Chance(1, 2) ? 4 : std::max<uint64_t>(size + 2, 12));
  };
  if (token.size() == 1 && kTreeKeyTokens.find(token) != std::string_view::npos)
    return KeyOfType(TreeTypeAt(kTreeKeyTokens.find(token)));
  if (token == "T") return subject_;
  if (token == "E") return takes_present() ? random_.Pick(*present_.list).first : NewElement();
  if (token == "R") return NewScore();
  if (token == "C") return std::to_string(up_to_size());
  if (token == "P")
    return random_.Chance(1, 2) ? absl::StrCat(up_to_size()) : absl::StrCat("-", up_to_size() + 1);
  if (token == "B") {
    const std::string score = NewScore();
    return random_.Chance(1, 3) ? "(" + score : score;
  }
  if (token == "W") {
    const std::string member = NewElement();
    return random_.Pick<std::string>({"-", "+", "(" + member, "[" + member});
  }
  if (token == "NEXT") return absl::StrCat(present_.last_id.first + random_.Below(3), "-*");
  if (token != "J" && token != "(J") return std::nullopt;
  const std::string id = takes_present()
                             ? random_.Pick(*present_.list).first
                             : absl::StrCat(present_.last_id.first, "-", random_.Between(1, 20));
  return token == "J" ? id : "(" + id;
}

}  // namespace flotilla::simulation::store
