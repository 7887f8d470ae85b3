"""A co_await that g++ compiles wrongly gets a warning, and no other does."""

import pathlib
import re
import subprocess

HEADERS = pathlib.Path(__file__).parents[3] / "client/include"
PROGRAM = """#include <flotilla/kv_client.h>
using namespace std::chrono_literals;
struct Task {
  struct promise_type {
    Task get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() {}
  };
};
extern flotilla::KvClient& kv;
extern flotilla::KeyRange range;
extern flotilla::RedisCall call;
Task Right() {
  const flotilla::WriteOptions options{.ttl = 1s};
  auto future = kv.PutAsync("a", "b", {.ttl = 1s});
  (void)co_await future;
  (void)co_await kv.PutAsync("a", "b");
  (void)co_await kv.PutAsync("a", "b", options);
  const std::string key = "a";
  const auto named = [key](flotilla::Tx& tx) { return tx.Get(key).status(); };
  (void)co_await kv.TransactAsync(named);
  (void)co_await kv.TransactAsync([&](flotilla::Tx& tx) { return tx.Get(key).status(); });
  auto started = kv.TransactAsync([key](flotilla::Tx& tx) { return tx.Get(key).status(); });
  (void)co_await started;
}
Task Wrong1() { (void)co_await kv.PutAsync("a", "b", {.ttl = 1s}); }
Task Wrong2() { (void)co_await kv.GetAsync("a", {}); }
Task Wrong3() { (void)co_await kv.ScanPageAsync(range, {.limit = 1}); }
Task Wrong4() { (void)co_await kv.DeleteRangePageAsync(range, {.page_size = 1}); }
Task Wrong5() { (void)co_await kv.RedisAsync(call, {.timeout = 1s}); }
Task Wrong6() { (void)co_await kv.GrantLeaseAsync("a", {.ttl = 1s}); }
Task Wrong7() { (void)co_await kv.LockAsync("a", flotilla::LockOptions{.ttl = 1s}); }
Task Wrong8() { (void)co_await kv.leases().RevokeAsync("a", {1s, "trace"}); }
Task Wrong9() { (void)co_await kv.TransactAsync(nullptr, {.timeout = 1s}); }
Task Wrong10(flotilla::Status s) { (void)co_await kv.TransactAsync([s](auto&) { return s; }); }
"""


def test_options_in_braces_inside_co_await_get_a_warning(tmp_path: pathlib.Path) -> None:
    (tmp_path / "user.cc").write_text(PROGRAM)
    said = subprocess.run(["g++", "-std=c++20", "-Wall", "-Wextra", "-isystem", HEADERS, "-c",
                           "user.cc"], cwd=tmp_path, capture_output=True, text=True, check=True)
    warned = set(map(int, re.findall(r"^user\.cc:(\d+):\d+: warning", said.stderr, re.MULTILINE)))
    wrong = {number for number, line in enumerate(PROGRAM.splitlines(), 1) if "Wrong" in line}
    version = int(subprocess.check_output(["g++", "-dumpversion"], text=True).split(".")[0])
    assert warned == (wrong if version < 13 else set()), said.stderr
