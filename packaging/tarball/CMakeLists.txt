# What lets the programs run on another distribution (docs/supply-chain.md#the-tarball).

add_executable(tarball_launcher EXCLUDE_FROM_ALL launcher.cc)
set_target_properties(tarball_launcher PROPERTIES POSITION_INDEPENDENT_CODE OFF)
target_link_options(tarball_launcher PRIVATE -static)

add_library(tarball_isolation MODULE EXCLUDE_FROM_ALL isolation.cc)
target_link_libraries(tarball_isolation PRIVATE OpenSSL::Crypto)
