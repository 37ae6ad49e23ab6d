#!/usr/bin/env bash
# jsonpath-rfc9535 1.0.1 for Python: a filter rejects the number 0 if an exponent follows it directly.
#
# In RFC 9535, section 2.3.5.1, a number is an integer, an optional fraction, and an optional exponent, and 0 is an
# integer. The library accepts the same value with a fraction or a minus sign, and any other digit with an exponent.
# A test that uses it as the reference for the grammar must except this one form.
#
# Seen:
#   0e5 JSONPathSyntaxError
#   0.0e5 [0]
#   -0e5 [0]
#   1e0 [1]
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
python3 -m pip install --quiet --disable-pip-version-check --target packages jsonpath-rfc9535==1.0.1

seen=$(PYTHONPATH=packages python3 - <<'END'
import jsonpath_rfc9535

for number in "0e5", "0.0e5", "-0e5", "1e0":
    try:
        print(number, jsonpath_rfc9535.find(f"$[?@=={number}]", [0, 1]).values())
    except jsonpath_rfc9535.JSONPathError as error:
        print(number, type(error).__name__)
END
)
echo "$seen"
[ "$seen" = '0e5 JSONPathSyntaxError
0.0e5 [0]
-0e5 [0]
1e0 [1]' ]
