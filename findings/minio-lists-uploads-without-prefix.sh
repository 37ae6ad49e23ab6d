#!/usr/bin/env bash
# MinIO 2025-01-20T14-49-07Z (conda-forge): ListMultipartUploads does not find an unfinished upload by a prefix of its key.
#
# In S3, `prefix` selects the uploads whose keys begin with it. MinIO takes it for the complete key, and responds to a
# directory with an empty list and no error. A request without a prefix lists the upload, but only until the server
# restarts. The upload itself survives that, and can then be found only by its complete key.
#
# Seen, as the number of uploads that each request lists:
#   directory=0 key=1 none=1 | after a restart: directory=0 key=1 none=0
set -euo pipefail
dir=$(mktemp -d)
server=
stop() { [ -z "$server" ] || { kill "$server" && wait "$server"; } || :; }
trap 'stop; rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -qy -p "$dir/env" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null
address=127.0.0.1:${PORT:-29900}

start() {
    HOME=$dir MINIO_ROOT_USER=tester MINIO_ROOT_PASSWORD=tester-secret MINIO_BROWSER=off MINIO_UPDATE=off \
        env/bin/minio server --address "$address" data >>log 2>&1 &
    server=$!
    curl -sf --noproxy '*' --retry 30 --retry-delay 1 --retry-all-errors "http://$address/minio/health/cluster"
}

s3() { # METHOD PATH
    curl -sSf --noproxy '*' --retry 10 --aws-sigv4 aws:amz:us-east-1:s3 -u tester:tester-secret \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X "$1" "http://$address/$2"
}

count() { s3 GET "bucket?$1uploads=" | awk -F '<Upload>' 'NF { n += NF - 1 } END { print n }'; }
counts() { echo "directory=$(count 'prefix=keys%2F&') key=$(count 'prefix=keys%2Fold&') none=$(count '')"; }

start
s3 PUT bucket
s3 POST 'bucket/keys/old?uploads=' >/dev/null
seen=$(counts)
stop
start
seen="$seen | after a restart: $(counts)"
echo "$seen"
[ "$seen" = 'directory=0 key=1 none=1 | after a restart: directory=0 key=1 none=0' ]
