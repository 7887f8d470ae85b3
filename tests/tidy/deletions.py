"""Every source that removes files is listed in the manual, with the proof that it may."""

import re
from collections.abc import Iterator

from check import Check
from source_tree import Finding, SourceTree

PAGE = "docs/reference/deletions.md"
NOT_THE_PRODUCT = ("bench/", "chaos/", "client/examples/", "tests/")
REMOVAL = re.compile(
    r"(?:\.|->)(?:RemoveTree|RemoveGradually|RemoveDir|RemoveFile|Truncate)\("
    # Many classes have a Remove, so this one is known by its object.
    r"|(?i:disk|store|leaving|maker|checkpoints)\w*(?:\(\))?(?:\.|->)Remove\("
    r"|\b(?:unlink|unlinkat|rmdir|remove_all|f?truncate|DestroyDB)\("
    r"|(?:\bfs|\bfilesystem|(?<!\w))::remove\(")


def find_unlisted(tree: SourceTree) -> Iterator[Finding]:
    page = tree.by_path.get(PAGE)
    listed = re.findall(r"`(\w+/[\w/.]*)`", page.text) if page else []
    for file in tree.cpp:
        if not file.path.startswith((*NOT_THE_PRODUCT, *listed)):
            for line, match in file.matches_in_code(REMOVAL):
                yield file.finding(line, f"{match.group(0)}: say in {PAGE} why this may delete")


CHECKS = [
    Check(
        "sources that delete files are listed with their proof",
        find_unlisted,
        bad=[
            {"node/a.cc": "env.disk.RemoveTree(dir);\n", PAGE: "| `node/b.cc` |\n"},
            {"backup/a.cc": "store_.Remove(name);\n"},
            {"storage/a.cc": "file->Truncate(0);\n"},
            {"cli/a.cc": "::unlink(path);\n"},
            {"cli/a.cc": "fs::remove(path);\n"},
        ],
        good=[
            {"node/a.cc": "env.disk.RemoveTree(dir);\n", PAGE: "| `node/a.cc` |\n"},
            {"node/a.cc": "usage_.Remove(user);\nstd::remove(a, b, c);  // no unlink()\n"},
            {"tests/a.cc": "disk.Remove(path);\n"},
        ],
    ),
]
