# strongroom_embed(TARGET TABLE DIRECTORY FILE...) compiles files of DIRECTORY into TARGET, as the array TABLE.
function(strongroom_embed target table directory)
    set(script ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/embed.cmake)
    set(output ${CMAKE_CURRENT_BINARY_DIR}/${table}.c)
    set(paths ${ARGN})
    list(TRANSFORM paths PREPEND ${directory}/)
    add_custom_command(OUTPUT ${output} DEPENDS ${script} ${paths} VERBATIM
        COMMAND ${CMAKE_COMMAND} -DOUTPUT=${output} -DTABLE=${table} -DDIRECTORY=${directory} "-DFILES=${ARGN}" -P ${script})
    target_sources(${target} PRIVATE ${output})
endfunction()

# The daemon. Each folder depends only on those listed above it.
add_subdirectory(config)
add_subdirectory(report)
add_subdirectory(net)
add_subdirectory(peer)
add_subdirectory(rpc)
add_subdirectory(console)
add_subdirectory(consensus)
add_subdirectory(datadir)
add_subdirectory(failover)
add_subdirectory(snapshot)
add_subdirectory(backup)
add_subdirectory(cluster)
add_subdirectory(encryption)
add_subdirectory(status)
add_subdirectory(api)
add_subdirectory(admin)
add_subdirectory(seal)

add_library(sr_daemon OBJECT main.c
    daemon/bootstrap.c daemon/clock_check.c daemon/crash.c daemon/main_loop.c daemon/member_checks.c daemon/memory.c
    daemon/node.c daemon/preflight.c daemon/promotion.c daemon/reload.c daemon/restart_check.c daemon/services.c
    daemon/shutdown.c daemon/storage.c daemon/systemd.c daemon/tls.c daemon/joining.c daemon/waiting.c)
target_link_libraries(sr_daemon PUBLIC
    sr_seal sr_backup_manager sr_rotation sr_admin sr_controller sr_cluster sr_snapshots sr_api sr_console sr_rpc sr_consensus sr_config sr_net)
strongroom_use_precompiled(sr_daemon)
add_executable(strongroomd)
target_link_libraries(strongroomd PRIVATE sr_daemon)
include(GNUInstallDirs)
install(TARGETS strongroomd RUNTIME DESTINATION sbin)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/deploy/master-key DESTINATION ${CMAKE_INSTALL_DATADIR}/strongroom
    USE_SOURCE_PERMISSIONS)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/deploy/ansible DESTINATION ${CMAKE_INSTALL_DATADIR}/strongroom)
