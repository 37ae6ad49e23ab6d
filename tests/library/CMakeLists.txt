# Programs that test libstrongroom against a real node: tests/cluster/clients/test_library_api.py runs them.
foreach(name keys records blobs indexes person changes loops memory)
    add_executable(api_${name} ${name}.c)
    target_compile_options(api_${name} PRIVATE -O0)
    target_link_libraries(api_${name} PRIVATE strongroom_static PkgConfig::cmocka)
endforeach()
target_link_options(api_memory PRIVATE LINKER:--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=free)
