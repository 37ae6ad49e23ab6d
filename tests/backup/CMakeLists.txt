add_executable(target_tool target_tool.c)
target_link_libraries(target_tool PRIVATE sr_target)
