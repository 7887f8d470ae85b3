"""The tree is text, but for the pictures of the console, which `make console-pictures` takes."""

from collections.abc import Iterator

from check import Check
from source_tree import Finding, SourceTree

PICTURES = ("docs/console-overview.png", "docs/console-phone.png", "docs/console-slow.png")
PICTURE_BYTES_MAX = 99_999
PNG = b"\x89PNG\r\n\x1a\n"


def find_binary_files(tree: SourceTree) -> Iterator[Finding]:
    for path, content in tree.binaries.items():
        if path not in PICTURES or not content.startswith(PNG):
            yield Finding(path, 1, "a binary file: keep it as text, or have the build make it")
        elif len(content) > PICTURE_BYTES_MAX:
            yield Finding(path, 1, f"{len(content)} bytes; the limit is {PICTURE_BYTES_MAX}")


CHECKS = [
    Check(
        "no file is binary but three small pictures",
        find_binary_files,
        bad=[
            {"docs/console-keys.png": PNG},
            {PICTURES[0]: b"\xff"},
            {PICTURES[0]: PNG.ljust(PICTURE_BYTES_MAX + 1)},
        ],
        good=[{"docs/a.md": "text", **{path: PNG.ljust(PICTURE_BYTES_MAX) for path in PICTURES}}],
    ),
]
