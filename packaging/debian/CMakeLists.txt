# The Debian packages, one component each. A plain `cmake --install` leaves these components out.

add_custom_command(
  OUTPUT flotilla.1.gz flotillad.1.gz
  COMMAND /usr/bin/python3 -B ${PROJECT_SOURCE_DIR}/packaging/manual.py
          $<TARGET_FILE:flotilla> $<TARGET_FILE:flotillad>
  DEPENDS ../manual.py flotilla flotillad
  VERBATIM)
add_custom_target(manuals DEPENDS flotilla.1.gz flotillad.1.gz)

set(server COMPONENT server EXCLUDE_FROM_ALL)
install(TARGETS flotillad RUNTIME ${server})
install(FILES flotilla.service flotilla@.service flotilla.slice DESTINATION /lib/systemd/system
  ${server})
install(FILES flotilla.yaml DESTINATION /etc/flotilla ${server})
install(FILES ../monitoring/alerts.yml ../monitoring/objectives.yml ../monitoring/dashboard.json
  DESTINATION share/flotilla/monitoring ${server})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/flotillad.1.gz DESTINATION share/man/man1 ${server})

set(tool COMPONENT tool EXCLUDE_FROM_ALL)
install(TARGETS flotilla RUNTIME ${tool})
install(FILES ../completion.bash DESTINATION share/bash-completion/completions RENAME flotilla
  ${tool})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/flotilla.1.gz DESTINATION share/man/man1 ${tool})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION share/doc/flotilla ${tool})
install(FILES ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/CHANGELOG.md
  ${PROJECT_SOURCE_DIR}/SECURITY.md DESTINATION share/doc/flotilla ${tool})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/proto/flotilla/v1 DESTINATION share/flotilla/proto/flotilla
  ${tool})

# Both programs contain LevelDB, whose license must accompany them.
install(FILES ../leveldb.copyright DESTINATION share/doc/flotilla-server RENAME copyright.leveldb
  ${server})
install(FILES ../leveldb.copyright DESTINATION share/doc/flotilla RENAME copyright.leveldb ${tool})
# The server also contains Lua and lua-cjson.
install(FILES ../lua.copyright DESTINATION share/doc/flotilla-server RENAME copyright.lua ${server})
install(FILES ../cjson.copyright DESTINATION share/doc/flotilla-server RENAME copyright.cjson
  ${server})

flotilla_install_client(library headers EXCLUDE_FROM_ALL)

macro(debian_package component name section description)
  string(TOUPPER CPACK_DEBIAN_${component} setting)
  set(${setting}_PACKAGE_NAME ${name})
  set(${setting}_PACKAGE_SECTION ${section})
  set(${setting}_DESCRIPTION ${description})
  list(APPEND CPACK_COMPONENTS_ALL ${component})
  install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/${name} RENAME copyright
    COMPONENT ${component} EXCLUDE_FROM_ALL)
endmacro()

debian_package(server flotilla-server database "This package runs a node as a systemd service.")
debian_package(tool flotilla database "This package has the command-line tool and the manual.")
# Each SONAME has a package of its own, so an upgrade leaves installed programs their library.
# That of release 0.2.0 is libflotilla-client0, which shares no file with this one.
get_target_property(soversion flotilla_client_shared SOVERSION)
debian_package(library libflotilla-client${soversion} libs
  "This package has the C++ client library.")
debian_package(headers libflotilla-client-dev libdevel "This package has the client's headers.")

set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS flotilla)
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA conffiles postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(CPACK_DEBIAN_ENABLE_COMPONENT_DEPENDS ON)
set(CPACK_COMPONENT_HEADERS_DEPENDS library)

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_MAINTAINER "The Flotilla project")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_STRIP_FILES ON)
include(CPack)
