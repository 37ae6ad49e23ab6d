#!/usr/bin/env bash
# Grafana's Foundation SDK for Go 0.0.22: what UnmarshalJSONStrict returns for valid input.
#
# It returns its list of errors also when that is empty. As an `error`, such a list is not nil. So the
# usual `if err != nil` refuses every valid document, with an empty message. The value is decoded all the
# same. One has to look at the length of the cog.BuildErrors.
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
