/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the comparison of disks, on a directory with the layout of sysfs.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "node/api/encryption/placement.h"
#include "tests/unit/cmocka.h"

/* The minor numbers of the devices in the layout. */
enum { SDA1 = 1, SDA2, SDB, RAID, VOLUME_ON_RAID, LOOP, CYCLE, ABSENT };

static const char layout[] = "mkdir -p sda/device sda/sda1 sda/sda2 sdb/device sdc/device;"
                             "mkdir -p md0/slaves dm-0/slaves dm-1/slaves loop0/slaves;"
                             "touch sda/sda1/partition sda/sda2/partition;"
                             "ln -s ../../sda/sda2 ../../sdc md0/slaves;"
                             "ln -s ../../md0 dm-0/slaves; ln -s ../../dm-1 dm-1/slaves;"
                             "ln -s sda/sda1 8:1; ln -s sda/sda2 8:2; ln -s sdb 8:3; ln -s md0 8:4;"
                             "ln -s dm-0 8:5; ln -s loop0 8:6; ln -s dm-1 8:7";

static char root[] = "/tmp/strongroom-placement-XXXXXX";

static int run_in_root(const char *script)
{
    char command[1024];
    (void)snprintf(command, sizeof(command), "set -e; cd %s; %s", root, script);
    return system(command);
}

static int create_layout(void **state)
{
    (void)state;
    return mkdtemp(root) == NULL ? -1 : run_in_root(layout);
}

static int remove_layout(void **state)
{
    (void)state;
    return run_in_root("rm -r \"$PWD\"");
}

static void expect(unsigned first, unsigned second, enum sr_placement placement)
{
    assert_int_equal(sr_placement_of_devices(root, makedev(8, first), makedev(8, second)),
                     placement);
    assert_int_equal(sr_placement_of_devices(root, makedev(8, second), makedev(8, first)),
                     placement);
}

static void partitions_and_volumes_can_share_a_disk(void **state)
{
    (void)state;
    expect(ABSENT, ABSENT, SR_PLACEMENT_SAME_DISK);
    expect(SDA1, SDA2, SR_PLACEMENT_SAME_DISK);
    expect(SDA1, RAID, SR_PLACEMENT_SAME_DISK);
    expect(SDA1, VOLUME_ON_RAID, SR_PLACEMENT_SAME_DISK);
}

static void another_disk_needs_evidence(void **state)
{
    (void)state;
    expect(SDB, SDA1, SR_PLACEMENT_OTHER_DISK);
    expect(SDB, VOLUME_ON_RAID, SR_PLACEMENT_OTHER_DISK);
    expect(SDB, LOOP, SR_PLACEMENT_UNKNOWN);
    expect(SDB, CYCLE, SR_PLACEMENT_UNKNOWN);
    expect(SDB, ABSENT, SR_PLACEMENT_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(partitions_and_volumes_can_share_a_disk),
        cmocka_unit_test(another_disk_needs_evidence),
    };
    return cmocka_run_group_tests(tests, create_layout, remove_layout);
}
