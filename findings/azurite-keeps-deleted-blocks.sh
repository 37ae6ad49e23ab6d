#!/usr/bin/env bash
# Azurite 3.37.0 (npm): the blocks of a deleted unfinished upload can still be committed and read.
#
# Delete Blob accepts a blob that has only uncommitted blocks, and a listing with `include=uncommittedblobs` then no
# longer shows it. But Azurite keeps the blocks, so an empty listing does not prove that the data is gone.
#
# Seen:
#   listed=1 delete=202 listed=0 commit=201 content=old-data
set -euo pipefail
dir=$(mktemp -d)
server=
stop() { [ -z "$server" ] || { kill "$server" && wait "$server"; } || :; }
trap 'stop; rm -rf "$dir"' EXIT
cd "$dir"
port=${PORT:-29900}
npm install --prefix "$dir" --silent --ignore-scripts --no-audit --no-fund --prefer-offline azurite@3.37.0
AZURITE_ACCOUNTS=tester:$(printf secret | base64) node_modules/.bin/azurite-blob --blobHost 127.0.0.1 --blobPort "$port" \
    --inMemoryPersistence --disableTelemetry >log 2>&1 &
server=$!
curl -s --noproxy '*' --retry 90 --retry-delay 1 --retry-connrefused -o /dev/null "http://127.0.0.1:$port/"

# A shared access signature for the account, with all permissions that are used here.
signature=$(printf 'tester\nrwdxlc\nb\nsco\n\n2099-01-01T00:00:00Z\n\n\n2023-11-03\n\n' |
    openssl dgst -sha256 -hmac secret -binary | base64 | sed 's/+/%2B/g')
sas="sp=rwdxlc&ss=b&srt=sco&se=2099-01-01T00:00:00Z&sv=2023-11-03&sig=$signature"

azure() { # METHOD PATH QUERY [CURL_OPTION ...]
    curl -sS --noproxy '*' -X "$1" -H 'Content-Type: application/octet-stream' "${@:4}" \
        "http://127.0.0.1:$port/tester/$2?$sas&$3"
}
status() { azure "$@" -o /dev/null -w '%{http_code}'; }

azure PUT box restype=container -f
listed() { azure GET box 'restype=container&comp=list&include=uncommittedblobs' -f | grep -c '<Name>key<' || :; }

azure PUT box/key 'comp=block&blockid=AAAA' -f -d old-data
seen="listed=$(listed) delete=$(status DELETE box/key '') listed=$(listed)"
seen="$seen commit=$(status PUT box/key comp=blocklist -d '<BlockList><Uncommitted>AAAA</Uncommitted></BlockList>')"
seen="$seen content=$(azure GET box/key '')"
echo "$seen"
[ "$seen" = 'listed=1 delete=202 listed=0 commit=201 content=old-data' ]
