# Programs that use libstrongroom as any application does: through its public header only.
function(strongroom_example name)
    add_executable(${name} ${ARGN})
    target_link_libraries(${name} PRIVATE strongroom_options strongroom_shared)
endfunction()

strongroom_example(election election.c)
strongroom_example(bulk-import bulk_import.c)
