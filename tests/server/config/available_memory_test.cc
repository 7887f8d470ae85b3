#include "server/config/available_memory.h"

#include <map>
#include <string>

#include "gtest/gtest.h"

namespace flotilla::server {
namespace {

constexpr char kCgroupV2Mount[] = "30 22 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw\n";

std::optional<uint64_t> CgroupLimitOf(const std::string& mounts, const std::string& memberships,
                                      std::map<std::string, std::string> files) {
  files["/proc/self/mountinfo"] = mounts;
  files["/proc/self/cgroup"] = memberships;
  return CgroupMemoryLimit([&files](const std::string& path) { return files[path]; });
}

TEST(CgroupMemoryLimit, IsTheLowestOfAllAncestors) {
  EXPECT_EQ(CgroupLimitOf(kCgroupV2Mount, "0::/a/b:c/d\n",
                          {{"/cg/a/memory.max", "900\n"},
                           {"/cg/a/b:c/memory.max", "700\n"},
                           {"/cg/a/b:c/d/memory.max", "max\n"},
                           {"/cg/other/memory.max", "1\n"}}),
            700u);
}

TEST(CgroupMemoryLimit, HeedsTheThrottleInACgroupNamespace) {
  EXPECT_EQ(CgroupLimitOf(kCgroupV2Mount, "0::/\n",
                          {{"/cg/memory.max", "900\n"}, {"/cg/memory.high", "800\n"}}),
            800u);
}

TEST(CgroupMemoryLimit, FindsVersion1InAContainerThatSeesOnlyItsOwnCgroup) {
  const std::string mounts =
      "32 31 0:29 /docker/x /cpu rw - cgroup cgroup rw,cpu\n"
      "34 31 0:32 /docker/xy /sibling rw - cgroup cgroup rw,memory\n"
      "35 31 0:32 /docker/x /my\\040memory rw - cgroup cgroup rw,memory\n";
  EXPECT_EQ(CgroupLimitOf(mounts + kCgroupV2Mount, "5:cpu:/\n4:memory:/docker/x\n0::/\n",
                          {{"/cpu/memory.limit_in_bytes", "1\n"},
                           {"/sibling/memory.limit_in_bytes", "2\n"},
                           {"/my memory/memory.limit_in_bytes", "500\n"}}),
            500u);
}

TEST(CgroupMemoryLimit, IsAbsentWithoutALimit) {
  EXPECT_EQ(CgroupLimitOf("", "", {}), std::nullopt);
  EXPECT_EQ(CgroupLimitOf("- - -\nnonsense", "::\n:", {}), std::nullopt);
  EXPECT_EQ(CgroupLimitOf(kCgroupV2Mount, "0::/\n", {{"/cg/memory.max", "max\n"}}), std::nullopt);
  EXPECT_EQ(CgroupLimitOf("35 31 0:32 / /m rw - cgroup cgroup rw,memory", "4:memory:/",
                          {{"/m/memory.limit_in_bytes", "9223372036854771712\n"}}),
            std::nullopt);
}

}  // namespace
}  // namespace flotilla::server
