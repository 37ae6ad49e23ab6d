# More than a hundred programs that are relinked after each change: with lld, where that is there.
# Not with mold: its version 1.10 has hung in a link, and has made a program that does not load.
find_program(LLD ld.lld)
if(LLD)
    add_link_options(-fuse-ld=lld)
endif()

# Unit tests are built only where cmocka is.
pkg_check_modules(cmocka IMPORTED_TARGET cmocka)
if(cmocka_FOUND)
    add_subdirectory(unit)
    add_subdirectory(library)
endif()
add_subdirectory(simulation)
add_subdirectory(bench)
add_subdirectory(attack)
add_subdirectory(harness/programs)
add_subdirectory(power-cut)
if(STRONGROOM_FUZZ)
    add_subdirectory(fuzz)
endif()
add_subdirectory(backup)
