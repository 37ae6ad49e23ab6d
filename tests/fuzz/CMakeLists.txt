# libFuzzer targets, one per decoder of external input. Configure with clang and
# -DSTRONGROOM_FUZZ=ON -DSTRONGROOM_SANITIZE=address,undefined, then run
# <build>/tests/fuzz/fuzz_<name> <a directory for new inputs> tests/fuzz/corpus/<name>

add_executable(fuzz_frame fuzz_frame.c)
target_link_libraries(fuzz_frame PRIVATE sr_peer)
target_link_options(fuzz_frame PRIVATE -fsanitize=fuzzer)

# The fake's sr_stream_* override those of sr_net.
foreach(name http2 console)
    add_executable(fuzz_${name} fuzz_${name}.c server_connection.c ../unit/node/rpc/fake_stream.c)
    target_include_directories(fuzz_${name} PRIVATE ../unit/node/rpc)
    target_link_libraries(fuzz_${name} PRIVATE sr_rpc)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
endforeach()

add_executable(fuzz_message fuzz_message.c)
target_link_libraries(fuzz_message PRIVATE sr_proto)
target_link_options(fuzz_message PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_json fuzz_json.c)
target_link_libraries(fuzz_json PRIVATE sr_proto)
target_link_options(fuzz_json PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_batch fuzz_batch.c)
target_link_libraries(fuzz_batch PRIVATE sr_proto)
target_link_options(fuzz_batch PRIVATE -fsanitize=fuzzer)

# These files validate joins, and do not need the rest of their libraries.
add_executable(fuzz_cluster fuzz_cluster.c
    ${CMAKE_SOURCE_DIR}/node/cluster/join_match.c ${CMAKE_SOURCE_DIR}/node/datadir/joined.c
    ${CMAKE_SOURCE_DIR}/node/cluster/join_token.c ${CMAKE_SOURCE_DIR}/node/datadir/message_file.c)
target_link_libraries(fuzz_cluster PRIVATE sr_archive sr_config)
target_link_options(fuzz_cluster PRIVATE -fsanitize=fuzzer)

# The fakes of sr_blocking_* and sr_tls_* override those of sr_net.
add_executable(fuzz_snapshot fuzz_snapshot.c scratch.c)
target_link_libraries(fuzz_snapshot PRIVATE sr_peer sr_archive)
target_link_options(fuzz_snapshot PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_log fuzz_log.c scratch.c
    ${CMAKE_SOURCE_DIR}/node/consensus/core/snapshot_metadata.c ${CMAKE_SOURCE_DIR}/node/consensus/core/configuration.c)
target_link_libraries(fuzz_log PRIVATE sr_raftlog sr_archive PkgConfig::raft PkgConfig::libuv)
target_link_options(fuzz_log PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_pages fuzz_pages.c scratch.c)
target_link_libraries(fuzz_pages PRIVATE sr_archive)
target_link_options(fuzz_pages PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_files fuzz_files.c scratch.c ../unit/node/net/test_pki.c
    ${CMAKE_SOURCE_DIR}/node/datadir/datadir.c ${CMAKE_SOURCE_DIR}/node/datadir/lock.c
    ${CMAKE_SOURCE_DIR}/node/datadir/format.c ${CMAKE_SOURCE_DIR}/node/datadir/bootstrap_file.c
    ${CMAKE_SOURCE_DIR}/node/datadir/lineage_file.c ${CMAKE_SOURCE_DIR}/node/datadir/message_file.c
    ${CMAKE_SOURCE_DIR}/node/datadir/joined.c ${CMAKE_SOURCE_DIR}/node/cluster/rejoin.c)
target_include_directories(fuzz_files PRIVATE ../unit/node/net)
target_link_libraries(fuzz_files PRIVATE sr_config sr_net sr_encryption)
target_link_options(fuzz_files PRIVATE -fsanitize=fuzzer)
add_executable(fuzz_archive fuzz_archive.c)
target_link_libraries(fuzz_archive PRIVATE sr_archive)
target_link_options(fuzz_archive PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_restore fuzz_restore.c scratch.c)
target_link_libraries(fuzz_restore PRIVATE sr_archive)
target_link_options(fuzz_restore PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_audit fuzz_audit.c)
target_link_libraries(fuzz_audit PRIVATE sr_audit)
target_link_options(fuzz_audit PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_s3 fuzz_s3.c)
target_link_libraries(fuzz_s3 PRIVATE sr_target)
target_link_options(fuzz_s3 PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_listing fuzz_listing.c)
target_link_libraries(fuzz_listing PRIVATE sr_target)
target_link_options(fuzz_listing PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_manifest fuzz_manifest.c)
target_link_libraries(fuzz_manifest PRIVATE sr_restore)
target_link_options(fuzz_manifest PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_client fuzz_client.c)
target_link_libraries(fuzz_client PRIVATE strongroom_parts)
target_link_options(fuzz_client PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_index fuzz_index.c)
target_link_libraries(fuzz_index PRIVATE sr_state)
target_link_options(fuzz_index PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_json_path fuzz_json_path.c)
target_link_libraries(fuzz_json_path PRIVATE sr_policy)
target_link_options(fuzz_json_path PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_json_record fuzz_json_record.c)
target_link_libraries(fuzz_json_record PRIVATE sr_state)
target_link_options(fuzz_json_record PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_token fuzz_token.c)
target_link_libraries(fuzz_token PRIVATE sr_oidc)
target_link_options(fuzz_token PRIVATE -fsanitize=fuzzer)

add_executable(fuzz_proxy_header fuzz_proxy_header.c)
target_link_libraries(fuzz_proxy_header PRIVATE sr_net)
target_link_options(fuzz_proxy_header PRIVATE -fsanitize=fuzzer)
