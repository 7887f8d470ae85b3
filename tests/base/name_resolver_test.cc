#include "base/net/name_resolver.h"

#include <string>

#include "base/posix/posix_name_resolver.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/fixed_names.h"

namespace flotilla {
namespace {

using testing::ElementsAre;

TEST(FindTarget, NamesAllAddressesInOneFamily) {
  FixedNames names;
  names.Set("a", {"10.0.0.1", "10.0.0.2"});
  names.Set("b", {"::1", "127.0.0.1"});
  names.Set("fe80::1%eth0", {"fe80::1%eth0"});
  EXPECT_EQ(FindTarget(names, "a:61").uri, "ipv4:10.0.0.1:61,10.0.0.2:61");
  EXPECT_EQ(FindTarget(names, "b:61").uri, "ipv6:[::1]:61,[::ffff:127.0.0.1]:61");
  EXPECT_EQ(FindTarget(names, "b:61").address, "::1");
  EXPECT_EQ(FindTarget(names, "[fe80::1%eth0]:61").uri, "ipv6:[fe80::1%25eth0]:61");
}

TEST(FindTarget, TellsAnUnknownNameFromOneThatIsBeingLookedUp) {
  FixedNames names;
  names.SetComplaint("a", "no such name");
  EXPECT_FALSE(FindTarget(names, "a:61").is_known());
  EXPECT_EQ(FindTarget(names, "a:61").DescribeFailure(),
            "the name a does not resolve: no such name");
  EXPECT_EQ(FindTarget(names, "b:61").DescribeFailure(), "the name b is being looked up");
}

TEST(SystemNames, TakesNumericAddressesAsTheyAre) {
  EXPECT_THAT(SystemNames().Find("127.0.0.1").addresses, ElementsAre("127.0.0.1"));
  EXPECT_THAT(SystemNames().Find("::1").addresses, ElementsAre("::1"));
}

TEST(SystemNames, FindsTheLocalHost) {
  HostAddresses found;
  while (found.addresses.empty()) {
    found = SystemNames().Find("localhost");
    ASSERT_EQ(found.complaint, "");
  }
  EXPECT_THAT(found.addresses, testing::Contains(testing::AnyOf("127.0.0.1", "::1")));
}

}  // namespace
}  // namespace flotilla
