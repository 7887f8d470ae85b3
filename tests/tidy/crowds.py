"""Limits on what a reader meets side by side: files in a folder, methods in a class."""

import collections
import posixpath
import re
from collections.abc import Iterator

from check import Check
from sizes import without_directives
from source_tree import Finding, SourceTree

FOLDER_FILES_MAX = 45
CLASS_METHODS_MAX = 50

CLASS = re.compile(r"(?<!enum )\b(?:class|struct)\s+(?:[A-Z_]+\s+)?([\w:]+)[^;{}()]*\{")
TEMPLATE_ARGUMENTS = re.compile(r"<[^<>]*>")
# A name and its parameters in front of any initial value. Names in capitals are macros.
METHOD = re.compile(r"\boperator\b|^[^=(]*\b\w*[a-z]\w*\s*\(")
NO_MEMBER = re.compile(r"\b(using|friend|static_assert|delete)\b")


def find_crowded_folders(tree: SourceTree) -> Iterator[Finding]:
    counts = collections.Counter(map(posixpath.dirname, tree.by_path))
    for folder, count in counts.items():
        if count > FOLDER_FILES_MAX:
            yield Finding(folder, 1, f"{count} files; the limit is {FOLDER_FILES_MAX}")


def declarations(code: str, start: int) -> Iterator[str]:
    """Yields the members of the class whose body begins at `start`, without their own bodies."""
    depth = 0
    for match in re.compile(r"[{};]").finditer(code, start):
        if depth == 0:
            yield code[start:match.start()]
        depth += {"{": 1, "}": -1, ";": 0}[match.group(0)]
        start = match.end()
        if depth < 0:
            return


def is_method(declaration: str) -> bool:
    while TEMPLATE_ARGUMENTS.search(declaration):
        declaration = TEMPLATE_ARGUMENTS.sub("", declaration)
    return bool(METHOD.search(declaration)) and not NO_MEMBER.search(declaration)


def find_crowded_classes(tree: SourceTree) -> Iterator[Finding]:
    for file in tree.cpp:
        code = without_directives(file.code)
        for match in CLASS.finditer(code):
            count = sum(map(is_method, declarations(code, match.end())))
            if count > CLASS_METHODS_MAX:
                yield file.finding(file.line_of(match.start()), f"{match.group(1)} has {count} "
                                   f"methods; the limit is {CLASS_METHODS_MAX}")


_FILES = {f"raft/{number}.h": "" for number in range(FOLDER_FILES_MAX)}
_METHODS = "  void Step(int a = 0);\n" * CLASS_METHODS_MAX

CHECKS = [
    Check(
        "no folder has too many files",
        find_crowded_folders,
        bad=[{**_FILES, "raft/CMakeLists.txt": ""}],
        good=[{**_FILES, "raft/roles/a.h": ""}],
    ),
    Check(
        "no class has too many methods",
        find_crowded_classes,
        bad=[
            {"raft/a.h": f"class Log final : public B {{\n{_METHODS}  ~Log();\n}};\n"},
            {"tests/a.cc": f"struct Log {{\n  int size() const {{ return 1; }}\n{_METHODS}}};\n"},
        ],
        good=[
            {"raft/a.h": f"class Log {{\n{_METHODS}  std::function<void(int)> done_;\n"
                         "  int size_ ABSL_GUARDED_BY(mu_) = Size();\n"
                         "  struct Part {\n    void Step();\n  };\n};\nvoid Step();\n"},
        ],
    ),
]
