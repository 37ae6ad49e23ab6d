# SPDX-License-Identifier: Apache-2.0
"""Builds the documentation site, follows its links, and compares its reference with sources that the generator does not use."""

import html.parser
import json
import posixpath
import re
import shutil
import subprocess
import urllib.parse

import pytest

from harness.admin import page
from harness.auth.declared import DECLARED
from harness.cluster import BUILD, ROOT, STRONGROOM
from harness.dev_node import run


class Page(html.parser.HTMLParser):
    """A page's IDs, links, and loaded resources, and the text of its article, also by heading."""

    def __init__(self, path):
        super().__init__()
        self.ids, self.links, self.resources, self.sections = set(), set(), set(), [["", ""]]
        self.in_article = self.in_heading = False
        self.feed(path.read_text())
        self.entries = {heading.rstrip("¶"): " ".join(body.split()) for heading, body in self.sections}
        self.text = " ".join(self.entries.values())

    def handle_starttag(self, tag, attrs):
        attributes = dict(attrs)
        self.ids.add(attributes.get("id"))
        if url := attributes.get("href") or attributes.get("src"):
            (self.links if tag == "a" else self.resources).add(url)
        self.in_article |= tag == "article"
        if self.in_article and tag in ("h1", "h2", "h3"):
            self.in_heading = True
            self.sections.append(["", ""])

    def handle_endtag(self, tag):
        self.in_article &= tag != "article"
        self.in_heading &= tag not in ("h1", "h2", "h3")

    def handle_data(self, data):
        if self.in_article:
            self.sections[-1][not self.in_heading] += data


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    path = tmp_path_factory.mktemp("site")
    run(ROOT / "docs/build", "--programs", BUILD, "--out", path)
    return path


def reference(site, name):
    return Page(site / f"docs/reference/{name}.html")


def source(name):
    """Returns a file with its adjacent string literals joined."""
    return re.sub(r'"[\s\\]*\n\s*"', "", (ROOT / name).read_text())


def assert_complete(expected, found, at_least):
    assert len(expected) >= at_least, "the test's own list is incomplete"
    assert sorted(item for item in expected if item not in found) == []


def test_every_link_and_anchor_resolves_without_another_host(site):
    files = {str(path.relative_to(site)) for path in site.rglob("*") if path.is_file()}
    # 404.html is served at any path, so its links are absolute.
    pages = {name: Page(site / name) for name in files if name.endswith(".html") and name != "404.html"}
    broken = []
    for name, content in pages.items():
        for link in content.links | content.resources:
            url = urllib.parse.urlsplit(link)
            if url.scheme and link not in content.resources:
                continue
            target = posixpath.normpath(posixpath.join(posixpath.dirname(name), url.path)) if url.path else name
            target = "index.html" if target == "." else target
            if url.netloc or target not in files or (url.fragment and url.fragment not in pages[target].ids):
                broken.append(f"{name}: {link}")
    assert len(pages) > 80 and broken == []


def test_every_document_is_in_the_navigation_and_the_search(site):
    documents = {
        re.sub(r"README$", "index", str(path.relative_to(ROOT).with_suffix(""))) + ".html"
        for path in (*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"))
    }
    decisions = {f"docs/decisions/{link}" for link in Page(site / "docs/decisions/index.html").links}
    assert_complete(documents, Page(site / "index.html").links | decisions, 80)
    index = json.loads((site / "search/search_index.json").read_text())
    assert_complete(documents, {entry["location"] for entry in index["docs"]}, 80)


def test_the_links_of_the_packaged_documents_resolve(tmp_path):
    run(ROOT / "deploy/packages/documents", tmp_path)
    links = {
        (path, link)
        for path in tmp_path.rglob("*.md")
        for link in re.findall(r'(?:\]\(|src=")([^)"#: ]+)[)"#]', path.read_text())
    }
    assert len(links) > 300 and [(path, link) for path, link in links if not (path.parent / link).exists()] == []


def test_the_paths_that_code_and_messages_name_exist():
    files = [
        path
        for folder in ("base", "cli", "client", "deploy", "node", "proto", "storage")
        for path in (ROOT / folder).rglob("*")
        if path.is_file()
    ]
    named = {name for path in files for name in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text(errors="replace"))}
    assert_complete(named, {str(path.relative_to(ROOT)) for path in ROOT.glob("docs/**/*.md")}, 20)


def test_every_command_has_its_help(site):
    entries = reference(site, "commands").entries
    pending, count = [[]], 0
    while pending:
        words = pending.pop()
        text = run(STRONGROOM, *words, "--help").stdout
        lists = re.findall(r"^(?:Records|Security|Operations|Tools|Commands):\n((?:  .*\n)+)", text, re.M)
        pending += [[*words, name] for name in re.findall(r"^  ([a-z-]+)", "".join(lists), re.M)]
        entry = entries[" ".join(["strongroom", *words]) if words else "Commands"]
        assert_complete(re.findall(r"^  (--[\w-]+)", text, re.M), re.findall(r"--[\w-]+", entry), 0)
        assert_complete(
            [f"{code}: {meaning}" for code, meaning in re.findall(r"^  (\d)  (.*)", text, re.M)],
            entry,
            0 if words else 8,
        )
        count += 1
    assert count > 80 and "Exit codes" in entries["strongroomd"]


def test_every_configuration_key_has_an_entry(site):
    def keys(tables, table, prefix):
        for macro, name, rest in re.findall(r'^ +([A-Z]+)\(\s*"([\w.]+)"(.*)', tables[table], re.M):
            yield prefix + name
            for inner in ["tls"] if macro == "TLS" else re.findall(r"OF_STRUCT\(\w+, (\w+)_keys", rest):
                yield from keys(tables, inner, f"{prefix}{name}.")

    def entries_of(page, file, table, at_least):
        tables = dict(re.findall(r"struct sr_config_key (\w+)_keys\[\] = \{(.*?)\{0\}\};", source(file), re.S))
        assert_complete(list(keys(tables, table, "")), reference(site, page).entries, at_least)
        return reference(site, page).entries

    entries = entries_of("configuration", "node/config/schema.c", "config", 80)
    assert (
        entries["backup.targets.name"].startswith("text that must be 1 to 63")
        and "required; reloadable" in entries["backup.targets.name"]
    )
    entries = entries_of("policy", "storage/policy/keys.c", "policy", 55)
    assert entries["storage.history_retention"].startswith(
        "duration, 0 to 366d; default 30d; less weakens How much history"
    )


def test_every_metric_has_an_entry(site, one_node):
    entries = reference(site, "metrics").entries
    one_node.start()
    served = re.findall(r"^# TYPE (?:strongroom_)?(\S+)", page(one_node.nodes[0], "metrics"), re.M)
    assert_complete(served, entries, 100)
    # A node omits the metrics of features that it does not use. In the source, each name precedes its description.
    defined = {
        name
        for path in (ROOT / "node/admin").glob("*.c")
        for name in re.findall(r'"([a-z0-9_]+)",[\s\\]*"[A-Z0-9][^"]*\."', source(path))
    }
    assert_complete(
        defined, {*entries, *(name.removeprefix("etcd_") for name in entries)}, 110
    )  # a macro adds that prefix
    assert "grpc_method" in entries["grpc_server_handled_total"]
    assert entries["backup_failures_total"].endswith("counter strongroom_backup_failures_total {target, type, reason}")


def test_every_metric_has_a_use(site):
    """An alert, the dashboard, or an operator's guide must use it (decision 0165)."""
    used = re.findall(
        r"strongroom_(\w+?)(?:_bucket)?\b", source("deploy/alerts.yaml") + source("deploy/dashboard.json")
    )
    used += [name for path in ROOT.glob("docs/operations/*.md") for name in re.findall(r"`(\w+)`", path.read_text())]
    assert_complete(
        re.findall(r"(?:counter|gauge|histogram) strongroom_(\w+)", reference(site, "metrics").text), used, 80
    )


def test_every_alert_error_limit_and_function_has_an_entry(site):
    assert_complete(re.findall(r"- alert: (\w+)", source("deploy/alerts.yaml")), reference(site, "alerts").entries, 50)
    errors = reference(site, "errors").entries
    rows = re.findall(r'X\(\w+,[\s\\]*(\w+),[\s\\]*\w+,[\s\\]*"(.+?)"\)', source("proto/api_error.h"))
    assert (
        len(rows) > 100
        and [text for code, text in rows if text.replace("`", "").replace("\\", "") not in errors[code]] == []
    )
    limits = reference(site, "limits").text
    assert_complete(
        re.findall(r'#define (\w+) +[^ "]', source("proto/limits.h")), re.findall(r"(\w+) = \d", limits), 100
    )
    assert "SR_KEY_BYTES_MAX = 32 KiB" in limits
    functions = ", ".join(reference(site, "library").entries).split(", ")
    assert_complete(source("client/lib/strongroom.symbols").split(), functions, 60)


def test_every_json_call_has_an_entry_and_the_openapi_document_can_be_downloaded(site):
    content = reference(site, "json-api")
    assert_complete([f"POST /v3{method.http_path}" for method in DECLARED if method.http_path], content.entries, 100)
    assert "If-None-Match" in content.entries["PUT /v3/blobs/{key}"]
    assert "puts a blob instead of a value" in content.entries["etcdserverpb.PutRequest"]
    assert "../../proto/public/openapi.json" in content.links
    assert json.loads((site / "proto/public/openapi.json").read_text())["openapi"] == "3.1.0"


def test_the_build_rejects_broken_links_and_unlisted_pages(tmp_path):
    shutil.copytree(ROOT / "docs/site", tmp_path / "docs/site")
    (tmp_path / "README.md").write_text(
        "# A\n\n[1](docs/b.md#b) [2](docs/b.md#c) [3](#d) [4](docs/e.c) [5](docs/b.md#generated)\n"
    )
    (tmp_path / "docs/b.md").write_text("# B\n")
    (tmp_path / "docs/unlisted.md").write_text("# C\n")
    script = (
        "import pages, pathlib; root = pathlib.Path('../..').resolve(); "
        "print(*pages.stage(root, ['README.md', 'docs/b.md'], {'docs/b.md': '## Generated'}, root / 'out'), sep='\\n')"
    )
    assert run("/usr/bin/python3", "-c", script, cwd=tmp_path / "docs/site").stdout.splitlines() == [
        "docs/unlisted.md: add it to the navigation in docs/site/mkdocs.yml",
        "README.md: broken link docs/b.md#c: docs/b.md has no such heading",
        "README.md: broken link #d: README.md has no such heading",
        "README.md: broken link docs/e.c: docs/e.c does not exist",
        "README.md: broken link docs/b.md#generated: docs/b.md has no such heading",
    ]


def test_the_evidence_page_has_every_cited_test(site):
    evidence = reference(site, "evidence")
    assert_complete(re.findall(r'::(\w+)"', (ROOT / "docs/evidence.toml").read_text()), evidence.text, 200)
    assert "padding_is_bounded" in evidence.entries["Sizes are padded"]


def test_the_lint_rejects_incomplete_evidence(tmp_path):
    for name, text in {
        "docs/guarantees.md": "- **P1: Tested.**\n- **P10: Untested.**\n",
        "tests/quick.txt": "# P1 Tested\ntests/test_a.py::test_renamed\n# P10 Untested\n",
        "tests/test_a.py": "def test_one():\n",
        "docs/erasure-path.md": "[`step`](../node/a.c) [`called`](../node/a.c) [`node/a.c`](../node/a.c) "
        "[`step`](../node/b.c)",
        "node/a.c": "void called(void);\nstatic int step(void)\n{\n    called();\n}\n",
        "docs/security.md": "- **It holds,** always.\n- **Untested.**\n- A limit.\n",
        "docs/compliance.md": "- **Empty:** see `test_one`.\n",
        "docs/evidence.toml": 'security.it-holds = ["test_a.py::test_one", "test_a.py::test_two", "test_b.py"]\n'
        'security.removed = ["test_a.py"]\ncompliance.empty = []\n',
    }.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    done = subprocess.run([ROOT / "tests/lint/cited-tests", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and done.stderr.splitlines() == [
        "tests/quick.txt: the guarantee P10 has no test",
        "tests/quick.txt: tests/test_a.py::test_renamed does not exist",
        "docs/erasure-path.md: node/a.c does not define called",
        "docs/erasure-path.md: node/b.c does not exist",
        "docs/evidence.toml: tests/test_a.py::test_two does not exist",
        "docs/evidence.toml: tests/test_b.py does not exist",
        "docs/security.md: the promise untested has no tests in docs/evidence.toml",
        "docs/compliance.md: the promise empty has no tests in docs/evidence.toml",
        "docs/compliance.md: move test_one to docs/evidence.toml",
        "docs/evidence.toml: docs/security.md has no promise removed",
    ]
