#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs `strongroom takeover restore` with the given options, before the first member starts (decision 0483).
# It uses the command's former name, because the image may be that of 0.9.0.
#
# The value restore can stay in Git long after the disaster, and this member must then start or repair itself as
# usual. So the script does nothing unless the volume is empty, no member in HOSTS has data, and the operator has
# supplied a recovery key. The command decides the rest, and fails if it finds a loss that has no consent.
set -eu
files=/etc/strongroom

# The sync job reports the message if no cluster appears.
skip() {
    echo "nothing was restored: $1" | tee /dev/termination-log
    exit 0
}

if test -e /var/lib/strongroom/data/format; then
    exit 0
fi
test -e /etc/recovery/recovery.key || skip "the Secret $RELEASE-recovery has no recovery.key"
for host in $HOSTS; do
    # A node opens its client port only if it has data. These codes mean that there was no connection.
    code=0
    curl -s -o /dev/null --connect-timeout 5 --max-time 30 --cacert $files/ca.crt --cert $files/tls.crt \
        --key $files/tls.key "https://$host:2379/livez" || code=$?
    case $code in
    6 | 7 | 28) ;;
    *) skip "$host has data" ;;
    esac
done

if test -z "$SIGNED_BY"; then
    strongroom backup restore --config $files/restore.yaml --dry-run "$@"
    echo 'compare "signed by" with your fingerprint, and set the value restore.signedBy to it' >&2
    exit 1
fi
exec strongroom backup restore --config $files/restore.yaml --recovery-key /etc/recovery/recovery.key \
    --signed-by "$SIGNED_BY" "$@"
