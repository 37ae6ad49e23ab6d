/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines a function that replaces another at link time. CMakeLists.txt must list its name.
 */
#ifndef SR_TESTS_WRAP_H
#define SR_TESTS_WRAP_H

#define WRAP(type, name, parameters)                                                               \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters

#endif
