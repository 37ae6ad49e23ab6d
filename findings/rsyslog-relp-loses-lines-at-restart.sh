#!/usr/bin/env bash
# rsyslog 8.2302.0 (Debian 12): an orderly restart during an outage of the receiver loses lines, although they are sent
# with RELP from a disk queue that is synced after each line, and with unlimited retries.
#
# The sender reads a file. It delivers 10 lines, and the receiver stops. 10 more lines are written, and the sender is
# stopped with SIGTERM and started again. When the receiver has returned, later lines arrive, but some of those 10 never
# do. Without the restart of the sender, all arrive.
#
# Seen:
#   kept=complete restarted=incomplete
set -euo pipefail
dir=$(mktemp -d)
trap 'jobs -p | xargs -r kill -KILL; rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq download rsyslog=8.2302.0-1+deb12u2 rsyslog-relp=8.2302.0-1+deb12u2 librelp0=1.11.0-1 libestr0=0.1.11-1 \
    libfastjson4=1.2304.0-1 liblognorm5=2.0.6-4
for package in *.deb; do dpkg -x "$package" root; done
libraries=$(dirname "$(find "$dir/root" -name 'librelp.so.0')")
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')

start() {
    LD_LIBRARY_PATH=$libraries root/usr/sbin/rsyslogd -n -iNONE -M "$libraries/rsyslog" -f "$dir/$1.conf" 2>/dev/null &
    declare -g "$1=$!"
}
stop() {
    kill "${!1}"
    wait "${!1}" || true
}
wait_for_line() { timeout 60 sh -c "until grep -qx $1 '$run/received' 2>/dev/null; do sleep 0.2; done"; }

# attempt kept|restarted
attempt() {
    run=$dir/$1
    mkdir "$run"
    cat >receiver.conf <<END
module(load="imrelp")
template(name="line" type="string" string="%msg%\n")
input(type="imrelp" address="127.0.0.1" port="$port" ruleset="store")
ruleset(name="store" queue.type="Direct") { action(type="omfile" file="$run/received" template="line") }
END
    cat >sender.conf <<END
global(workDirectory="$run")
module(load="imfile")
module(load="omrelp")
ruleset(name="send" queue.type="Disk" queue.filename="queue" queue.checkpointInterval="1" queue.syncQueueFiles="on") {
    action(type="omrelp" target="127.0.0.1" port="$port" template="RSYSLOG_SyslogProtocol23Format" windowSize="1"
           action.resumeRetryCount="-1" action.resumeInterval="1")
}
input(type="imfile" file="$run/lines" tag="lines" ruleset="send")
END
    seq 10 >"$run/lines"
    start receiver
    start sender
    wait_for_line 10
    stop receiver
    seq 11 20 >>"$run/lines"
    sleep 3
    if [ "$1" = restarted ]; then
        stop sender
        start sender
    fi
    start receiver
    seq 21 30 >>"$run/lines"
    wait_for_line 30
    stop sender
    stop receiver
    result=incomplete
    [ "$(sort -u "$run/received" | wc -l)" != 30 ] || result=complete
}
attempt kept
seen="kept=$result"
attempt restarted
seen+=" restarted=$result"
echo "$seen"
[ "$seen" = 'kept=complete restarted=incomplete' ]
