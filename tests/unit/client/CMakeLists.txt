# The strongroom command, as a program.
strongroom_test(client_command test_strongroom.c sr_encryption strongroom_options PkgConfig::openssl REAL_CLOCK LABELS single-threaded)
target_compile_definitions(test_client_command PRIVATE STRONGROOM="$<TARGET_FILE:strongroom>")
add_dependencies(test_client_command strongroom)
