#!/usr/bin/env bash
# protobuf-c 1.4.1 (Debian 12) with GCC 16.2.0 (conda-forge): a message's init function clears only a part of a oneof.
#
# The generated code initializes the union of a oneof with {0}. Since version 15, GCC then clears only its first
# member. If that is a bool and a later one is a message, half of the pointer keeps the previous contents of the
# memory. The same source compiles without a warning. Declaring the message first, or compiling with
# -fzero-init-padding-bits=unions, clears the whole union.
#
# Seen, as the bytes of the union after the init function has run on memory that was filled with ff:
#   bool-first=00000000ffffffff message-first=0000000000000000
#   with the option: bool-first=0000000000000000 message-first=0000000000000000
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq download {protobuf-c-compiler,libprotobuf-c-dev}=1.4.1-1+b1 libprotoc32 libprotobuf32
for package in *.deb; do dpkg -x "$package" root; done
micromamba create -qy -p "$dir/gcc" -c conda-forge gcc_impl_linux-64=16.2.0 >/dev/null
lib=$(dirname "$(find "$dir/root" -name libprotobuf-c.a)")

cat >choice.proto <<'END'
syntax = "proto3";
message Note {}
message BoolFirst { oneof kind { bool flag = 1; Note note = 2; } }
message MessageFirst { oneof kind { Note note = 1; bool flag = 2; } }
END
LD_LIBRARY_PATH=$lib root/usr/bin/protoc-c --c_out=. choice.proto

cat >main.c <<'END'
#include <stdio.h>
#include <string.h>

#include "choice.pb-c.h"

static void print_union(const char *label, const void *start)
{
    printf("%s", label);
    for (size_t i = 0; i < sizeof(void *); i++) {
        printf("%02x", ((const unsigned char *)start)[i]);
    }
}

int main(void)
{
    BoolFirst bool_first;
    MessageFirst message_first;
    memset(&bool_first, 0xff, sizeof(bool_first));
    memset(&message_first, 0xff, sizeof(message_first));
    bool_first__init(&bool_first);
    message_first__init(&message_first);
    print_union("bool-first=", &bool_first.note);
    print_union(" message-first=", &message_first.note);
    return 0;
}
END
observe() { # COMPILER_OPTION ...
    gcc/bin/x86_64-conda-linux-gnu-gcc -O2 -Wall -Wextra -Werror "$@" -Iroot/usr/include main.c choice.pb-c.c \
        "$lib/libprotobuf-c.a" -o main
    ./main
}
seen=$(observe)
with_option=$(observe -fzero-init-padding-bits=unions)
printf '%s\nwith the option: %s\n' "$seen" "$with_option"
[ "$seen" = 'bool-first=00000000ffffffff message-first=0000000000000000' ]
[ "$with_option" = 'bool-first=0000000000000000 message-first=0000000000000000' ]
