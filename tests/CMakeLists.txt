# More than a hundred programs that are linked anew by each change: with mold, where that is there.
find_program(MOLD mold)
if(MOLD)
    # mold 1.10 may begin RELRO in a page that it has not mapped. Such a program does not start.
    add_link_options(-fuse-ld=mold -Wl,-z,norelro)
endif()

add_subdirectory(simulation)
# Unit tests are built only where cmocka is.
pkg_check_modules(cmocka IMPORTED_TARGET cmocka)
if(cmocka_FOUND)
    add_subdirectory(unit)
    add_subdirectory(library)
endif()
add_subdirectory(bench)
add_subdirectory(attack)
add_subdirectory(cluster)
add_subdirectory(power-cut)
if(STRONGROOM_FUZZ)
    add_subdirectory(fuzz)
endif()
add_subdirectory(offsite)
