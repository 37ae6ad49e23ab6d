#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Starts a member. Its volume may be empty because the cluster is new, or because the data is lost, and only the
# operator knows which. So the sync job (sync.sh) passes on their permission to bootstrap, as the UID of this pod.
# A later pod, which may have another volume, cannot use it.
set -eu
# Only the first pod of the StatefulSet finds this file. A second one would be a clone of the member.
config=/etc/strongroom/$POD.yaml

await_permission() {
    until test -e /var/lib/strongroom/data/format; do
        if test "$(cat /etc/strongroom/bootstrap 2>/dev/null)" = "$POD_UID"; then
            exec strongroom node permit-bootstrap --config "$config"
        fi
        sleep 1
    done
}

(await_permission &) # in a subshell, so that it does not become a child of the daemon
exec strongroomd --config "$config"
