// The tarball's bin/flotilla and bin/flotillad. Each replaces itself with the real program, run by
// the bundled dynamic loader. A program cannot name its loader by a relative path, and a script
// would need a shell and alter the environment that child processes inherit.
#include <err.h>
#include <sys/auxv.h>
#include <unistd.h>

#include <cstdlib>
#include <string>
#include <vector>

namespace {

constexpr int kCannotRun = 127;

// Follows symbolic links, also where /proc is not mounted.
std::string OwnPath() {
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  const auto* const started_as = reinterpret_cast<const char*>(getauxval(AT_EXECFN));
  const char* path = realpath("/proc/self/exe", nullptr);
  if (path == nullptr) path = realpath(started_as, nullptr);
  if (path == nullptr) err(kCannotRun, "cannot resolve %s", started_as);
  return path;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 1) return kCannotRun;
  const std::string self = OwnPath();
  const size_t slash = self.rfind('/');
  const std::string bundle = self.substr(0, slash) + "/../lib/flotilla";
  const std::string program = bundle + self.substr(slash);
  // The kernel names a process after the file that it executes, so each program has its own link.
  const std::string loader = bundle + "/loader" + self.substr(slash);

  std::vector<const char*> words = {argv[0], "--inhibit-cache", "--library-path", "$ORIGIN"};
  words.insert(words.end(), {"--preload", "libtarball_isolation.so", program.c_str()});
  words.insert(words.end(), argv + 1, argv + argc + 1);
  execv(loader.c_str(), const_cast<char**>(words.data()));
  warn("cannot run %s", loader.c_str());
  errx(kCannotRun, "leave this program in its directory, and put a symbolic link on your PATH");
}
