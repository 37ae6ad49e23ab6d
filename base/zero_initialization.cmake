# SPDX-License-Identifier: Apache-2.0
# Makes the initializer {0} clear a whole union, and all padding, in every target.
#
# Since version 15, GCC clears only a union's first member, which is all that the standard requires. But protobuf-c
# initializes each oneof with {0}, and later reads whichever member arrives. A pointer that follows a smaller first
# member would then be partly uninitialized. Clang and earlier versions of GCC clear the whole union without an option.
#
# The tests also apply this file to earlier releases, as CMAKE_PROJECT_INCLUDE.
include(CheckCCompilerFlag)
check_c_compiler_flag(-fzero-init-padding-bits=all HAS_ZERO_INIT_PADDING_BITS)
if(HAS_ZERO_INIT_PADDING_BITS)
    add_compile_options(-fzero-init-padding-bits=all)
endif()
