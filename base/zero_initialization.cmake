# SPDX-License-Identifier: Apache-2.0
# Makes the initializer {0} clear a whole union, and all padding, in every target.
#
# Since version 15, GCC clears only a union's first member, which is all that the standard requires. But protobuf-c
# initializes each oneof with {0}, and later reads whichever member arrives. A pointer that follows a smaller first
# member would then be partly uninitialized. Clang and earlier versions of GCC have no such option, and by default
# clear the whole union. base/check.h stops a build that needs the option and lacks it.
#
# The tests also apply this file to earlier releases, as CMAKE_PROJECT_INCLUDE.

# check_c_compiler_flag would keep its result after an upgrade of the compiler, and would fail if the user's CFLAGS
# cause an unrelated warning.
separate_arguments(compiler_arguments UNIX_COMMAND "${CMAKE_C_COMPILER_ARG1}")
execute_process(COMMAND ${CMAKE_C_COMPILER} ${compiler_arguments} -fzero-init-padding-bits=all -E -x c /dev/null
    RESULT_VARIABLE probe_status OUTPUT_QUIET ERROR_QUIET)
if(probe_status EQUAL 0)
    add_compile_options(-fzero-init-padding-bits=all -DSR_CLEARS_WHOLE_UNIONS)
endif()
