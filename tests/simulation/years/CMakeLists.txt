# Fast replacements for these functions. The cluster simulation uses them too.
add_library(simulation_fakes OBJECT fakes.c)
target_link_libraries(simulation_fakes PUBLIC sr_archive strongroom_options)
foreach(name sr_ed25519_public sr_ed25519_sign sr_ed25519_verify sr_x25519_public sr_x25519
             EVP_sha256 sr_hkdf sr_huge_map sr_secret_alloc sr_secret_free sr_secret_wipe
             ZSTD_createCCtx ZSTD_freeCCtx ZSTD_createDCtx ZSTD_freeDCtx)
    target_link_options(simulation_fakes INTERFACE -Wl,--wrap=${name})
endforeach()

# Simulates years of backups in virtual time. See docs/testing.md.
if(cmocka_FOUND)
    add_executable(years years.c parse_cache.c)
    target_link_libraries(years PRIVATE simulation_fakes sr_backup_jobs sr_restore unit_clock unit_environment
        PkgConfig::cmocka)
    # parse_cache.c replaces these functions.
    foreach(name sr_manifest_open sr_manifest_free)
        target_link_options(years PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()
