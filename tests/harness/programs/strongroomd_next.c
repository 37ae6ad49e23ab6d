/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes strongroomd advertise the next feature level, whatever cluster.max_feature_level is, for
 * tests of rolling upgrades.
 */
#include "node/config/config.h"
#include "proto/level.h"
#include "tests/wrap.h"

WRAP(int, sr_config_load, (const char *path, struct sr_config **ret, struct sr_err *err))
{
    SR_TRY(__real_sr_config_load(path, ret, err));
    (*ret)->cluster.max_feature_level = SR_FEATURE_LEVEL + 1;
    return SR_OK;
}
