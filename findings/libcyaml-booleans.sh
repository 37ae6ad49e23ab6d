#!/usr/bin/env bash
# libcyaml 1.3.1 (Debian 12): CYAML_BOOL loads any unrecognized value as true.
#
# It recognizes false, no, off, disable, and 0. Everything else loads as true with CYAML_OK, including "disabled", an
# empty string, null, YAML 1.1's "n", and typos. A setting can thus silently have the opposite of its intended
# value. A CYAML_ENUM of the allowed words rejects other values.
#
# Seen:
#   false=0 no=0 off=0 disable=0 0=0 disabled=1 n=1 null=1 ~=1 ""=1 flase=1
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq download libcyaml-dev=1.3.1-1 libcyaml1=1.3.1-1 libyaml-dev=0.2.5-1 libyaml-0-2=0.2.5-1
for package in *.deb; do dpkg -x "$package" root; done
lib=$(dirname "$(find root -name libcyaml.so)")

cat >load.c <<'END'
#include <cyaml/cyaml.h>
#include <stdbool.h>
#include <stdio.h>

struct settings {
    bool backup;
};
static const cyaml_schema_field_t fields[] = {
    CYAML_FIELD_BOOL("backup", CYAML_FLAG_DEFAULT, struct settings, backup), CYAML_FIELD_END};
static const cyaml_schema_value_t schema = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_POINTER, struct settings, fields)};

int main(int argc, char **argv)
{
    const cyaml_config_t config = {.mem_fn = cyaml_mem};
    for (int i = 1; i < argc; i++) {
        char text[64];
        struct settings *settings = NULL;
        int size = snprintf(text, sizeof(text), "backup: %s\n", argv[i]);
        cyaml_err_t result = cyaml_load_data((const uint8_t *)text, (size_t)size, &config, &schema,
                                             (cyaml_data_t **)&settings, NULL);
        if (result == CYAML_OK) {
            printf("%s%s=%d", i == 1 ? "" : " ", argv[i], settings->backup);
        } else {
            printf("%s%s: %s", i == 1 ? "" : " ", argv[i], cyaml_strerror(result));
        }
        cyaml_free(&config, &schema, settings, 0);
    }
    printf("\n");
    return 0;
}
END
cc -Iroot/usr/include load.c -o load -L"$lib" -lcyaml -lyaml -Wl,-rpath,"$PWD/$lib"
seen=$(./load false no off disable 0 disabled n null '~' '""' flase)
echo "$seen"
[ "$seen" = 'false=0 no=0 off=0 disable=0 0=0 disabled=1 n=1 null=1 ~=1 ""=1 flase=1' ]
