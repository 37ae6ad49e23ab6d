# SPDX-License-Identifier: Apache-2.0
"""Generates the entries of the pages in docs/reference, as Markdown. Each page's file has only its introduction."""

import collections
import json
import pathlib
import re
import subprocess
import tempfile

import yaml

import sample_cluster

ROOT = pathlib.Path(__file__).resolve().parents[2]


def output(*argv):
    return subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True).stdout


def read(name):
    return (ROOT / name).read_text()


def link_to(name):
    title = read(name).partition("\n")[0].removeprefix("# ")
    return f"[{title}](../../{name})"


def prose(text):
    """Converts a comment or a help text. Backticks and @parameter mark code, and the path of a document becomes a link."""
    parts = re.split(r"(`[^`]*`)", text)
    for i in range(0, len(parts), 2):
        part = re.sub(r"[\\*<\[\]|~]", r"\\\g<0>", parts[i])
        part = re.sub(r"(?<!\w)@(\w+)", r"`\1`", part)
        parts[i] = re.sub(r"\bdocs/[\w/-]+\.md", lambda match: link_to(match[0]), part)
    return "".join(parts)


def scaled(value, units, otherwise):
    """Returns the value in the first of units, which maps suffixes to sizes, that divides it."""
    return next((f"{value // size}{unit}" for unit, size in units.items() if value and value % size == 0), otherwise)


def size(value):
    return scaled(value, {" TiB": 1 << 40, " GiB": 1 << 30, " MiB": 1 << 20, " KiB": 1 << 10}, f"{value:,}")


def duration(ms):
    return scaled(ms, {"d": 86400000, "h": 3600000, "m": 60000, "s": 1000, "ms": 1}, "0")


# ---- Commands, from the man pages that cli/manual.c writes ----


def read_manual(path):
    """Returns the items of a page as (macro, lines of plain text). Bold text in a description gets backticks."""
    escapes = {"\\&": "", "\\e": "\\", "\\-": "-", "\\(aq": "'", "\\(ti": "~", "\\(ha": "^"}
    items = []
    for line in path.read_text().partition(".SH SYNOPSIS\n")[2].partition(".SH SEE ALSO")[0].splitlines():
        if not items or line.startswith("."):
            items.append((line.partition("\\")[0] if items else "usage", []))
        if not line.startswith("."):
            macro, lines = items[-1]
            if macro == ".PP" or lines:
                line = re.sub(r"\\fB(.*?)\\fR", r"`\1`", line)
            lines.append(re.sub(r"\\(?:f[BIR]|\(..|.)", lambda match: escapes.get(match[0], ""), line))
    return items


def definition(term, text):
    return f"- `{term}`: {prose(text)}"


def command_entries(manuals, words, common):
    """Yields the entry of a command, and then those of its subcommands."""
    if len(words) > 1:
        yield f"{'##' if len(words) == 2 else '###'} {' '.join(words)}"
    children, shared, heading = [], [], None
    for macro, lines in manuals["-".join(words)]:
        heading = macro if macro.startswith(".SH") else heading
        if macro == "usage" or macro.startswith(".IP"):
            yield f"```text\n{lines[0].strip()}\n```"
        elif macro == ".PP":
            yield prose(lines[0])
        elif macro.startswith(".SH") and len(words) == 1 and macro != ".SH DESCRIPTION":
            yield f"**{macro[4:].capitalize()}**"
        elif macro.startswith(".TP") and tuple(lines) in common:
            shared.append(f"`{lines[0].split()[0]}`")
        elif macro.startswith(".TP") and (anchor := "-".join([*words, *lines[0].split()])) in manuals:
            if heading != ".SH COMMON COMMANDS":  # their groups list them again
                children.append([*words, lines[0]])
            yield f"- [`{lines[0]}`](#{anchor}): {prose(lines[1])}"
        elif macro.startswith(".TP"):
            yield definition(*lines)
    if shared:
        yield f"[Common options](#common-options): {', '.join(shared)}"
    if len(words) == 1:
        yield "## Common options"
        yield from (definition(*option) for option in common)
    for child in children:
        yield from command_entries(manuals, child, common)


def commands(command, daemon):
    with tempfile.TemporaryDirectory() as work:
        output(command, "manual", work)
        manuals = {path.stem: read_manual(path) for path in sorted(pathlib.Path(work).iterdir())}
    uses = collections.Counter(
        tuple(lines) for items in manuals.values() for macro, lines in items if macro.startswith(".TP")
    )
    yield from command_entries(
        manuals, ["strongroom"], [option for option, count in uses.items() if count > len(manuals) / 4]
    )
    yield f"## strongroomd\n\n```text\n{output(daemon, '--help')}```"


# ---- Configuration, and policy, from their tables and the comments of deploy/strongroom.yaml and policy.yaml ----


def schema_keys(section, prefix="", reloadable=False):
    """Yields (path, key). Keys inherit "reloadable" from their section."""
    for key in section.get("keys", ()):
        key = {**key, "reloadable": reloadable or key["reloadable"]}
        yield prefix + key["name"], key
        yield from schema_keys(key.get("entry", key), f"{prefix}{key['name']}.", key["reloadable"])


def sentence(comment):
    """Converts a comment, which may be a fragment at the end of a line. The entry's first line shows what is required."""
    text = re.sub(r"; required$|^required; | Required\.", "", comment)
    return re.sub(r"^[a-z](?=[a-z-]* )", lambda match: match[0].upper(), text).removesuffix(".") + "."


def read_example(text, paths):
    """Returns {path: (comment, value)} for the first occurrence of each key or section, even if it is commented out."""
    entries, parents, comment = {}, [], []
    for line in text.splitlines():
        bare = line
        while bare.lstrip().startswith("#"):
            bare = re.sub(r"# ?", "", bare, count=1)
        match = re.fullmatch(r"( *(?:- )?)(\w+):(?: ([^#]*?))??(?: +# (.*))?", bare)
        above = [parent for parent in parents if match and parent[0] < len(match[1])]
        path = ".".join([*(name for _, name in above), match[2]]) if match else None
        if path in paths:
            entries.setdefault(path, (" ".join([*comment, match[4] or ""]).strip(), match[3]))
            parents, comment = [*above, (len(match[1]), match[2])], []
        else:
            comment = [*comment, bare.strip()] if bare.strip() and not bare.lstrip().startswith("- ") else []
    return entries


def type_and_default(path, key):
    """Returns the phrases that describe the values of a key. A default outside the range is derived from other keys."""
    kind = key["type"]
    if kind in ("number", "duration"):
        show = duration if kind == "duration" else size if "bytes" in path else "{:,}".format
        default = [f"default {show(key['default'])}"] if key["default"] >= key["min"] else []
        return [f"{kind}, {show(key['min'])} to {show(key['max'])}", *default]
    if kind == "choice":
        choices = key["choices"] or ["false", "true"]
        return [" or ".join(f"`{choice}`" for choice in choices), f"default `{choices[key['default']]}`"]
    if kind == "list":
        return [f"list of {key['min']} to {key['max']}"]
    return [f"text that {prose(key['rule'])}" if "rule" in key else "section" if kind == "optional" else kind]


def weakening(key):
    """Returns the phrase for a key's enum sr_weaker, if there is one."""
    phrases = {"list": ("a removal", "an addition"), "choice": ("`false`", "`true`")}.get(key["type"], ("less", "more"))
    return [
        f"{phrase} weakens"
        for phrase in ["any change", *phrases, "any change but a removal"][key["weaker"] : key["weaker"] + 1]
    ]


def configuration(schema, example_path):
    keys = dict(schema_keys(schema))
    sections = {path.rsplit(".", depth)[0] for path in keys for depth in range(4)}
    example = read_example(read(example_path), sections)
    for path in keys:  # the example describes the keys of a TLS section once
        model = re.sub(r"^\w+\.tls\.", "client.tls.", path)
        if not example.get(path, [""])[0] and model != path:
            example[path] = (example[model][0], example.get(path, (None, None))[1])
        if not example.get(path, [""])[0]:
            raise SystemExit(f"{example_path}: the key {path} is missing, or has no comment")
    order = list(example)
    for path in sorted(
        order, key=lambda path: [order.index(part) for part in order if f"{path}.".startswith(f"{part}.")]
    ):
        comment, value = example[path]
        yield f"{'###' if '.' in path else '##'} {path}"
        if key := keys.get(path):
            facts = [
                *type_and_default(path, key),
                *["**required**"] * key["required"],
                *["reloadable"] * key["reloadable"],
            ]
            facts += weakening(key) if example_path.endswith("policy.yaml") else []
            yield f"*{'; '.join(facts)}*"
        yield prose(sentence(comment)) + (f" Example: `{path.rpartition('.')[2]}: {value}`" if value else "")


# ---- Metrics, from a running node; alerts, from deploy/alerts.yaml ----


def metrics(page):
    groups = {"Strongroom": [], "Process and etcd-compatible metrics": []}
    for name, text, kind, samples in sorted(
        re.findall(r"^# HELP (\S+) (.*)\n# TYPE \1 (\w+)\n((?:[^#].*\n)*)", page, re.M)
    ):
        labels = ", ".join(dict.fromkeys(label for label in re.findall(r'[{,](\w+)="', samples) if label != "le"))
        series = f"{name}{{{labels}}}" if labels else name
        groups["Strongroom" if name.startswith("strongroom_") else "Process and etcd-compatible metrics"].append(
            f"### {name.removeprefix('strongroom_')}\n\n{prose(text)}\\\n*{kind}* `{series.replace('{', ' {')}`"
        )
    for title, entries in groups.items():
        yield from (f"## {title}", *entries)


def alerts(rules):
    for group in rules["groups"]:
        yield f"## {group['name'].removeprefix('strongroom-').capitalize()}"
        previous = None
        for rule in group["rules"]:
            if "alert" in rule:
                notes, labels = rule["annotations"], rule["labels"]
                if rule["alert"] != previous:
                    yield f"### {rule['alert']}\n\n[Runbook](../../{notes['runbook_url']})"
                previous = rule["alert"]
                condition = f"`{labels['condition']}`: " if "condition" in labels else ""
                delay = f", after {rule['for']}" if "for" in rule else ""
                yield f"{condition}{prose(notes['summary'])} *{labels['severity'].capitalize()}{delay}.*"
            else:
                yield f"### {rule['record']}\n\nA recording rule."
            yield f"```promql\n{rule['expr'].strip()}\n```"


# ---- Errors, limits, and the library, from their headers ----


def errors(declared):
    for code in sorted({error["code"] for error in declared} - {"OK"}):
        yield f"### {code}"
        for error in sorted(declared, key=lambda error: error["reason"]):
            if error["code"] == code:
                facts = ", ".join(f"{name} `{error[name]}`" for name in ("outcome", "retry", "detail") if error[name])
                yield f"- **`{error['reason']}`** ({facts}): {prose(error['text'])}"


def comment_text(comment):
    """Converts a C comment. Its lines that start with a hyphen are list items."""
    text = re.sub(r"^ ?\*(?: |$)", "", comment[2:-2].strip(), flags=re.M)
    # A line that is not indented ends a list.
    text = re.sub(r"^((?:- |  ).*\n)(?=[^- \n])", r"\1\n", text, flags=re.M)
    return prose(text)


def read_header(text):
    """Yields (heading, comment, code) for a header's sections, and for each comment with the declarations that follow it."""
    text = re.sub(r"#ifdef __cplusplus\n.*\n#endif\n|^#(?:ifndef|endif|include|define \w+$).*\n?", "", text, flags=re.M)
    text = text.replace("SPDX-License-Identifier: Apache-2.0", "", 1)
    for part in filter(str.strip, re.split(r"^(?=/\*)", text, flags=re.M)):
        comment, code = re.fullmatch(r"(/\*.*?\*/)?(.*)", part, re.S).groups("/**/")
        if section := re.fullmatch(r"/\* ---- ([^.:(]*)(.*?)\s*(?:\* )?---- \*/", comment, re.S):
            # The title is either followed by a period, or is the start of the first sentence.
            title, rest = section[1].strip(), section[2]
            sentence = rest[1:] if rest.startswith(".") and len(title.split()) < 4 else rest and section[1] + rest
            yield title if len(title.split()) < 5 else title.split()[0], comment_text(f"/*{sentence}*/"), code.strip()
        else:
            yield None, comment_text(comment), code.strip()


def limits(header, values):
    for heading, comment, code in list(read_header(header))[1:]:
        if heading:
            yield f"## {heading}"
        names = [name for name in re.findall(r"^#define (\w+)", code, re.M) if name in values]
        shown = [
            f"`{name}` = **"
            + (duration if "_MS" in name else size if "BYTES" in name else "{:,}".format)(values[name])
            + "**"
            for name in names
        ]
        if shown:
            yield "\\\n".join([*shown, comment] if comment else shown)


def library(functions, types):
    for title, header in (("Conventions", functions), ("Types", types)):
        yield f"## {title}"
        for number, (heading, comment, code) in enumerate(read_header(header)):
            names = re.findall(r"^(?:struct|enum) (\w+) {|^\w[\w *]*?\b(strongroom_\w+)\(", code, re.M)
            if heading:
                yield f"## {heading}"
            elif number == 0:  # paragraphs that start with their topic
                comment = re.sub(r"\n\n([A-Z]\w+(?: once)?)\. ", r"\n\n### \1\n\n", comment)
            elif number == 1 and header is functions:
                yield "## Version and utilities"
            if names and not heading:
                yield "### " + ", ".join("".join(name) for name in names)
            yield comment
            if code:
                code = re.sub(r"(?<=[,(])\n {8,}(?=\w)", "\n    ", code)  # aligned parameters do not fit a phone
                yield f"```c\n{code}\n```"


def generate(programs):
    """Returns {name of a document: its generated part}. programs is a build directory."""
    command, daemon = programs / "cli/strongroom", programs / "node/strongroomd"
    tables = json.loads(output(programs / "docs/site/reference_tables"))
    blocks = {
        "commands": commands(command, daemon),
        "configuration": configuration(tables["configuration"], "deploy/strongroom.yaml"),
        "policy": configuration(tables["policy"], "deploy/policy.yaml"),
        "metrics": metrics(sample_cluster.metrics(command, daemon)),
        "alerts": alerts(yaml.safe_load(read("deploy/alerts.yaml"))),
        "errors": errors(tables["errors"]),
        "limits": limits(read("proto/limits.h"), tables["limits"]),
        "library": library(read("client/lib/strongroom.h"), read("client/lib/strongroom_types.h")),
    }
    return {f"docs/reference/{name}.md": "\n\n".join(page) + "\n" for name, page in blocks.items()}
