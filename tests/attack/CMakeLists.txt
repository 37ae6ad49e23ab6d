# What somebody has who was a member.
add_executable(sign_again sign_again.c ${CMAKE_SOURCE_DIR}/node/datadir/datadir.c ${CMAKE_SOURCE_DIR}/node/datadir/lock.c)
target_link_libraries(sign_again PRIVATE sr_config sr_archive)
