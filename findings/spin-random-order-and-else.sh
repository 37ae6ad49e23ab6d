#!/usr/bin/env bash
# spin 6.5.2 (Debian 12): -DT_RAND does not randomize a selection that has an `else` option.
#
# The verifier reports "Randomized Transition Ordering", but at such a selection it tries the options in their
# written order, whatever the seed, and prints no warning. A random search that stops early then keeps visiting
# the same paths. With a guard that is never true in place of `else`, the first choice varies with the seed.
#
# Seen, as the number of different first choices among 40 seeds:
#   else=1 false=3
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq download spin=6.5.2+dfsg-1
dpkg -x spin_*.deb root

cat >choice.pml <<'END'
byte x;
active proctype choose() {
    if
    :: x = 1
    :: x = 2
    :: x = 3
    :: LAST
    fi;
    c_code { printf("chose %d\n", now.x); }
}
END
first_choices() {
    root/usr/bin/spin -a "-DLAST=$1" choice.pml
    cc -w -DT_RAND -DSAFETY -o pan pan.c
    for seed in $(seq 40); do
        ./pan -w10 "-RS$seed" | grep '^chose' | sed -n 1p
    done | sort -u | wc -l
}
seen="else=$(first_choices else) false=$(first_choices 'x==9')"
echo "$seen"
[ "$seen" = 'else=1 false=3' ]
