#!/usr/bin/env bash
# fake-gcs-server 1.56.1 (Go): a listing with `softDeleted=true` returns the live objects, and not the deleted ones.
#
# In Cloud Storage, that listing has only soft-deleted objects. The emulator accepts a bucket with a soft delete policy,
# and then ignores both the policy and the parameter, so the result is the opposite of the documented one.
#
# Seen:
#   soft-deleted: live
set -euo pipefail
dir=$(mktemp -d)
server=
stop() { [ -z "$server" ] || { kill "$server" && wait "$server"; } || :; }
trap 'stop; rm -rf "$dir"' EXIT
cd "$dir"
port=${PORT:-29900}
url=http://127.0.0.1:$port
GOBIN=$dir go install '-gcflags=all=-N -l -dwarf=false' '-ldflags=-s -w' github.com/fsouza/fake-gcs-server@v1.56.1
./fake-gcs-server -scheme http -host 127.0.0.1 -port "$port" -backend memory -external-url "$url" >log 2>&1 &
server=$!

gcs() { curl -sf --noproxy '*' "$@"; }

gcs --retry 30 --retry-delay 1 --retry-connrefused -o /dev/null "$url/storage/v1/b"
gcs -o /dev/null --json '{"name": "box", "softDeletePolicy": {"retentionDurationSeconds": "604800"}}' "$url/storage/v1/b?project=test"
for name in live deleted; do
    gcs -o /dev/null -H 'Content-Type: text/plain' -d data "$url/upload/storage/v1/b/box/o?uploadType=media&name=$name"
done
gcs -o /dev/null -X DELETE "$url/storage/v1/b/box/o/deleted"
seen="soft-deleted: $(gcs "$url/storage/v1/b/box/o?softDeleted=true" | grep -o '"name":"[a-z]*"' | cut -d '"' -f 4 | xargs)"
echo "$seen"
[ "$seen" = 'soft-deleted: live' ]
