# What somebody has who was a member.
add_executable(sign_again sign_again.c)
target_link_libraries(sign_again PRIVATE sr_datadir)
