# SPDX-License-Identifier: Apache-2.0
"""Converts the repository's documents into the input of MkDocs, and checks their links.

The documents are CommonMark with tables, so that they read the same in a checkout. The parser of MkDocs nests lists
differently, so markdown-it renders everything but the headings, from which MkDocs builds its tables of contents.
The site mirrors the repository's folders. A source file that a document links to becomes a page with its listing.
"""

import collections
import functools
import html
import posixpath
import re
import shutil
import urllib.parse

import markdown_it
import pygments
import pygments.formatters
import pygments.lexers
import pygments.util

COPIED = (".svg", ".png", "/openapi.json")  # browsers and other tools need these files as they are
LINK = re.compile(r'(<(?:a|img)\b[^>]*?\b(?:href|src)=")([^"]*)')


@functools.cache
def lexer_for(language):
    try:
        return pygments.lexers.get_lexer_by_name(language)
    except pygments.util.ClassNotFound:
        return pygments.lexers.TextLexer()


def listing(code, language):
    lexer = lexer_for(language)
    marked = pygments.highlight(code, lexer, pygments.formatters.HtmlFormatter(nowrap=True))
    return f'<div class="highlight language-{lexer.aliases[0]}"><pre><code>{marked}</code></pre></div>\n'


def render_code(_renderer, tokens, index, _options, _env):
    return listing(tokens[index].content, tokens[index].info or "text")


PARSER = markdown_it.MarkdownIt("commonmark").enable("table")
PARSER.add_render_rule("fence", render_code)
PARSER.add_render_rule("code_block", render_code)


def render(text):
    """Returns the document for MkDocs, and the anchors of its headings, which are those that GitHub generates."""
    tokens = PARSER.parse(text)
    starts = [i for i, token in enumerate(tokens) if token.type == "heading_open" and token.level == 0]
    used = collections.Counter()
    anchors, parts = set(), []
    for start, stop in zip(starts, [*starts[1:], len(tokens)]):
        heading = tokens[start + 1]
        words = "".join(child.content for child in heading.children if child.type in ("text", "code_inline"))
        slug = re.sub(r"[^\w -]", "", words.lower()).replace(" ", "-")
        anchor = f"{slug}-{used[slug]}" if used[slug] else slug
        used[slug] += 1
        anchors.add(anchor)
        body = PARSER.renderer.render(tokens[start + 3 : stop], PARSER.options, {})
        parts.append(f"{'#' * int(tokens[start].tag[1])} {heading.content} {{#{anchor}}}\n\n<div>\n{body}</div>\n\n")
    return "".join(parts), anchors


def url_of(name):
    """Returns the location on the site of a file of the repository."""
    if name.endswith(COPIED):
        return name
    return re.sub(r"(^|/)README$", r"\1index", name.removesuffix(".md")) + ".html"


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def stage_linked_file(root, name, out):
    if name.endswith(COPIED):
        (out / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(root / name, out / name)
    else:
        suffix = posixpath.splitext(name)[1]
        code = listing((root / name).read_text(), {".h": "c"}.get(suffix, suffix[1:] or "text"))
        write(out / f"{name}.md", f"---\ntitle: {name}\n---\n# `{name}`\n\n{code}")


def stage(root, names, generated, out):
    """Writes the documents in names, and the files that they link to, below out. generated maps names to the Markdown
    that is appended to them. Returns the problems as lines of text."""
    problems = [f"{name}: it is in the navigation, but does not exist" for name in names if not (root / name).is_file()]
    documents = {str(path.relative_to(root)) for path in (*root.glob("*.md"), *root.glob("docs/**/*.md"))}
    problems += [f"{name}: add it to the navigation in docs/site/mkdocs.yml" for name in sorted(documents - set(names))]
    texts = {name: (root / name).read_text() for name in names if (root / name).is_file()}
    problems += [f"{name}: it must start with its title" for name, text in texts.items() if not text.startswith("# ")]
    rendered = {name: render(f"{text}\n{generated.get(name, '')}") for name, text in texts.items()}
    # A checkout lacks the generated headings, so no document may link to them.
    anchors = {name: render(texts[name])[1] if name in generated else page[1] for name, page in rendered.items()}
    linked = set()

    def relink(name, link):
        url = urllib.parse.urlsplit(html.unescape(link))
        if url.scheme or (not url.path and url.fragment in rendered[name][1]):
            return link
        target = posixpath.normpath(posixpath.join(posixpath.dirname(name), url.path)) if url.path else name
        if (root / target).is_dir():
            target += "/README.md"
        if target.startswith(("../", "/")) or not (root / target).is_file():
            problems.append(f"{name}: broken link {link}: {target} does not exist")
        elif url.fragment and url.fragment not in anchors.get(target, ()):
            problems.append(f"{name}: broken link {link}: {target} has no such heading")
        elif target.endswith(".md") and target not in texts:
            problems.append(f"{target}: add it to the navigation in docs/site/mkdocs.yml")
        elif target not in texts:
            linked.add(target)
        return posixpath.relpath(url_of(target), posixpath.dirname(name) or ".") + (url.fragment and f"#{url.fragment}")

    for name, (page, _) in rendered.items():
        title = texts[name].partition("\n")[0].removeprefix("# ").replace("`", "").replace("'", "''")
        page = LINK.sub(lambda match, name=name: match[1] + relink(name, match[2]), page)
        write(out / name, f"---\ntitle: '{title}'\n---\n{page}")
    for name in linked:
        stage_linked_file(root, name, out)
    return problems
