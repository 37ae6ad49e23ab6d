# Forges a manifest with a former member's disk and master key.
add_executable(sign_again sign_again.c)
target_link_libraries(sign_again PRIVATE sr_datadir)
