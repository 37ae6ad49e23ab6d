#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Brings the cluster to the state that the values describe, after each install, upgrade, rollback, or sync
# (decision 0480). Kubernetes cannot do that alone, because it restarts several StatefulSets at once, and knows
# nothing of the membership.
#
# 1. Replace the outdated pods that are not ready. They serve no one, and the new values may be their repair.
# 2. If no member responds, pass on the permission to bootstrap, or follow the restore.
# 3. Add the new members, and then remove those with the state "removed".
# 4. Restart the outdated members one at a time, each only while the cluster is healthy.
# 5. Apply the policy, which may need the new image.
# 6. Succeed only if the cluster is healthy. A job that had nothing to change tolerates the outage of a backup target.
#
# Each step starts from what it observes, so the job can be interrupted and repeated. The server can reject a
# change of members, and the disruption budget an eviction. Only the values can force a removal.
#
# templates/sync.yaml sets the variables in capitals. Its lists are separated by spaces.
set -eu
account=/var/run/kubernetes
policy=/etc/policy/policy.yaml
core=api/v1/namespaces/$NAMESPACE
apps=apis/apps/v1/namespaces/$NAMESPACE
has_changed=

# ---- Kubernetes ----

# request METHOD PATH [CURL OPTION]...: stores the response in the file "response", and its status in $code.
request() {
    method=$1 path=$2
    shift 2
    # A file keeps the token off the command line. Kubernetes renews the token, so it is read each time.
    echo "Authorization: Bearer $(cat $account/token)" >authorization
    code=$(curl -sS -o response -w '%{http_code}' --max-time 30 --retry 5 --retry-connrefused \
        --cacert $account/ca.crt -H @authorization -X "$method" "$@" "https://kubernetes.default.svc/$path") || exit 1
}

# Ends the job unless the last request has succeeded, or has one of the given statuses.
require() {
    for accepted in 200 201 202 "$@"; do
        test "$code" != "$accepted" || return 0
    done
    echo "sync: $method $path: status $code: $(jq -r .message response)" >&2
    exit 1
}

# get PATH FILE: the file has null if the object does not exist.
get() {
    request GET "$1"
    require 404
    if test "$code" = 404; then echo null >"$2"; else mv response "$2"; fi
}

delete() {
    request DELETE "$1"
    require 404
}

# patch PATH, with a merge patch as the input
patch() {
    request PATCH "$1" -H 'Content-Type: application/merge-patch+json' --data-binary @-
    require
}

# ---- Pods ----

pod_of() { echo "$RELEASE-$1-0"; }

# pod_has MEMBER CONDITION: reads the pod into the file "pod", and evaluates a condition of jq.
pod_has() {
    get "$core/pods/$(pod_of "$1")" pod
    jq -e "$2" pod >/dev/null
}

is_ready() { pod_has "$1" '.metadata.deletionTimestamp == null and any(.status.conditions[]?; .type == "Ready" and .status == "True")'; }
is_running() { pod_has "$1" '.metadata.deletionTimestamp == null and .status.phase == "Running"'; }
is_replaced() { pod_has "$1" ". != null and .metadata.uid != \"$2\""; }

# Until the controller has seen the new template, it would recreate a pod from the old one.
is_observed() {
    get "$apps/statefulsets/$RELEASE-$1" statefulset
    jq -e '. != null and .status.observedGeneration == .metadata.generation' statefulset >/dev/null
}

is_outdated() {
    get "$apps/statefulsets/$RELEASE-$1" statefulset
    wanted=$(jq '.spec.template.metadata.annotations["strongroom/revision"]' statefulset)
    pod_has "$1" ". != null and .metadata.annotations[\"strongroom/revision\"] != $wanted"
}

# Only for a pod that is not ready, because it ignores the disruption budget.
recreate() {
    pod_has "$1" '. != null' || return 0
    has_changed=yes uid=$(jq -r .metadata.uid pod)
    delete "$core/pods/$(pod_of "$1")"
    await "a new pod of $1" is_replaced "$1" "$uid"
}

# evict MEMBER UID: fails while the disruption budget allows no eviction.
evict() {
    jq -n --arg name "$(pod_of "$1")" --arg uid "$2" \
        '{apiVersion: "policy/v1", kind: "Eviction", metadata: {$name}, deleteOptions: {preconditions: {$uid}}}' >eviction
    request POST "$core/pods/$(pod_of "$1")/eviction" -H 'Content-Type: application/json' --data-binary @eviction --retry 0
    require 404 409 429 # after the first two, the pod is gone already
    test "$code" != 429
}

# print_log MEMBER CONTAINER LINES
print_log() {
    request GET "$core/pods/$(pod_of "$1")/log?container=$2&tailLines=$3"
    test "$code" != 200 || cat response
}

# ---- Waiting and failing ----

fail() {
    strongroom status --timeout 5 || true
    for member in $MEMBERS; do
        is_ready "$member" && continue
        echo "$(pod_of "$member") is not ready:"
        jq -r '.status | (.conditions[]?, .containerStatuses[]?.state.waiting) | .message // empty' pod
        print_log "$member" strongroom 5
    done
    echo "sync: $1" >&2
    exit 1
}

# await DESCRIPTION COMMAND...
await() {
    description=$1 deadline=$(($(date +%s) + TIMEOUT))
    shift
    "$@" && return
    echo "waiting for $description"
    until "$@"; do
        test "$(date +%s)" -lt $deadline || fail "stopped waiting for $description"
        sleep 2
    done
}

# ---- The cluster ----

# Stores the status in the file "status". The exit code 8 reports findings.
responds() { strongroom status --json --timeout 5 >status 2>/dev/null || test $? = 8; }

# status_has MEMBER CONDITION: evaluates a condition of jq, in which $name is the member.
status_has() { jq -e --arg name "$1" "$2" status >/dev/null; }

# A member without a leader may list members that have changed since.
has_leader() { responds && status_has "" .has_progress; }
is_member() { status_has "$1" 'any(.members[]; .name == $name)'; }

is_healthy() {
    responds && jq -e --arg ignored "$IGNORED_FINDINGS" \
        'all(.findings[]; .severity == "notice" or (.name | IN($ignored | splits(" "))))' status >/dev/null
}

await_member() {
    await "the pod of $1 to run" is_running "$1"
    # Without a timeout, the command waits for as long as the member makes progress, as in a large copy.
    strongroom member wait "$1" || fail "$1 is not ready"
    await "the pod of $1 to be ready" is_ready "$1"
}

# ---- Steps ----

check_values() {
    test -z "$IN_MAINTENANCE" || fail "the cluster is not synchronized while a member is in maintenance: $IN_MAINTENANCE"
}

replace_unready_pods() {
    for name in $MEMBERS; do
        await "the StatefulSet of $name" is_observed "$name"
        if is_outdated "$name" && ! is_ready "$name"; then
            echo "replacing the pod of $name, which is outdated and not ready"
            recreate "$name"
        fi
    done
}

permit_bootstrap() {
    get "$core/configmaps/$RELEASE-bootstrap" permission
    if ! jq -e '. != null and now - (.metadata.creationTimestamp | fromdate) < 86400' permission >/dev/null; then
        echo "No member responds. If this cluster is lost, restore it: see docs/operations/kubernetes-recovery.md."
        echo "Only if it is new, create the ConfigMap $RELEASE-bootstrap, which is valid for a day, and synchronize again."
        return
    fi
    for name in $FOUNDERS; do
        await "the pod of $name to run" is_running "$name"
        jq --arg key "$name.bootstrap" '{stringData: {($key): .metadata.uid}}' pod >>permissions
    done
    # In this order, an interruption can lose the permission, but never leaves it for a second cluster.
    delete "$core/configmaps/$RELEASE-bootstrap"
    jq -s 'reduce .[] as $one ({}; . * $one)' permissions | patch "$core/secrets/$RELEASE-admission"
    echo "permitted the bootstrap"
}

restore_has() { pod_has "$RESTORER" "any(.status.initContainerStatuses[]?; $1)"; }

follow_restore() {
    # An earlier attempt may have lacked the key, or the access to the target.
    if restore_has '.state.terminated or .restartCount > 0' && ! is_ready "$RESTORER"; then
        recreate "$RESTORER"
    fi
    await "the restore to start on $RESTORER" restore_has '.state.running or .state.terminated or .restartCount > 0'
    echo "restoring on $RESTORER"
    # Its duration depends on the size of the backup, so this wait has no limit.
    while restore_has '.state.running and .restartCount == 0'; do sleep 2; done
    if restore_has '.state.terminated.exitCode == 0 and (.state.terminated.message // "") == ""'; then
        print_log "$RESTORER" restore 200
        return
    fi
    # The log of the last attempt that has finished, since a new one may be running.
    restore_has '.state.running' && container='restore&previous=true' || container=restore
    print_log "$RESTORER" "$container" 200
    echo "sync: the restore has not succeeded: see above, and docs/operations/kubernetes-recovery.md" >&2
    exit 1
}

start_cluster() {
    if responds; then
        test -z "$RESTORER" || echo "the cluster exists, so the value restore has no effect"
    else
        has_changed=yes
        if test -n "$RESTORER"; then follow_restore; else permit_bootstrap; fi
    fi
    await "a cluster with a leader" has_leader
    # No permission may be left for a day on which the volumes are missing.
    jq -n --arg names "$FOUNDERS" '{data: ([{($names | splits(" ") + ".bootstrap"): null}] | add)}' |
        patch "$core/secrets/$RELEASE-admission"
    delete "$core/configmaps/$RELEASE-bootstrap"
    # Also without the value restore, which is removed if the cluster has returned in another way.
    delete "$core/secrets/$RELEASE-recovery"
}

# Fails before any change if the values and the membership disagree in a way that the job cannot resolve.
check_members() {
    unlisted=$(jq -r --arg listed "$MEMBERS $REMOVED" '[.members[].name] - ($listed | split(" ")) | join(" ")' status)
    test -z "$unlisted" || fail "the value members lacks $unlisted: to remove a member, set its state to removed"
    for name in $FOUNDERS; do
        is_member "$name" || is_reserved "$name" ||
            fail "$name is not a member: a new one needs join: true, and an initial one a rebuild"
    done
    # The next steps restart members, which would not start with an invalid policy. 4 reports a difference.
    strongroom policy diff $policy && return
    test $? = 4
    has_changed=yes
}

# After a restore, the node claims its slot by itself.
is_reserved() { status_has "$1" 'any(.findings[]; .name == "member_reserved" and .subject == $name)'; }

# add_member MEMBER ZONE
add_member() {
    get "$core/secrets/$RELEASE-admission" admission
    await "a cluster with a leader" has_leader
    # An interrupted job has lost the token, which the cluster returns only once.
    if status_has "$1" 'any(.members[]; .name == $name and (.started | not))' &&
        ! jq -e --arg key "$1.token" '.data[$key]' admission >/dev/null; then
        strongroom member remove "$1"
        await "a cluster with a leader" has_leader
    fi
    if ! is_member "$1" && ! is_reserved "$1"; then
        # A slot that no node can claim would leave the cluster unhealthy.
        await "the pod of $1 to run" is_running "$1"
        jq -n --arg key "$1.token" '{data: {($key): null}}' | patch "$core/secrets/$RELEASE-admission"
        host=$(pod_of "$1").$RELEASE-members.$NAMESPACE.svc
        strongroom member add "$1" --zone "$2" --peer-address "$host:2380" --client-url "https://$host:2379" \
            --token-file "$1.token"
        jq -Rs --arg key "$1.token" '{stringData: {($key): .}}' "$1.token" | patch "$core/secrets/$RELEASE-admission"
        recreate "$1" # or it would wait for the kubelet to update its files, and for its next restart
    fi
    await_member "$1"
}

# A removed node exits at once, while the Service still routes to it. A restart takes the pod out of the Service first,
# and does no harm if the cluster then rejects the removal. The delay is that of the pod's preStop hook.
# No budget allows the eviction of this pod.
leave_service() {
    if is_healthy && is_ready "$1"; then
        delete "$core/pods/$(pod_of "$1")"
        sleep 5
    fi
}

# remove_member MEMBER [OPTION]: the member keeps its pod until the cluster has agreed to the removal.
remove_member() {
    await "a cluster with a leader" has_leader
    if is_member "$1"; then
        has_changed=yes
        leave_service "$1"
        strongroom member remove "$@"
    fi
    echo '{"spec": {"replicas": 0}}' | patch "$apps/statefulsets/$RELEASE-$1/scale"
}

restart_member() {
    await "a healthy cluster" is_healthy
    is_outdated "$1" || return 0
    echo "restarting $1"
    has_changed=yes uid=$(jq -r .metadata.uid pod)
    await "the disruption budget" evict "$1" "$uid"
    await "a new pod of $1" is_replaced "$1" "$uid"
    await "the pod of $1 to be ready" is_ready "$1"
    await_member "$1"
}

restart_members() {
    # The leader is last, so that leadership moves only once.
    await "a cluster with a leader" has_leader
    names=$(jq -r '.leader as $leader | .members | sort_by(.id == $leader)[].name' status)
    for name in $names; do
        if is_outdated "$name"; then restart_member "$name"; fi
    done
}

# Tools sync whenever anything in a repository changes, and must not all fail because a target is down.
check_health() {
    test -n "$has_changed" || IGNORED_FINDINGS="$IGNORED_FINDINGS backup_failing backup_overdue"
    await "a healthy cluster" is_healthy
    strongroom status || test $? = 8
}

check_values
replace_unready_pods
start_cluster
check_members
for entry in $JOINERS; do add_member "${entry%=*}" "${entry#*=}"; done
for name in $FORCED; do remove_member "$name" --force; done
for name in $REMOVED; do remove_member "$name"; done
restart_members
strongroom policy apply $policy --timeout 60
for name in $MEMBERS; do await "the pod of $name to be ready" is_ready "$name"; done
echo '{"data": null}' | patch "$core/secrets/$RELEASE-admission"
check_health
