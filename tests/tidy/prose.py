"""Rules for Markdown: prose is wrapped and uses the field's words, and what it names exists."""

import collections
import fnmatch
import posixpath
import re
from collections.abc import Iterator

from check import Check
from source_tree import Finding, SourceFile, SourceTree

COLUMNS_MAX = 100

FENCE = re.compile(r"\s*(`{3,}|~{3,})([^`]*)$")
SOURCE_PATH = re.compile(r"`(([\w.-]+)/[\w./*-]*\.(?:h|cc|py|proto))`")
HEADING = re.compile(r"#{1,6} +(.*)")
LINK_TO_HEADING = re.compile(r"\]\(([^)#\s:]*)#([^)\s]+)\)")
LINK_TARGET = re.compile(r"\]\([^)\s]*\)")
CODE_SPAN = re.compile(r"`[^`]*`")

# These pages explain the code, and need the words of its identifiers.
DEVELOPER_PAGES = ("docs/architecture.md", "docs/chaos.md", "docs/decisions/", "docs/formats.md",
                   "docs/history-format.md", "docs/soak.md", "docs/testing.md")
# A private word, and the field's word for it. Words that also have an ordinary use, such as
# "directory" and "point", are listed only in phrases that cannot be meant in that way.
PRIVATE_WORDS = {
    r"directory's (?:leader|Raft group|shard)|leader of the directory": "metadata shard",
    r"folders?": "directory",
    r"founders?|founding|founds": "initial nodes, bootstrap",
    r"(?<!certificate )authorit(?:y|ies)": "CA",
    r"certificate's end": "expiry",
    r"keys? (?:stays?|go|goes)(?=[.,;:]| \|)": "has no TTL, expires",
    r"key's deadline|keys? (?:has|have|with|without) (?:a )?deadlines?": "expiry time, TTL",
    r"fair shares?": "rate limits and quotas",
    r"(?:new|newest|oldest|earlier|kept|last) points?(?! in time)": "restore point",
    r"silent": "unresponsive",
    r"the tool": "the CLI",
    r"mend(?:s|ed|ing)?": "fix",
    r"census": "index record",
    r"doubts": "ambiguities",
    r"obstacles?": "blocker",
    r"shortfalls?": "unplaced replica",
}


def markdown_lines(tree: SourceTree) -> Iterator[tuple[SourceFile, int, str]]:
    """Yields every Markdown line outside fenced code, with its file and number."""
    for file in tree.files:
        if not file.path.endswith(".md"):
            continue
        open_fence = ""
        for number, line in enumerate(file.lines, start=1):
            fence = FENCE.match(line)
            if open_fence:
                if fence and fence[1].startswith(open_fence) and not fence[2].strip():
                    open_fence = ""
            elif fence:
                open_fence = fence[1]
            else:
                yield file, number, line


def find_long_lines(tree: SourceTree) -> Iterator[Finding]:
    for file, number, line in markdown_lines(tree):
        if len(line) > COLUMNS_MAX and not line.lstrip().startswith("|"):
            yield file.finding(number, f"{len(line)} columns; the limit is {COLUMNS_MAX}")


def find_stale_paths(tree: SourceTree) -> Iterator[Finding]:
    """Checks paths that begin with a top-level folder. A glob must match at least one file."""
    folders = {file.folder for file in tree.files}
    for file, number, line in markdown_lines(tree):
        for path, folder in SOURCE_PATH.findall(line):
            if folder in folders and not fnmatch.filter(tree.by_path, path):
                yield file.finding(number, f"no such file: {path}")


def prose_by_page(tree: SourceTree) -> dict[SourceFile, str]:
    """The text of each page with its fenced code left empty, so that lines keep their numbers."""
    pages: dict[SourceFile, list[str]] = collections.defaultdict(list)
    for file, number, line in markdown_lines(tree):
        pages[file] += [""] * (number - 1 - len(pages[file])) + [line]
    return {file: "\n".join(lines) for file, lines in pages.items()}


def anchors_of(prose: str) -> set[str]:
    """The anchors that GitHub gives to the headings. It numbers the repeats of a heading."""
    counts = collections.Counter(
        re.sub(r"[^\w -]", "", LINK_TARGET.sub("", heading[1]).strip().lower()).replace(" ", "-")
        for heading in map(HEADING.match, prose.split("\n")) if heading)
    return {f"{name}-{repeat}" if repeat else name
            for name, count in counts.items() for repeat in range(count)}


def find_missing_headings(tree: SourceTree) -> Iterator[Finding]:
    """A link to a page that does not exist is left to house.py."""
    pages = prose_by_page(tree)
    anchors = {file.path: anchors_of(prose) for file, prose in pages.items()}
    for file, prose in pages.items():
        for link in LINK_TO_HEADING.finditer(prose):
            page = posixpath.join(posixpath.dirname(file.path), link[1]) if link[1] else file.path
            known = anchors.get(posixpath.normpath(page))
            if known is not None and link[2] not in known:
                yield file.finding(prose.count("\n", 0, link.start()) + 1,
                                   f"no such heading: {link[1]}#{link[2]}")


def find_private_words(tree: SourceTree) -> Iterator[Finding]:
    """Code and link targets may hold any word, because identifiers and file names are stable."""
    for file, prose in prose_by_page(tree).items():
        is_manual = file.path == "README.md" or file.path.startswith("docs/")
        if not is_manual or file.path.startswith(DEVELOPER_PAGES):
            continue
        for markup in (CODE_SPAN, LINK_TARGET):
            prose = markup.sub(lambda match: re.sub(r".", "`", match[0]), prose)
        # A phrase may continue on the next line.
        one_line = prose.replace("\n", " ")
        for private, plain in PRIVATE_WORDS.items():
            for word in re.finditer(rf"\b(?:{private})\b", one_line, re.IGNORECASE):
                yield file.finding(prose.count("\n", 0, word.start()) + 1,
                                   f'instead of "{word[0]}", write: {plain}')


_FULL = "x" * COLUMNS_MAX
_SOURCES = {"raft/core/log.h": ""}

CHECKS = [
    Check(
        "prose in Markdown is wrapped",
        find_long_lines,
        bad=[
            {"README.md": f"{_FULL}x\n"},
            {"docs/a.md": f"```sh\nmake\n```\n- {_FULL}\n"},
        ],
        good=[
            {"docs/a.md": f"{_FULL}\n\n| {_FULL} |\n\n  ```sh\n  {_FULL}\n  ```\n"},
            {"docs/a.md": f"````\n```\n{_FULL}x\n```\n````\n"},
            {"docs/a.txt": f"{_FULL}x\n"},
        ],
    ),
    Check(
        "source files named in Markdown exist",
        find_stale_paths,
        bad=[
            {**_SOURCES, "README.md": "See `raft/log.h`.\n"},
            {**_SOURCES, "docs/a.md": "| `raft/core/log.h` | `raft/core/log.proto` |\n"},
            {**_SOURCES, "docs/a.md": "See `raft/log_*.cc`.\n"},
        ],
        good=[
            {**_SOURCES, "docs/a.md": "See `raft/core/log.h` and `raft/core/*.h`.\n"},
            {**_SOURCES, "docs/a.md": "`flotilla/client.h`, `other.h` and `raft/<name>.cc`\n"},
        ],
    ),
    Check(
        "links lead to headings that exist",
        find_missing_headings,
        bad=[
            {"docs/a.md": "# A\n[b](#b)\n"},
            {"README.md": "[a](docs/a.md#add)\n", "docs/a.md": "## Add a node\n"},
            {"docs/x/a.md": "[b](../b.md#c)\n", "docs/b.md": "# B\n```sh\n# c\n```\n"},
            {"docs/a.md": "# A\n[second](#a-1)\n"},
        ],
        good=[
            {"docs/a.md": "# A\n## A\n[first](#a) [second](#a-1)\n"},
            {"docs/x/a.md": "[b](../b.md#the-nodes---join-in-c)\n",
             "docs/b.md": "### The node's `--join`, in [C++](c.md)\n"},
            {"docs/a.md": "[b](https://example.org/b.md#c) [c](c.h#L1)\n```\n[d](#d)\n```\n"},
        ],
    ),
    Check(
        "the manual uses the words of the field",
        find_private_words,
        bad=[
            {"README.md": "Founders need an empty disk.\n"},
            {"docs/a.md": "Ask the directory's\nleader.\n"},
            {"docs/a.md": "| `ttl` | without it the key stays |\n"},
            {"docs/alerts/a.md": "Keep `a`, [the folder](b.md) and `c`.\n"},
            {"docs/a.md": "Trust the authority.\n"},
        ],
        good=[
            {"docs/a.md": "`3:silent`, `--scratch\nFOLDER`, [a](b.md#folders)\n```\nfolder\n```\n"},
            {"docs/a.md": "A certificate\nauthority. The data directory is silently amended.\n"},
            {"docs/a.md": "The newest restore point. The keys stay in one shard.\n"},
            {"docs/formats.md": "the census\n", "CONTRIBUTING.md": "a folder\n"},
        ],
    ),
]
