// Preloaded into the tarball's programs. glibc and OpenSSL load modules at run time, and those of
// the host may be missing, or built for other versions than the bundled ones.
#include <dlfcn.h>
#include <iconv.h>
#include <nss.h>
#include <openssl/crypto.h>

#include <cstdlib>
#include <string>

namespace {

// glibc reads GCONV_PATH once, at the first iconv_open. Child processes use the host's glibc, so
// they must not inherit the bundled path.
void UseBundledEncodings() {
  constexpr char kVariable[] = "GCONV_PATH";
  Dl_info self{};
  if (dladdr(reinterpret_cast<void*>(&UseBundledEncodings), &self) == 0) return;
  const std::string path = self.dli_fname;
  const char* const inherited = getenv(kVariable);
  const std::string saved = inherited == nullptr ? "" : inherited;
  setenv(kVariable, (path.substr(0, path.rfind('/')) + "/gconv").c_str(), 1);
  iconv_close(iconv_open("UTF-8", "ASCII"));
  if (inherited == nullptr) {
    unsetenv(kVariable);
  } else {
    setenv(kVariable, saved.c_str(), 1);
  }
}

[[gnu::constructor]] void IsolateFromHost() {
  // These two sources are built into glibc.
  __nss_configure_lookup("hosts", "files dns");
  __nss_configure_lookup("services", "files");
  UseBundledEncodings();
  if (getenv("OPENSSL_CONF") == nullptr) OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace
