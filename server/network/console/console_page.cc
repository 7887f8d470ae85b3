#include "server/network/console/console_page.h"

#include <string>

#include "server/network/console/embedded_files.h"

namespace flotilla::server {

namespace {

constexpr std::string_view kDir = "/console/";

// With trusted types required and no policy to make them, no script can turn a string into markup.
constexpr const char* kPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

const char* TypeOf(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "text/javascript; charset=utf-8";
}

}  // namespace

std::optional<HttpReply> ConsoleFile(std::string_view path) {
  if (path != "/" && !path.starts_with(kDir)) return std::nullopt;
  for (const EmbeddedFile& file : EmbeddedFiles()) {
    // The links of the page are relative, and hold at the root only.
    if (path != (file.name == "index.html" ? "/" : std::string(kDir).append(file.name))) continue;
    return HttpReply{.body = std::string(file.content),
                     .content_type = TypeOf(file.name),
                     .headers = {{"Content-Security-Policy", kPolicy}}};
  }
  return std::nullopt;
}

}  // namespace flotilla::server
