# The sandbox relies on the internals of these libraries. Another version may link, and then corrupt
# memory or escape a script's limits.
function(require_checked_version module checked sources)
  # pkg_check_modules would answer from its cache after an upgrade.
  execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --modversion ${module}
    OUTPUT_VARIABLE found OUTPUT_STRIP_TRAILING_WHITESPACE)
  string(REGEX MATCH "^[0-9.]+" upstream "${found}")
  if(NOT "${upstream}" STREQUAL "${checked}")
    message(FATAL_ERROR
      "Flotilla relies on the internals of ${module} ${checked}, but found version '${found}'. "
      "Install ${checked}, or check ${sources} in server/core/lua against the new source and then "
      "change the version in server/core/lua/CMakeLists.txt.")
  endif()
endfunction()
require_checked_version(lua5.1 5.1.5 "string_table.cc, budget.cc and libraries.cc")
require_checked_version(lua5.1-cjson 2.1.0 json_library.cc)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
  ${FLOTILLA_LUA} ${FLOTILLA_LUA_CJSON})

# A copy of Debian's cjson that calls json_library.cc in place of these functions. The linker's
# --wrap would redirect malloc for the whole program.
set(renames malloc realloc free lua_checkstack lua_pushlstring lua_type)
list(TRANSFORM renames REPLACE ".+" "--redefine-sym=\\0=flotilla_cjson_\\0")
set(cjson ${CMAKE_CURRENT_BINARY_DIR}/libcjson.a)
add_custom_command(
  OUTPUT ${cjson}
  COMMAND ${CMAKE_OBJCOPY} ${renames} ${FLOTILLA_LUA_CJSON} ${cjson}
  DEPENDS ${FLOTILLA_LUA_CJSON}
  COMMENT "Redirecting the calls of cjson"
  VERBATIM)

# The sandbox for Redis scripts.
flotilla_library(server_lua
  SOURCES
    base_library.cc
    budget.cc
    interpreter.cc
    json_library.cc
    libraries.cc
    math_library.cc
    msgpack_library.cc
    pattern.cc
    read_only.cc
    redis_library.cc
    replies.cc
    script.cc
    string_library.cc
    string_table.cc
    struct_library.cc
    table_library.cc
    ${cjson}
  HEADERS
    budget.h
    interpreter.h
    libraries.h
    pattern.h
    read_only.h
    replies.h
    sha1.h
  DEPS
    absl::statusor
    flotilla::kv
    OpenSSL::Crypto
  PRIVATE_DEPS
    absl::strings
    ${cjson}
    ${FLOTILLA_LUA_BITOP}
    ${FLOTILLA_LUA}
)
target_include_directories(flotilla_server_lua SYSTEM PUBLIC ${LUA_INCLUDE_DIRS})
target_link_options(flotilla_server_lua INTERFACE
  LINKER:--wrap=luaS_newlstr,--undefined=__wrap_luaS_newlstr)
