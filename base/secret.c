/* SPDX-License-Identifier: Apache-2.0
 *
 * Allocates separate pages for each secret, because mlock and MADV_DONTDUMP work per page. A
 * failure to lock is logged but not fatal.
 */
#include "base/secret.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"
#include "base/huge.h"
#include "base/log.h"

static size_t round_to_pages(size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    return (size + page - 1) / page * page;
}

void *sr_secret_alloc(size_t size)
{
    size_t mapped = round_to_pages(size == 0 ? 1 : size);
    void *memory = mmap(NULL, mapped, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    sr_check(memory != MAP_FAILED);
    if (mapped % SR_HUGE_BYTES == 0) {
        (void)madvise(memory, mapped, MADV_HUGEPAGE); /* a table of many keys */
    }
    if (mlock(memory, mapped) != 0) {
        /* RLIMIT_MEMLOCK may be 0 in a container; the page is still never dumped. */
        sr_log(SR_LOG_WARN, "secret", "failed to lock key memory; it may be swapped to disk",
               "bytes=%zu", mapped);
    }
    sr_check(madvise(memory, mapped, MADV_DONTDUMP) == 0);
    return memory;
}

void sr_secret_free(void *memory, size_t size)
{
    if (memory == NULL) {
        return;
    }
    size_t mapped = round_to_pages(size == 0 ? 1 : size);
    explicit_bzero(memory, mapped);
    munmap(memory, mapped);
}

void sr_secret_wipe(void *memory, size_t size)
{
    if (size > 0) { /* otherwise @memory may be NULL */
        explicit_bzero(memory, size);
    }
}

void sr_secret_protect_process(void)
{
    struct rlimit none = {0, 0};
    sr_check(setrlimit(RLIMIT_CORE, &none) == 0);
#ifndef __SANITIZE_ADDRESS__ /* its leak check attaches to the process */
    sr_check(prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0);
#endif
}

bool sr_secret_file_is_exposed(const struct stat *status)
{
    mode_t others = S_IRWXG | S_IRWXO;
    if (status->st_uid == 0) {
        others &= ~(mode_t)S_IRGRP;
    }
    return (status->st_mode & others) != 0;
}
