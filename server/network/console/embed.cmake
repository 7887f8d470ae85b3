# Writes the source that defines EmbeddedFiles() of embedded_files.h.
# Usage: cmake "-DFILES=a;b" -DOUTPUT=embedded_files.cc -P embed.cmake

set(rows "")
foreach(path IN LISTS FILES)
  cmake_path(GET path FILENAME name)
  file(SIZE ${path} size)
  file(READ ${path} digits HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${digits}")
  string(APPEND rows "      {\"${name}\", {\"${escaped}\", ${size}}},\n")
endforeach()

file(WRITE ${OUTPUT} "#include \"server/network/console/embedded_files.h\"

namespace flotilla::server {

std::span<const EmbeddedFile> EmbeddedFiles() {
  static constexpr EmbeddedFile kFiles[] = {
${rows}  };
  return kFiles;
}

}  // namespace flotilla::server
")
