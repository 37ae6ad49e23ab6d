# The strongroom command, as a program.
strongroom_test(client_command test_strongroom.c sr_encryption strongroom_options PkgConfig::openssl REAL_CLOCK LABELS single-threaded)
target_compile_definitions(test_client_command PRIVATE STRONGROOM="$<TARGET_FILE:strongroom>")
add_dependencies(test_client_command strongroom)
strongroom_test(formats test_formats.c sr_proto PkgConfig::openssl LABELS single-threaded)
target_sources(test_formats PRIVATE ${PROJECT_SOURCE_DIR}/client/lib/api/formats.c)
target_compile_definitions(test_formats PRIVATE VECTORS="${PROJECT_SOURCE_DIR}/docs/formats/vectors.json")
