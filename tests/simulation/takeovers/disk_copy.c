/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps an earlier state of a disk, as a snapshot of a virtual machine does. A recovery from it
 * starts behind the cluster's own backups and subject keys.
 *
 * No node starts on a copy. It would reuse its cluster's log indexes, by which the history orders
 * the versions.
 */
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "tests/simulation/takeovers/world.h"

#define OPEN_DIRECTORIES_MAX 8
#define FILE_BYTES_MAX       ((size_t)64 * 1024 * 1024)

static struct machine copies[MACHINES_MAX];
static const struct machine *original; /* during a walk, because nftw passes no argument */

static int copy_entry(const char *path, const struct stat *info, int type, struct FTW *position)
{
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    char destination[PATH_MAX];
    (void)info;
    (void)position;
    (void)snprintf(destination, sizeof(destination), "%s%s", copies[original->number].data_dir,
                   path + strlen(original->data_dir));
    if (type == FTW_D) {
        return mkdir(destination, 0700);
    }
    SR_TRY(sr_file_read(path, FILE_BYTES_MAX, &content, NULL));
    return sr_file_write(destination, content.data, content.size, NULL);
}

void disk_copy_make(const struct machine *machine)
{
    if (disk_copy_of(machine) != NULL) {
        return;
    }
    struct machine *copy = &copies[machine->number];
    *copy = (struct machine){
        .number = machine->number, .cluster = machine->cluster, .last_index = machine->last_index};
    (void)snprintf(copy->data_dir, PATH_BYTES, "%s/copy%u", world.dir, machine->number);
    world_trace("the disk of machine %u is copied", machine->number);
    original = machine;
    sr_check(nftw(machine->data_dir, copy_entry, OPEN_DIRECTORIES_MAX, FTW_PHYS) == 0);
}

struct machine *disk_copy_of(const struct machine *machine)
{
    return copies[machine->number].cluster != NULL ? &copies[machine->number] : NULL;
}
