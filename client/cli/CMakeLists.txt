# The strongroom command: one file a subcommand.
add_executable(strongroom
    certificate.c check.c drill.c import.c keygen.c leave.c live_etcd.c member.c members.c newfile.c options.c
    output.c pki.c rebuild.c recover.c remote.c restore.c restore_options.c restore_print.c
    snapshot.c snapshot_print.c source.c status.c strongroom.c user.c verify.c wait.c)
target_link_libraries(strongroom PRIVATE
    sr_client sr_datadir_from_backup sr_datadir_from_etcd sr_restore sr_config PkgConfig::openssl)
set_target_properties(strongroom PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/client)
install(TARGETS strongroom RUNTIME DESTINATION bin)
