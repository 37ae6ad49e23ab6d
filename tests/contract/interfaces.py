# SPDX-License-Identifier: Apache-2.0
"""Prints the names and numbers that docs/compatibility.md promises, apart from those in the .proto files (decision 0315).

    python3 tests/contract/interfaces.py BUILD

Each line is one fact that a user's script, configuration, or compiled program can depend on. So a compatible change only
adds lines. interfaces.txt has those of the last release.
"""

import json
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
C_TYPES = ROOT / "client/lib/strongroom_types.h"
# The library allocates these, and never returns an array of them, so a later version can append fields.
GROWING = {
    "strongroom_result",
    "strongroom_status",
    "strongroom_blob_info",
    "strongroom_erasure",
    "strongroom_feed_page",
}


def output(*argv):
    return subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True).stdout


def commands(program, *words):
    text = output(program, *words, "--help")
    name = " ".join([program.name, *words])
    yield f"command {name}"
    yield from (f"option {name} {option}" for option in re.findall(r"^  (--[\w-]+)", text, re.M))
    yield from (f"variable {variable}" for variable in re.findall(r"\bSTRONGROOM_[A-Z_]+", text))
    lists = re.findall(r"^(?:Records|Security|Operations|Tools|Commands):\n((?:  .*\n)+)", text, re.M)
    for child in re.findall(r"^  ([a-z-]+)", "".join(lists), re.M):
        yield from commands(program, *words, child)


def aliases():
    """Maps the former names of commands to their current ones. It reads the source, because no help lists them."""
    table = re.search(r"aliases\[\] = \{(.*?)\n\};", (ROOT / "cli/commands.c").read_text(), re.S)[1]
    return dict(re.findall(r'\{"(.+?)", "(.+?)"\}', table))


def settings(prefix, section):
    for key in section.get("keys", ()):
        name = prefix + key["name"]
        if not name.startswith("configuration unstable"):
            yield f"{name} {key['type']}"
            yield from (f"{name} accepts {choice}" for choice in key["choices"])
            if not key["required"]:
                yield f"{name} may be omitted"
            yield from settings(f"{name}.", key.get("entry", key))


def monitoring():
    """Reads the source, because a node omits the metrics of features that it does not use. Most names precede their description.
    The others are found by their unit, or as the value of a constant."""
    patterns = (
        r'"([a-z0-9_]+)",[\s\\]*"[A-Z0-9][^"]*\."',
        r'"([a-z0-9_]+_(?:total|seconds|ratio))"',
        r'\[\] = "([a-z]+_[a-z0-9_]+)";',
    )
    for path in (ROOT / "node/admin").glob("*.c"):
        yield from (f"metric {name}" for pattern in patterns for name in re.findall(pattern, path.read_text()))
    yield from (f"alert {name}" for name in re.findall(r"- alert: (\w+)", (ROOT / "deploy/alerts.yaml").read_text()))


def c_layout(header):
    """Returns the constants, sizes, and offsets in the text of a header, as the compiler computes them for 64-bit Linux."""
    code = re.sub(r"/\*.*?\*/", "", header, flags=re.S)
    values = {name: name for name in re.findall(r"\b(STRONGROOM_\w+) =", code)}
    for struct, body in re.findall(r"^struct (\w+) \{(.*?)^\};", code, re.M | re.S):
        if struct not in GROWING:
            values[f"{struct} size"] = f"sizeof(struct {struct})"
        for field in set(re.findall(r"(\w+)(?:\[\w+\])?;", body)) - {"reserved"}:
            values[f"{struct}.{field} offset"] = f"offsetof(struct {struct}, {field})"
            values[f"{struct}.{field} size"] = f"sizeof(((struct {struct} *)0)->{field})"
    prints = "".join(f'printf("c {name} %lld\\n", (long long){value});\n' for name, value in values.items())
    with tempfile.TemporaryDirectory() as work:
        pathlib.Path(work, "layout.c").write_text(f"#include <stdio.h>\n{header}\nint main(void) {{\n{prints}}}\n")
        output("cc", "-o", f"{work}/layout", f"{work}/layout.c")
        return set(output(f"{work}/layout").splitlines())


def c_functions():
    """Yields each declaration without the names of its parameters, which may change."""
    code = re.sub(r"/\*.*?\*/", "", (ROOT / "client/lib/strongroom.h").read_text(), flags=re.S)
    for declaration in re.findall(r"^\w[\w\s*]*\bstrongroom_\w+\([^;{]*\);", code, re.M):
        yield "function " + re.sub(r"(?: |(?<=\*))\w+(?=[,)])", "", " ".join(declaration.split())).replace("( ", "(")


def facts(build):
    tables = json.loads(output(build / "docs/site/reference_tables"))
    return {
        *commands(build / "cli/strongroom"),
        *(fact for former in aliases() for fact in commands(build / "cli/strongroom", *former.split())),
        *commands(build / "node/strongroomd"),
        *settings("configuration ", tables["configuration"]),
        *settings("policy ", tables["policy"]),
        *(f"error {error['reason']} {error['code']}" for error in tables["errors"]),
        *(f"error {error['reason']} has {error['detail']}" for error in tables["errors"] if error["detail"]),
        *monitoring(),
        *c_layout(C_TYPES.read_text()),
        *c_functions(),
    }


if __name__ == "__main__":
    print("\n".join(sorted(facts(pathlib.Path(sys.argv[1])))))
