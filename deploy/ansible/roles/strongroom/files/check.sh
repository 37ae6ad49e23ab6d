# SPDX-License-Identifier: Apache-2.0
# Runs `strongroomd --check` as if the files "$@" had already been moved from /etc/strongroom/new to /etc/strongroom.
#
# The master key may come from a systemd credential, or from a command that needs the service's environment. The check
# therefore runs in a temporary unit with those settings. `systemd-run` would not expand their specifiers, such as %d.
set -eu
umask 077
name=strongroom-check-$$
unit=/run/systemd/system/$name.service config=/etc/strongroom/$name.yaml log=/run/$name.log
trap 'rm -f $unit $config $log' EXIT
trap 'exit 1' HUP INT TERM

cd /etc/strongroom
source=strongroom.yaml edits=
for file; do
    test "$file" != strongroom.yaml || source=new/strongroom.yaml
    edits="$edits s|/etc/strongroom/$file\\b|/etc/strongroom/new/$file|;"
done
sed "$edits" $source >$config
chown strongroom $config

{
    printf '[Unit]\nCollectMode=inactive-or-failed\n[Service]\nType=oneshot\nStandardOutput=file:%s\n' $log
    echo "ExecStart=/usr/sbin/strongroomd --config $config --check"
    # The first expression joins continued lines.
    systemctl cat strongroom | sed -En -e ':a; /\\$/{N; s/\\\n/ /; ba}' \
        -e '/^\s*(User|Group|SupplementaryGroups|LimitMEMLOCK|Environment\w*|\w+Credential\w*)\s*=/p'
} >$unit

if ! systemctl start $name; then
    cat $log >&2 || true
    rm -rf new
    echo "The node could not start with these files, so it keeps its old ones, and was not restarted." >&2
    exit 1
fi
