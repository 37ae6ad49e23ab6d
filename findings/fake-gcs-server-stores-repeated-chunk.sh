#!/usr/bin/env bash
# fake-gcs-server 1.56.1 (Go): a chunk of a resumable upload that is sent twice is stored twice.
#
# A client repeats a chunk if the response is lost, and Cloud Storage ignores the bytes that it already has. The emulator
# appends each chunk regardless of its Content-Range, and reports success for an object that exceeds the declared size.
#
# Seen:
#   statuses=308,308,200 declared=262145 stored=524289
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
gcs -o /dev/null --json '{"name": "box"}' "$url/storage/v1/b?project=test"
upload=$(gcs -o /dev/null -w '%header{location}' --json '{}' "$url/upload/storage/v1/b/box/o?uploadType=resumable&name=key")

chunk() { # FIRST LAST TOTAL
    head -c $(($2 - $1 + 1)) /dev/zero | gcs -o /dev/null -w '%{http_code}' -X PUT --data-binary @- \
        -H 'Content-Type: application/octet-stream' -H "Content-Range: bytes $1-$2/$3" "$upload"
}

size=262145
seen="statuses=$(chunk 0 262143 '*'),$(chunk 0 262143 '*'),$(chunk 262144 262144 $size)"
seen="$seen declared=$size stored=$(gcs "$url/storage/v1/b/box/o/key?alt=media" | wc -c)"
echo "$seen"
[ "$seen" = 'statuses=308,308,200 declared=262145 stored=524289' ]
