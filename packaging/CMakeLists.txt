# What `cmake --install` puts where: component "client" is the library for programs (headers, shared
# library, CMake package, .pc files), component "programs" the binaries.

include(CMakePackageConfigHelpers)

set(package_folder ${CMAKE_INSTALL_LIBDIR}/cmake/Flotilla)
configure_package_config_file(FlotillaConfig.cmake.in ${PROJECT_BINARY_DIR}/FlotillaConfig.cmake
  INSTALL_DESTINATION ${package_folder})
# Before 1.0 a minor version may break.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/FlotillaConfigVersion.cmake
  COMPATIBILITY SameMajorVersion)

# Relative, so that the installed tree can be moved.
cmake_path(SET pkgconfig_folder /${CMAKE_INSTALL_LIBDIR}/pkgconfig)
cmake_path(RELATIVE_PATH pkgconfig_folder BASE_DIRECTORY / OUTPUT_VARIABLE relative_folder)
string(REGEX REPLACE "[^/]+" ".." pkgconfig_to_prefix ${relative_folder})
configure_file(flotilla-client.pc.in ${PROJECT_BINARY_DIR}/flotilla-client.pc @ONLY)
configure_file(flotilla-testing.pc.in ${PROJECT_BINARY_DIR}/flotilla-testing.pc @ONLY)

# Installs what programs load as component `runtime`, and what their build needs as `development`.
# Further arguments go to every rule.
function(flotilla_install_client runtime development)
  set(for_builds COMPONENT ${development} ${ARGN})
  install(TARGETS flotilla_client_shared flotilla_testing
    EXPORT ${development}
    LIBRARY COMPONENT ${runtime} NAMELINK_COMPONENT ${development} ${ARGN}
    ARCHIVE ${for_builds}
    FILE_SET public_headers ${for_builds}
    FILE_SET testing_headers ${for_builds})
  install(EXPORT ${development} FILE FlotillaTargets.cmake NAMESPACE flotilla::
    DESTINATION ${package_folder} ${for_builds})
  install(FILES
    ${PROJECT_BINARY_DIR}/FlotillaConfig.cmake
    ${PROJECT_BINARY_DIR}/FlotillaConfigVersion.cmake
    DESTINATION ${package_folder} ${for_builds})
  install(FILES ${PROJECT_BINARY_DIR}/flotilla-client.pc ${PROJECT_BINARY_DIR}/flotilla-testing.pc
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig ${for_builds})
endfunction()

flotilla_install_client(client client)
add_subdirectory(debian)
add_subdirectory(tarball)
