#!/usr/bin/env bash
# Grafana Foundation SDK for Go 0.0.22: UnmarshalJSONStrict returns a non-nil error for valid input.
#
# It returns its error list even if that is empty, and an empty list is a non-nil `error`. The usual `if err != nil`
# therefore rejects every valid document with an empty message, although the value is decoded. Check the length of
# the cog.BuildErrors instead.
#
# Seen:
#   nil=false type=cog.BuildErrors text="" color=red
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
export GOPATH=$dir/go GOFLAGS=-modcacherw
mkdir try
cd try

cat >main.go <<'END'
package main

import (
	"fmt"

	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

func main() {
	var step dashboard.Threshold
	err := step.UnmarshalJSONStrict([]byte(`{"value": 80, "color": "red"}`))
	fmt.Printf("nil=%t type=%T text=%q color=%s\n", err == nil, err, err, step.Color)
}
END
go mod init try 2>/dev/null
go get github.com/grafana/grafana-foundation-sdk/go/dashboard@v0.0.22
seen=$(go run .)
echo "$seen"
[ "$seen" = 'nil=false type=cog.BuildErrors text="" color=red' ]
