#!/usr/bin/env bash
# Azurite 3.37.0 (npm): Delete Blob with the ID of a version that does not exist deletes the current blob.
#
# In Azure, `versionid` restricts the deletion to that version. Azurite has no versions, but ignores the parameter
# instead of rejecting it, even in its default strict mode. Code that prunes old versions destroys the current data.
#
# Seen:
#   get=200 delete-version=202 get=404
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
azure PUT box/key '' -f -H 'x-ms-blob-type: BlockBlob' -d current
seen="get=$(status GET box/key '')"
seen="$seen delete-version=$(status DELETE box/key versionid=2020-01-01T00:00:00.0000000Z) get=$(status GET box/key '')"
echo "$seen"
[ "$seen" = 'get=200 delete-version=202 get=404' ]
