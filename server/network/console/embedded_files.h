// The files of server/network/console/page, which embed.cmake compiles into the program.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_EMBEDDED_FILES_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_EMBEDDED_FILES_H_

#include <span>
#include <string_view>

namespace flotilla::server {

struct EmbeddedFile {
  std::string_view name;  // "main.js"
  std::string_view content;
};

std::span<const EmbeddedFile> EmbeddedFiles();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_EMBEDDED_FILES_H_
