# The component `dev`: libraries, headers, and the files for find_package and pkg-config. The component `library` has
# only the shared libraries, which programs need when they run.
set(cmake_folder ${CMAKE_INSTALL_LIBDIR}/cmake/fastpath)
set(header_folder ${CMAKE_INSTALL_INCLUDEDIR}/fastpath)

# fastpath_install_libraries(EXPORT names...): installs the targets fastpath::NAME.
function(fastpath_install_libraries export)
  foreach(name ${ARGN})
    set_target_properties(fastpath_${name} PROPERTIES EXPORT_NAME ${name})
    install(TARGETS fastpath_${name} EXPORT ${export} DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT dev
            INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} ${header_folder})
    if(name MATCHES _shared)
      set_property(TARGET fastpath_${name} APPEND PROPERTY INSTALL_RPATH $ORIGIN)
      install(TARGETS fastpath_${name} LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library NAMELINK_SKIP)
    endif()
  endforeach()
  install(EXPORT ${export} NAMESPACE fastpath:: DESTINATION ${cmake_folder} COMPONENT dev)
endfunction()

# fastpath_install_pc(NAME DESCRIPTION LIBRARIES TARGET packages...): NAME.pc requires the packages, and the parts of
# absl that the target links.
function(fastpath_install_pc name description libraries target)
  get_target_property(requires ${target} LINK_LIBRARIES)
  list(FILTER requires INCLUDE REGEX "^absl::")
  list(TRANSFORM requires REPLACE "::" "_")
  list(REMOVE_DUPLICATES requires)
  string(JOIN ", " requires ${ARGN} ${requires})
  file(RELATIVE_PATH include_from_lib ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
  configure_file(fastpath.pc.in ${name}.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT dev)
endfunction()

fastpath_install_libraries(fastpath-targets client model client_shared)
fastpath_install_pc(fastpath "Fastpath's client" -lfastpath fastpath_client_shared protobuf)
fastpath_install_pc(fastpath-static "Fastpath's client, as static libraries" "-lfastpath_client -lfastpath_model"
                    fastpath_client_shared protobuf openssl)
if(FASTPATH_REPOSITORY OR NOT FASTPATH_CLIENT_ONLY) # Only its users need libpq.
  fastpath_install_libraries(fastpath-repository repository hybrid repository_shared)
  fastpath_install_pc(fastpath-repository "The repository over PostgreSQL and Fastpath" -lfastpath-repository
                      fastpath_repository_shared "fastpath = ${PROJECT_VERSION}")
endif()

configure_package_config_file(fastpath-config.cmake.in fastpath-config.cmake
                              INSTALL_DESTINATION ${cmake_folder} NO_SET_AND_CHECK_MACRO)
# Programs for an earlier version still compile: tests/release checks that.
write_basic_package_version_file(fastpath-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/fastpath-config.cmake ${CMAKE_CURRENT_BINARY_DIR}/fastpath-config-version.cmake
              fastpath-dependencies.cmake DESTINATION ${cmake_folder} COMPONENT dev)

install(FILES ${PROJECT_BINARY_DIR}/fastpath/client.h ${PROJECT_BINARY_DIR}/fastpath/repository.h
        DESTINATION ${header_folder} COMPONENT dev)
install(FILES ${PROJECT_BINARY_DIR}/partition/api.pb.h ${PROJECT_SOURCE_DIR}/partition/api.proto
        DESTINATION ${header_folder}/partition COMPONENT dev)
# The copies are made at installation, so that an edit of a header does not run CMake again.
set(copies ${CMAKE_CURRENT_BINARY_DIR}/headers)
install(CODE "cmake_policy(VERSION 3.25)
  include([[${CMAKE_CURRENT_SOURCE_DIR}/copy-header.cmake]])
  file(LOCK [[${copies}]] DIRECTORY)" COMPONENT dev)
foreach(header ${FASTPATH_HEADERS})
  cmake_path(GET header PARENT_PATH folder)
  install(CODE "fastpath_copy_header([[${PROJECT_SOURCE_DIR}/${header}]] ${header} [[${copies}]])" COMPONENT dev)
  install(FILES ${copies}/${header} DESTINATION ${header_folder}/${folder} COMPONENT dev)
endforeach()
