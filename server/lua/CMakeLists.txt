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
    PkgConfig::LUA
  PRIVATE_DEPS
    absl::strings
    ${cjson}
)
