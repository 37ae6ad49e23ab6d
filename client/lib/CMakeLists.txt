# libstrongroom. Its files, and what they need of base/ and proto/, are linked into one object in which
# only strongroom_* is global. That way, even the static library cannot clash with application symbols.
add_library(strongroom_parts OBJECT
    fatal.c
    net/address.c net/connection.c net/credentials.c net/lookup.c net/poller.c net/pool.c net/transport.c
    token/fetch.c token/text.c
    core/bytes.c core/call.c core/caller.c core/client.c core/request_id.c core/result.c core/server_error.c
    rpc/attempt.c rpc/auth.c rpc/endpoint.c rpc/health.c rpc/retry.c
    cluster/failover.c cluster/keepalive.c cluster/login.c cluster/probe.c cluster/renewal.c cluster/replacement.c
    cluster/routing.c cluster/successor.c
    loop/loop.c
    api/blob.c api/blob_upload.c api/cancel.c api/cluster.c api/config.c api/entry.c api/erasure.c api/history.c
    api/index.c api/kv.c api/lease.c api/lock.c api/open.c api/operation.c api/range.c api/raw.c api/records.c
    api/stream.c api/subject.c api/txn.c api/watch.c)
set(needed PkgConfig::libnghttp2 PkgConfig::openssl PkgConfig::libprotobuf-c)
target_link_libraries(strongroom_parts PUBLIC sr_proto ${needed})
strongroom_use_precompiled(strongroom_parts)
# With clang, CMake prefers lld, whose version 14 lacks --force-group-allocation.
set(partial_linker ${CMAKE_LINKER})
if(CMAKE_LINKER MATCHES "lld")
    find_program(GNU_LD ld.bfd REQUIRED)
    set(partial_linker ${GNU_LD})
endif()
add_custom_command(OUTPUT whole.o
    COMMAND ${partial_linker} -r --force-group-allocation -o whole.o $<TARGET_OBJECTS:strongroom_parts>
            $<TARGET_FILE:sr_proto> $<TARGET_FILE:sr_base> $<TARGET_FILE:sr_proto_generated>
    COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbol=strongroom_[a-z]* whole.o
    DEPENDS strongroom_parts $<TARGET_OBJECTS:strongroom_parts> sr_proto sr_base sr_proto_generated
    COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(strongroom_whole DEPENDS whole.o)

add_library(strongroom_static STATIC whole.o)
add_library(strongroom_shared SHARED whole.o)
foreach(library strongroom_static strongroom_shared)
    add_dependencies(${library} strongroom_whole)
    target_link_libraries(${library} PUBLIC strongroom_options PRIVATE ${needed})
    target_include_directories(${library} INTERFACE ${CMAKE_CURRENT_SOURCE_DIR})
    set_target_properties(${library} PROPERTIES OUTPUT_NAME strongroom LINKER_LANGUAGE C)
endforeach()
set_target_properties(strongroom_shared PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})
# A thread that waits for a name server may outlive dlclose.
target_link_options(strongroom_shared PRIVATE LINKER:-z,nodelete)

# Both packages find the prefix relative to their own location, so `cmake --install --prefix` works.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
file(RELATIVE_PATH include_from_lib ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(strongroom.pc.in strongroom.pc @ONLY)
configure_file(strongroom-config.cmake.in strongroom-config.cmake @ONLY)
write_basic_package_version_file(strongroom-config-version.cmake COMPATIBILITY SameMajorVersion)
install(TARGETS strongroom_static strongroom_shared)
install(FILES strongroom.h strongroom_types.h TYPE INCLUDE)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/strongroom.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/strongroom-config.cmake
    ${CMAKE_CURRENT_BINARY_DIR}/strongroom-config-version.cmake DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/strongroom)
