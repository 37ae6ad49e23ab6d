# SPDX-License-Identifier: Apache-2.0
# Implements `deploy/quickstart tour`, which sources this file. Each command after "$ " runs as printed,
# in the directory of a temporary cluster. The tour fails on an unexpected exit code or output.
# shellcheck shell=bash disable=SC2154

writers=4
writes_per_phase=100
writer_pids=()
step_number=0
output=
first_cluster= # the ID before the promotion

step() { printf '\n%d. %s\n' $((++step_number)) "$*"; }
note() { printf '   %s\n' "$*"; }

# check CODE PATTERN COMMAND: prints and runs COMMAND, and prints its output without the "hint:" lines.
# It must exit with CODE, and the output must match the regular expression PATTERN.
check() {
    local code=0
    note "\$ $3"
    output=$(eval "$3" 2>&1 </dev/null) || code=$?
    [ -z "$output" ] || sed '/^hint: /d; s/^ */   /' <<<"$output"
    [ "$code" -eq "$1" ] && [[ $output =~ $2 ]] ||
        die "tour: expected exit code $1 and output that matches '$2', but the exit code is $code"
}

# eventually WHAT COMMAND...: waits until COMMAND succeeds.
eventually() {
    local deadline=$((SECONDS + ready_within_s))
    until "${@:2}" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || die "tour: timed out waiting for $1"
        sleep 0.1
    done
}

# Creates a CLI profile that uses the certificate named $1.
add_profile() {
    strongroom profile set "$1" --endpoints "$(endpoints)" --cacert "$dir/pki/ca.crt" \
        --cert "$dir/pki/$1.crt" --key "$dir/pki/$1.key"
}

tour_write() {
    step "Write care records and a letter. The user nurse can read them, but neither billing nor the administrator root can."
    check 0 'pending confirm 1' "strongroom index create nhs --keys 'person/*/Patient' --field '\$.nhs' --unique"
    check 0 'confirmed' 'strongroom pending confirm 1 --profile officer'
    check 0 '' "strongroom put person/4711/Patient '{\"nhs\": 9434765919}' --profile nurse"
    check 0 '' "echo 'Dear Ada' | strongroom blob put person/4711/letter --profile nurse"
    check 0 '' 'strongroom put person/4711/allergy penicillin --profile nurse'
    check 0 '' 'strongroom put person/4712/allergy peanuts --profile nurse'
    check 0 '^penicillin$' 'strongroom get person/4711/allergy --profile nurse'
    check 1 'permission denied' 'strongroom get person/4711/allergy --profile billing'
    check 1 'permission denied' 'strongroom get person/4711/allergy'
    check 0 '^not in effect yet' 'strongroom user grant-role root nurse'
    check 0 'canceled' 'strongroom pending cancel 2 --profile officer'
}

# Writes new keys until tour/stop exists, and lists those that were acknowledged.
write_load() {
    local n=0 list
    exec 9<&-
    while [ -d tour ] && [ ! -e tour/stop ]; do
        n=$((n + 1))
        strongroom put "load/$1/$n" x >/dev/null 2>&1 && list=acknowledged || list=failed
        print_line "load/$1/$n" >>"tour/$list"
    done
}

# It names the processes, because a plain `wait` has hung in Bash 5.2 after all of them had exited.
stop_writers() {
    [ ${#writer_pids[@]} -gt 0 ] || return 0
    [ ! -d "$dir/tour" ] || touch "$dir/tour/stop"
    wait "${writer_pids[@]}" || true
    writer_pids=()
}

acknowledged() { wc -l <tour/acknowledged; }
has_acknowledged() { [ "$(acknowledged)" -ge "$1" ]; }
repair_finding() { grep -o 'n[0-9] was repaired.*cause: empty' <<<"$(strongroom status)"; }

tour_failover() {
    local i old old_id lost
    step "Kill the leader while $writers clients write. Wipe its disk, and see it repair itself."
    touch tour/acknowledged tour/failed
    for i in $(seq $writers); do
        write_load "$i" &
        writer_pids+=("$!")
    done
    eventually "writes" has_acknowledged $writes_per_phase
    eventually "a leader" leader
    old=$(leader)
    old_id=$(sed -n 's/^member=//p' "n$old/data/format")
    check 0 '' "kill -9 $(pid_of "$old")  # n$old, the leader"
    eventually "writes after the failover" has_acknowledged $(($(acknowledged) + writes_per_phase))
    stop_writers
    strongroom list load/ --keys-only | sort >tour/stored
    lost=$(sort tour/acknowledged | comm -23 - tour/stored | wc -l)
    eventually "a new leader" leader
    note "n$(leader) is the new leader. Writes acknowledged: $(acknowledged), failed: $(wc -l <tour/failed), lost: $lost."
    [ "$lost" -eq 0 ] || die "tour: acknowledged writes are missing"
    wait_until_gone "$old" $stop_within_s || die "tour: n$old did not exit"
    check 0 '' "rm -r n$old/data"
    start_node "$old"
    eventually "the repair" repair_finding
    note "After its next start, with no further command: $(repair_finding)."
    wait_until_ready
    strongroom member wait "n$old" >/dev/null
    # Only a person knows that the old disk, with its keys, no longer exists. The erasure below would wait for it.
    check 0 '' "strongroom erase wiped $old_id --reason 'the old disk is destroyed'"
}

tour_encryption() {
    step "Take a full backup. Then search all disks and backups for plaintext."
    check 0 'other-region' 'strongroom backup create'
    compgen -G 'n[123]/data/log/*.seg' >/dev/null && [ -n "$(ls backups)" ] || die "tour: no files to search"
    check 0 '^no match$' "grep -rls -e penicillin -e 9434765919 -e person/4711 n?/data backups || echo 'no match'"
}

tour_audit() {
    step "Search the audit log for reads and denied reads of the record."
    check 0 'user=nurse outcome=admitted.*user=billing outcome=PERMISSION_DENIED.*user=root outcome=PERMISSION_DENIED' \
        "strongroom audit search --key person/4711/allergy --reads | grep user= | cut -d' ' -f2,4,5,9"
}

tour_erasure() {
    step "Hold one person, and erase another. A retained person is unchanged until a second administrator agrees."
    check 0 '' "strongroom hold place person/4711/ --case claim-17 --reason 'court order'"
    check 1 'legal hold' "strongroom erase person/4711/ --reason 'GDPR request' --yes"
    check 9 'awaiting_approval' "strongroom erase person/4712/ --reason 'GDPR request' --yes"
    check 0 '^complete' "strongroom pending confirm person/4712/ --reason checked --yes --profile officer | tail -n 2"
}

# kill_nodes COMMENT NUMBER...
kill_nodes() {
    local i pids=
    for i in "${@:2}"; do
        pids+=" $(pid_of "$i")"
    done
    check 0 '' "kill -9$pids  # $1"
    for i in "${@:2}"; do
        wait_until_gone "$i" $stop_within_s || die "tour: n$i did not exit"
    done
}

has_revision() { [ "$(metric "$1" revision)" -ge "$2" ]; }

# Succeeds if the target has the announcement and a heartbeat of the cluster with the ID $1.
is_announced() { compgen -G "backups/generations/*-$1" && compgen -G "backups/heartbeats/*-$1-*"; }

tour_promotion() {
    local promoted_cluster
    step "Lose the region east. Promote the standbys in the region west, and carry on."
    eventually "the standby" has_revision 4 "$(metric "$(leader)" revision)"
    kill_nodes "n1, n2, and n3" 1 2 3
    check 0 'region west serves.*of cluster' 'strongroom takeover promote --profile failover | head -n 3'
    [[ $output =~ of\ cluster\ ([0-9a-f]+) ]] && first_cluster=${BASH_REMATCH[1]}
    [[ $output =~ as\ cluster\ ([0-9a-f]+) ]] && promoted_cluster=${BASH_REMATCH[1]}
    check 0 '^penicillin$' 'strongroom get person/4711/allergy --profile nurse'
    check 0 '' 'strongroom put person/4711/ward 12 --profile nurse'
    # A promoted cluster serves before it has stored anything at the target, for up to about a second. If the next step
    # destroyed it that early, the restore could not know of it, and would list no loss.
    eventually "the announcement of the promoted cluster" is_announced "$promoted_cluster"
}

tour_restore() {
    step "Destroy the other region too, and all keys. Restore the backup from before the erasure, and accept the loss."
    kill_nodes "n4, n5, and n6" 4 5 6
    check 0 '' 'rm -r n?/data n?/master.key'
    check 0 '' 'strongroom key generate master --out n1/master.key'
    local restore="strongroom takeover restore --target other-region --recovery-key recovery.key \\
         --cluster $first_cluster --at $1 --config n1/strongroom.yaml"
    check 1 'has served since.*--accept [0-9a-f]+' "$restore 2>&1 | grep -o -e 'cluster .* served.*' -e '--accept.*'"
    check 0 'skipped +1 ' "$restore ${output##*$'\n'} 2>&1 | grep 'skipped'"
    start_node 1
    eventually "the restored node" is_ready 1
    note "n1 is running again."
    check 0 '^penicillin$' 'strongroom get person/4711/allergy --profile nurse'
    check 0 '^person/4711/Patient$' 'strongroom find nhs 9434765919 --keys-only --profile nurse'
    check 0 '^Dear Ada$' 'strongroom blob get person/4711/letter --profile nurse'
    check 3 '' 'strongroom get person/4712/allergy --profile nurse'
}

# Removes the cluster. After a failure, it first prints the end of the logs, which are removed too.
end_tour() {
    [ $? -ne 1 ] || tail -n 5 "$dir"/n?/log >&2 2>/dev/null || true
    stop_writers
    cd /
    if exists; then
        load_conf
        stop_all
        remove_all
    fi
}

tour() {
    local before_erasure name
    ! exists || die "$dir already contains a cluster, which the tour would destroy; choose another --dir"
    want_port_base=${want_port_base:-23890}
    # shellcheck disable=SC2034 # start_cluster reads it
    want_standbys=3
    # shellcheck disable=SC2034 # deploy/script.bash reads it
    remedy="run the tour again, and report this if it recurs"
    trap end_tour EXIT
    trap 'exit 130' INT TERM HUP
    start_cluster
    SECONDS=0
    cd "$dir" || exit
    mkdir tour
    eval "$(client_env root)"
    export STRONGROOM_PROFILES=$dir/tour/profiles.json STRONGROOM_TIMEOUT=$ready_within_s
    add_profile officer >/dev/null
    for name in failover nurse billing; do
        strongroom cert create-client "$name" --dir pki >/dev/null
        add_profile "$name" >/dev/null
    done
    print_line "A temporary cluster is running: three nodes in three zones, three standbys in another region, and backups."
    tour_write
    tour_failover
    tour_encryption
    before_erasure=$(metric "$(leader)" revision)
    tour_audit
    tour_erasure
    tour_promotion
    tour_restore "$before_erasure"
    printf '\nThe first person was restored, and the erased person was not. All checks passed in %d s.\n' $SECONDS
}
