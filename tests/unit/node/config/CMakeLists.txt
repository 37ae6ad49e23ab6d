# The configuration file: every field and every validation error.
strongroom_test(config test_config.c sr_config LABELS single-threaded)
target_compile_definitions(test_config PRIVATE
    DOCUMENTED_FILE="${CMAKE_SOURCE_DIR}/deploy/strongroom.yaml"
    DOCUMENTED_POLICY="${CMAKE_SOURCE_DIR}/deploy/policy.yaml")
