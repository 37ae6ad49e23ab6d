# This uses the policies of CMake 4.4, but the packages are built with that of Debian 12 (decision 0516).
cmake_minimum_required(VERSION 3.25...4.4)
project(strongroom VERSION 0.10.0 LANGUAGES C)

set(STRONGROOM_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize= takes them")
option(STRONGROOM_CLIENT_ONLY "build only libstrongroom, which needs OpenSSL, nghttp2, and protobuf-c" OFF)
option(BUILD_TESTING "build the tests" ON)
option(STRONGROOM_FUZZ "build the fuzz targets (clang)" OFF)
option(STRONGROOM_PRECOMPILE "precompile the headers that most files include" OFF)
option(STRONGROOM_CCACHE "reuse the objects of earlier builds, if ccache is installed" OFF)
# Off by default, because newer compilers add warnings. tests/run enables it when CI is set. The environment
# variable also reaches the build of deploy/quickstart, which such a run would otherwise compile again.
option(STRONGROOM_WERROR "treat warnings as errors" $ENV{STRONGROOM_WERROR})

# Without a preset, the build is optimized, and has all debug information. So do the packages.
if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "the build type" FORCE)
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
include(base/zero_initialization.cmake)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
include(CheckPIESupported)
check_pie_supported() # without this call, CMake does not pass -pie to the linker
# Assertions guard committed data: they stay on in every build type.
foreach(type RELEASE RELWITHDEBINFO MINSIZEREL)
    string(REPLACE "-DNDEBUG" "" CMAKE_C_FLAGS_${type} "${CMAKE_C_FLAGS_${type}}")
endforeach()

# `tests/run --all` compiles the tree four times, and most files are the same as in the last run. CCACHE_BASEDIR lets
# checkouts share their objects, and ccache needs these two kinds of "sloppiness" for precompiled headers.
find_program(CCACHE ccache)
if(STRONGROOM_CCACHE AND CCACHE AND NOT CMAKE_C_COMPILER_LAUNCHER)
    set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
        CCACHE_SLOPPINESS=pch_defines,time_macros)
    # ccache recognizes GCC by its file name, which a wrapper script hides. It then does not reuse the precompiled
    # headers of another checkout. New ones are never identical, so every file that uses them would miss the cache.
    if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
        list(APPEND CMAKE_C_COMPILER_LAUNCHER CCACHE_COMPILERTYPE=gcc)
    endif()
    list(APPEND CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
foreach(package openssl libprotobuf-c libnghttp2)
    pkg_check_modules(${package} REQUIRED IMPORTED_TARGET ${package})
endforeach()
if(NOT STRONGROOM_CLIENT_ONLY)
    foreach(package libuv lmdb libcurl expat libzstd liblz4 zlib libargon2 libcrypt jansson libisal
            libdw raft cjose)
        pkg_check_modules(${package} REQUIRED IMPORTED_TARGET ${package})
    endforeach()
    pkg_check_modules(libllhttp IMPORTED_TARGET libllhttp>=9.2)
    add_library(sr_http_parser INTERFACE)
    if(libllhttp_FOUND)
        target_link_libraries(sr_http_parser INTERFACE PkgConfig::libllhttp)
        target_compile_definitions(sr_http_parser INTERFACE SR_HAVE_LLHTTP)
    else() # Debian 12
        find_library(HTTP_PARSER http_parser REQUIRED) # it has no .pc file
        target_link_libraries(sr_http_parser INTERFACE ${HTTP_PARSER})
    endif()
    if(raft_VERSION VERSION_LESS 0.22)
        message(FATAL_ERROR "libraft ${raft_VERSION} is too old: before 0.22 it commits entries of "
            "older terms by counting replicas, which can lose acknowledged writes. "
            "Run deploy/dependencies, which installs a newer one.")
    endif()
endif()

# Every project target links this; warnings and sanitizers are set only here.
add_library(strongroom_options INTERFACE)
target_compile_options(strongroom_options INTERFACE
    -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wcast-qual -Wformat=2
    -Wno-format-zero-length -Wimplicit-fallthrough -Wundef -Wvla -fno-common -fno-omit-frame-pointer
    # Our functions are never interposed at run time, so they may be inlined.
    -fno-semantic-interposition -fno-plt
    # Clang reports this warning for the macros in protobuf-c's headers.
    $<$<C_COMPILER_ID:Clang>:-Wno-cast-qual>
    $<$<BOOL:${STRONGROOM_WERROR}>:-Werror>)
target_compile_definitions(strongroom_options INTERFACE
    _GNU_SOURCE STRONGROOM_VERSION="${PROJECT_VERSION}")
target_include_directories(strongroom_options INTERFACE ${CMAKE_SOURCE_DIR})
target_link_libraries(strongroom_options INTERFACE Threads::Threads)
if(STRONGROOM_SANITIZE)
    target_compile_options(strongroom_options INTERFACE
        -fsanitize=${STRONGROOM_SANITIZE} -fno-sanitize-recover=all)
    target_link_options(strongroom_options INTERFACE -fsanitize=${STRONGROOM_SANITIZE})
endif()
if(NOT STRONGROOM_SANITIZE)
    # Hardening, which the sanitizers replace with their own checks. tests/lint/hardened verifies it.
    target_compile_options(strongroom_options INTERFACE -fstack-protector-strong -fstack-clash-protection
        # It needs optimization, and some compilers define it already.
        "$<$<NOT:$<CONFIG:Debug>>:SHELL:-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2>")
    target_link_options(strongroom_options INTERFACE LINKER:-z,relro,-z,now,-z,noexecstack)
endif()
if(STRONGROOM_FUZZ)
    target_compile_options(strongroom_options INTERFACE -fsanitize=fuzzer-no-link)
endif()

# Most of our files are short, so more than half of the compiler's time goes to parsing the same system headers
# and generated headers again. Precompiling them also hides a missing #include, so only the presets release
# and tsan do.
#
# strongroom_precompile(NAME): defines the target NAME, which precompiles them with the options of the current
# directory, for the later targets in and below it.
function(strongroom_precompile name)
    if(STRONGROOM_PRECOMPILE)
        set(protos rpc strongroom policy auth backup peer cluster audit subjects archive users command)
        list(TRANSFORM protos REPLACE ".+" "<proto/\\0.pb-c.h>")
        file(CONFIGURE OUTPUT ${name}.c CONTENT "")
        add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.c)
        target_link_libraries(${name} PRIVATE strongroom_options sr_proto_generated)
        target_precompile_headers(${name} PRIVATE <errno.h> <inttypes.h> <limits.h> <pthread.h> <stdatomic.h>
            <stdio.h> <stdlib.h> <string.h> <sys/stat.h> <time.h> <unistd.h> ${protos})
        set(precompiled_target ${name} PARENT_SCOPE)
    endif()
endfunction()

# strongroom_use_precompiled(TARGET): compiles TARGET with the precompiled headers, if there are any.
function(strongroom_use_precompiled target)
    if(precompiled_target)
        target_precompile_headers(${target} REUSE_FROM ${precompiled_target})
        # The options must match, but CMake compiles programs with -fPIE.
        target_compile_options(${target} PRIVATE -fPIC)
        target_include_directories(${target} SYSTEM PRIVATE ${CMAKE_BINARY_DIR})
    endif()
endfunction()

# strongroom_library(NAME SOURCES ... LINK ...): defines a static library of the project.
function(strongroom_library name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    target_link_libraries(${name} PUBLIC strongroom_options ${ARG_LINK})
    strongroom_use_precompiled(${name})
endfunction()

add_subdirectory(base)
add_subdirectory(proto)
strongroom_precompile(precompiled)
if(STRONGROOM_CLIENT_ONLY)
    add_subdirectory(client/lib)
    return()
endif()
add_subdirectory(storage)
add_subdirectory(node)
add_subdirectory(client)
add_subdirectory(cli)
if(EXISTS ${PROJECT_SOURCE_DIR}/docs/site) # the build context of the container image has no documents
    add_subdirectory(docs/site EXCLUDE_FROM_ALL)
endif()
if(BUILD_TESTING)
    enable_testing()
    add_subdirectory(tests)
endif()
