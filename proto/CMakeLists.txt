# protoc-c compiles the .proto files; generated code is not held to our warnings.
find_program(PROTOC_C protoc-c REQUIRED)
set(generated)
set(protos kv rpc watch lease leasepb authpb auth lock election cluster backup archive audit users command
    encryption node peer health strongroom blob subject_export)
list(APPEND protos subjects erasure backup_service history promotion policy index datadir control error_info review)
list(TRANSFORM protos APPEND .proto OUTPUT_VARIABLE proto_files)
foreach(name ${protos})
    add_custom_command(
        OUTPUT ${CMAKE_BINARY_DIR}/proto/${name}.pb-c.c ${CMAKE_BINARY_DIR}/proto/${name}.pb-c.h
        COMMAND ${PROTOC_C} --c_out=${CMAKE_BINARY_DIR} -I ${CMAKE_SOURCE_DIR}
                ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
        DEPENDS ${proto_files}
        COMMENT "protoc-c ${name}.proto")
    list(APPEND generated ${CMAKE_BINARY_DIR}/proto/${name}.pb-c.c)
endforeach()
add_library(sr_proto_generated STATIC ${generated})
target_include_directories(sr_proto_generated SYSTEM PUBLIC ${CMAKE_BINARY_DIR})
target_link_libraries(sr_proto_generated PUBLIC PkgConfig::libprotobuf-c)
# That header stops a build that would clear only a part of each oneof. See base/zero_initialization.cmake.
target_compile_options(sr_proto_generated PRIVATE -include ${CMAKE_SOURCE_DIR}/base/check.h)

strongroom_library(sr_proto
    SOURCES access_change.c api_error.c author.c identity.c batch.c budgets.c certificate/crl.c certificate/name.c command.c generation.c lineage.c member.c message.c pending_action.c shared.c
        confirmation_code.c erasure_delay.c failure.c key_pattern.c methods.c subject.c to_json.c txn_keys.c validate.c
    LINK sr_base sr_proto_generated)

# The API for other languages (docs/generated-clients.md). public/generate writes these files.
include(GNUInstallDirs)
install(DIRECTORY public/application public/administration DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/strongroom)
install(FILES public/openapi.json DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/strongroom)
if(NOT STRONGROOM_CLIENT_ONLY)
    target_sources(sr_proto PRIVATE from_json.c gateway.c status_json.c)
endif()
