// What the compiler demands of a new operation or read, and what follows from its definition.
#include "kv/commands/definition.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/coding.h"
#include "base/field_codec.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kv/command.h"
#include "kv/read.h"

namespace flotilla::kv {
namespace {

struct WithoutKeys : Delete {
  void ListKeys(KeyVisitor) const = delete;
};
struct WithoutGrowth : Delete {
  bool Grows() const = delete;
};
struct WithoutValidation : Delete {
  void Validate(Validator&) const = delete;
};
struct WithoutFields : Delete {
  static void Fields(auto&, auto&) = delete;
};
struct WithoutChoiceOfTag : Put {
  Tag tag() const = delete;
};
struct ReadWithoutKeys : Get {
  void ListKeys(KeyVisitor) const = delete;
};
struct ReadWithoutSize : Get {
  size_t ByteSize() const = delete;
};
static_assert(OperationDefinition<Delete> && ReadDefinition<Get>);
static_assert(!OperationDefinition<WithoutKeys> && !OperationDefinition<WithoutGrowth>);
static_assert(!OperationDefinition<WithoutValidation> && !OperationDefinition<WithoutFields>);
static_assert(!OperationDefinition<WithoutChoiceOfTag> && !OperationDefinition<Get>);
static_assert(!ReadDefinition<ReadWithoutKeys> && !ReadDefinition<ReadWithoutSize>);

template <uint8_t Number, uint32_t Since>
struct NewOperation : Delete {
  static constexpr Tag kTags[] = {{Number, Since}};
};
template <uint8_t Number, uint32_t Since>
constexpr TagTable<std::variant<Put, NewOperation<Number, Since>>> kTagsWith;
constexpr uint8_t kReleasedTags[] = {15, 21};
static_assert(!kTagsWith<22, 3>.has_duplicates() && kTagsWith<22, 3>.FitsReleases(kReleasedTags));
static_assert(kTagsWith<16, 2>.has_duplicates() && kTagsWith<0, 3>.has_duplicates());
static_assert(!kTagsWith<22, 2>.FitsReleases(kReleasedTags));
static_assert(!kTagsWith<22, 0>.FitsReleases(kReleasedTags));
static_assert(!kTagsWith<21, 3>.FitsReleases(kReleasedTags));

// CONTRIBUTING.md quotes this example.
// Cuts a value to a length.
struct Truncate {
  std::string key;
  uint64_t size = 0;

  static constexpr std::string_view kName = "truncate";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 49, .since = 5}};
  static void Fields(auto& self, auto& codec) { codec(self.key, self.size); }
  void ListKeys(KeyVisitor use) const { use({Access::kReadWrite, key}); }
  bool Grows() const { return false; }
  void Validate(Validator& check) const {
    check.Limit("a size", size, check.limits().max_value_bytes);
  }
};

TEST(Definition, OneListOfFieldsEncodesAndDecodes) {
  using Extended = OperationVariant<Put, Truncate>;
  std::string bytes;
  FieldWriter{bytes}(Extended(Truncate{"k", 5}));
  EXPECT_EQ(bytes, "\x31\x01k\x05");
  Decoder in(bytes);
  Extended decoded;
  FieldReader{in}(decoded);
  ASSERT_TRUE(in.Finish("operation").ok());
  EXPECT_EQ(std::get<Truncate>(decoded).key, "k");
  EXPECT_EQ(std::get<Truncate>(decoded).size, 5U);
}

// "r a", "w a", "rw a..b"
template <typename Request>
std::vector<std::string> KeyUses(const Request& request) {
  std::vector<std::string> uses;
  ListKeys(request, [&uses](const KeyUse& use) {
    uses.push_back(std::string(use.access != Access::kWrite ? "r" : "") +
                   (use.access != Access::kRead ? "w " : " ") + use.key +
                   (use.range_end == nullptr ? "" : ".." + *use.range_end));
  });
  return uses;
}

TEST(Definition, AWriteThatDependsOnAValueAlsoReadsIt) {
  using ::testing::ElementsAre;
  const Txn txn{.conditions = {{.key = "a"}},
                .then = {Put{"b"}, Increment{"c"}},
                .otherwise = {Delete{"d"}, Append{"e"}}};
  EXPECT_THAT(KeyUses(Command{.operation = txn}), ElementsAre("r a", "w b", "rw c", "w d", "w e"));
  EXPECT_THAT(KeyUses(Command{.operation = CompareAndSwap{{.key = "a"}}}), ElementsAre("rw a"));
  EXPECT_THAT(KeyUses(Command{.operation = DeleteRange{"a", "b"}}), ElementsAre("rw a..b"));
  const redis::Call call{
      .commands = {{"mset", "b", "1", "c", "2"}, {"set", "d", "1", "GET"}, {"get", "e"}, {"nil"}},
      .watched = {{"a"}}};
  EXPECT_THAT(KeyUses(Command{.operation = call}),
              ElementsAre("r a", "w b", "w c", "rw d", "r e", "rw .."));
}

TEST(Definition, EveryKindOfReadHasItsOwnKeySlotAndSize) {
  const struct {
    ReadOperation operation;
    std::string_view key;
    bool has_one_slot;
    size_t bytes;
  } reads[] = {{Get{"a"}, "a", true, 1},
               {BatchGet{{"{a}1", "{a}2"}}, "{a}1", true, 8},
               {BatchGet{{"a", "b", "a"}}, "a", false, 3},
               {BatchGet{}, "", false, 0},
               {ScanPage{"a", "b"}, "a", false, 2},
               {ScanPage{"{a}1", "{a}2"}, "{a}1", true, 8},
               {redis::ReadCall{{.commands = {{"get", "a"}}}}, "a", true, 4}};
  for (const auto& expected : reads) {
    const ReadRequest read{.operation = expected.operation};
    EXPECT_EQ(RoutingKeyOf(read), expected.key);
    EXPECT_EQ(SlotOf(read) == sharding::SlotOf("a"), expected.has_one_slot) << expected.key;
    EXPECT_EQ(SlotOf(read).has_value(), expected.has_one_slot) << expected.key;
    EXPECT_EQ(BytesOf(read), expected.bytes) << expected.key;
  }
}

TEST(Definition, AReadOfManyEmptyWordsCountsTheirMemory) {
  const redis::ReadCall read{{.commands = {redis::Words(1'000'000)}}};
  EXPECT_GT(read.ByteSize(), 900'000 * sizeof(std::string));
}

TEST(Definition, AnEncodedCommandTellsItsSlotAndWhetherSpaceIsNeeded) {
  const auto encode = [](Operation operation) {
    return EncodeCommand({.operation = std::move(operation)});
  };
  EXPECT_EQ(LazyCommand(encode(Put{"k"})).Slot(), sharding::SlotOf("k"));
  EXPECT_EQ(LazyCommand(encode(DeleteRange{"k"})).Slot(), std::nullopt);
  for (const Operation& operation : {Operation(Put{"k"}), Operation(RestorePage())}) {
    EXPECT_TRUE(LazyCommand(encode(operation)).NeedsSpace()) << operation.index();
  }
  for (const Operation& operation :
       std::vector<Operation>{Delete{"k"}, DeleteRange(), OpenSession(), KeepAlive()}) {
    EXPECT_FALSE(LazyCommand(encode(operation)).NeedsSpace()) << operation.index();
  }
  EXPECT_TRUE(LazyCommand("malformed").NeedsSpace());
  EXPECT_FALSE(LazyCommand(EncodeCommand({.keyspace = kSystemKeyspace, .operation = Put{"k"}}))
                   .NeedsSpace());
}

}  // namespace
}  // namespace flotilla::kv
