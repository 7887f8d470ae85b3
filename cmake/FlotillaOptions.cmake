# How everything in the tree is compiled: language, warnings, sanitizers, compiler cache, linker.

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# The client is a shared library made of the static ones.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
add_compile_options(-fno-semantic-interposition)

option(FLOTILLA_UNITY "Compile sources in groups: faster for a whole tree, slower for one edit" ON)
# A group of this size takes up to 2 GB of memory to compile.
set(FLOTILLA_UNITY_GROUP_MAX 60)

# Another project chooses its own build type and tools. Its warnings are meant for its own code.
if(FLOTILLA_CLIENT_ONLY)
  add_compile_options(-w)
  return()
endif()

# Installed programs find our library beside them, wherever the prefix is.
include(GNUInstallDirs)
set(CMAKE_INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}")

# Debug information costs a tenth of the time, and the packages are stripped of it. RelWithDebInfo
# gives the same code with line numbers: -g1 has those at a third of the object size of -g.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1 -DNDEBUG")
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g1")
set(CMAKE_CXX_FLAGS_SANITIZE "-O1 -g1 -fno-omit-frame-pointer")
# Relocated counters can live in a mapped file, so a child that aborts or calls _exit counts too.
string(JOIN " " CMAKE_CXX_FLAGS_COVERAGE -O0 -fprofile-instr-generate -fcoverage-mapping
       -fcoverage-compilation-dir=. -mllvm -runtime-counter-relocation -Qunused-arguments)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

# Warnings are errors only on the system of CI. Newer compilers and libraries bring new ones, which
# must not stop a user's build.
cmake_host_system_information(RESULT distribution QUERY DISTRIB_VERSION_CODENAME)
if(NOT distribution STREQUAL "bookworm")
  set(CMAKE_COMPILE_WARNING_AS_ERROR OFF)
endif()
# A field that a designated initializer leaves out has its default: that is what they are for.
add_compile_options(-Wall -Wextra -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual
                    -Wno-missing-field-initializers)
# GCC 12 sees uninitialised values in every StatusOr that it has inlined far enough.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  add_compile_options(-Wno-maybe-uninitialized)
  # It takes a source in a unity group for a header, where members of local types would be wrong.
  add_compile_options(-Wno-subobject-linkage)
  # Only large units have a limit on inlining. At the default of 40 %, a unity group reaches it
  # before the moves of strings are inlined, and a get takes 6 % more instructions.
  add_compile_options(--param=inline-unit-growth=100)
endif()

set(FLOTILLA_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize= takes them (empty: none)")
if(FLOTILLA_SANITIZE)
  add_compile_options(-fsanitize=${FLOTILLA_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${FLOTILLA_SANITIZE})
endif()
option(FLOTILLA_SANITIZE_QUICKLY "Compile faster with clang's sanitizers, for a short run" OFF)
if(FLOTILLA_SANITIZE_QUICKLY)
  # Line numbers and inline checks cost about a fifth of the time to compile.
  add_compile_options(-g0 -fsanitize-address-outline-instrumentation
                      -fno-sanitize=alignment,function,null,object-size,pointer-overflow,vptr)
endif()

# Hardening makes a memory error harder to exploit. The sanitizers bring checks of their own.
include(CheckPIESupported)
check_pie_supported()
add_link_options(-Wl,-z,relro,-z,now,-z,noexecstack)
if(NOT FLOTILLA_SANITIZE)
  add_compile_options(-fstack-protector-strong -fstack-clash-protection -Wformat-security
                      $<$<NOT:$<CONFIG:Debug,Coverage>>:-D_FORTIFY_SOURCE=2>)
endif()

# Paths in assertions and debug information are relative to the source tree, however the compiler
# was handed them: absolute by CMake, relative to the build tree by ccache.
file(RELATIVE_PATH source_from_build ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=
                    -ffile-prefix-map=${source_from_build}=)

find_program(FLOTILLA_CCACHE ccache)
if(FLOTILLA_CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER
      ${CMAKE_CURRENT_LIST_DIR}/cached-compile ${PROJECT_SOURCE_DIR} ${FLOTILLA_CCACHE})
  # The build works without it, so a failure does not matter.
  set(huge_pages ${CMAKE_CURRENT_LIST_DIR}/huge_pages.cc)
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND NOT CMAKE_CROSSCOMPILING
     AND ${huge_pages} IS_NEWER_THAN ${CMAKE_BINARY_DIR}/huge_pages.so)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -O2 -shared -fPIC ${huge_pages} -o huge_pages.so
                    WORKING_DIRECTORY ${CMAKE_BINARY_DIR} OUTPUT_QUIET ERROR_QUIET)
  endif()
endif()

find_program(FLOTILLA_MOLD mold)
if(FLOTILLA_MOLD)
  # Without pages of their own, a segment that is made read-only after relocation may begin a few
  # bytes before the page that it is in, and the program cannot be loaded: mold 1.10 puts .tbss in
  # front of it without aligning it.
  add_link_options(-fuse-ld=mold -Wl,-z,separate-loadable-segments)
endif()
