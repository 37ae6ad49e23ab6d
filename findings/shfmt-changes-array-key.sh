#!/usr/bin/env bash
# shfmt 3.15.0 (Go): formatting changes what a script does if an associative array has an unquoted key with a hyphen.
#
# It reads the key as a subtraction, and puts spaces around the operator. Bash then looks up another key, and neither
# program reports an error. A quoted key stays as it is.
#
# Seen:
#   before: 0.22, after: none
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
GOBIN=$dir go install '-gcflags=all=-N -l -dwarf=false' mvdan.cc/sh/v3/cmd/shfmt@v3.15.0
cat >script.bash <<'END'
declare -A versions=(["libraft-dev"]=0.22)
echo "${versions[libraft-dev]:-none}"
END
seen="before: $(bash script.bash), after: $(./shfmt script.bash | bash)"
echo "$seen"
[ "$seen" = 'before: 0.22, after: none' ]
