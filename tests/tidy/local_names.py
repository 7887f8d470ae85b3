"""Names that are local to a source must differ within a target, which a unity build joins.

Two variables or classes of one name do not compile there. Two functions may become overloads of
each other, and a call would then change its meaning without any error.
"""

import collections
import posixpath
import re
import typing
from collections.abc import Iterator

from check import Check
from sizes import without_directives
from source_tree import Finding, SourceFile, SourceTree

NAMESPACE = re.compile(r"\s*(?:inline\s+)?namespace\b\s*([\w:]*)\s*$")
ANGLE_BRACKETS = re.compile(r"(?<!operator)<[^<>]*>")
TYPE = re.compile(r"\s*(?:template\s*)?(?:class|struct|union|enum(?:\s+class)?|using|concept"
                  r"|namespace)\s+(\w+)\s*(?:$|=|final\b|:(?!:))")
# The last word in front of the parameters, the bounds or the initial value. It follows a type, so
# it is neither a macro's call nor a member that is defined outside of its class.
FUNCTION_OR_VARIABLE = re.compile(r"[^=(\[]*[\w*&]\s+[*&]*(\w+)\s*(?:$|[=(\[])")
NO_DEFINITION = re.compile(r"\s*(using|namespace|static_assert|extern)\b|[^(]*\boperator\b")
TARGET = re.compile(r"^\w+\((\w+)\s([^)]*)", re.MULTILINE)


def declarations(code: str) -> Iterator[tuple[tuple[str, ...], int, str]]:
    """Yields the namespaces, the offset and the head of each declaration at namespace scope."""
    namespaces: list[str] = []
    start = depth = 0
    for match in re.finditer(r"[{};]", code):
        head, token = code[start:match.start()], match.group(0)
        start = match.end()
        if depth > 0:
            depth += {"{": 1, "}": -1, ";": 0}[token]
        elif token == "}":
            del namespaces[-1:]
        elif token == "{" and (opened := NAMESPACE.match(head)):
            namespaces.append(opened.group(1))
        else:
            depth = int(token == "{")
            yield tuple(namespaces), match.start() - len(head.lstrip()), head


def name_in(head: str) -> str | None:
    head = re.sub(r"\[\[.*?\]\]", "", head)
    while ANGLE_BRACKETS.search(head):
        head = ANGLE_BRACKETS.sub(" ", head)
    found = TYPE.match(head) or not NO_DEFINITION.match(head) and FUNCTION_OR_VARIABLE.match(head)
    return found.group(1) if found else None


class Definition(typing.NamedTuple):
    path: str
    line: int
    head: str

    def repeats_alias(self, other: "Definition") -> bool:
        """C++ allows the same alias twice."""
        return self.head.startswith(("using ", "namespace ")) and self.head == other.head


def local_names(file: SourceFile) -> dict[str, Definition]:
    """What anonymous namespaces, `static` and namespace aliases define, by qualified name."""
    names: dict[str, Definition] = {}
    for namespaces, offset, head in declarations(without_directives(file.code)):
        name = name_in(head)
        if name and ("" in namespaces or head.split()[0] in ("static", "namespace")):
            names.setdefault("::".join(filter(None, (*namespaces, name))),
                             Definition(file.path, file.line_of(offset), head.strip()))
    return names


def targets(tree: SourceTree) -> Iterator[list[SourceFile]]:
    for cmake in tree.files:
        folder, name = posixpath.split(cmake.path)
        for call in TARGET.finditer(cmake.text) if name == "CMakeLists.txt" else ():
            paths = [posixpath.normpath(posixpath.join(folder, word))
                     for word in call.group(2).split() if word.endswith(".cc")]
            yield [tree.by_path[path] for path in paths if path in tree.by_path]


def find_shared_names(tree: SourceTree) -> Iterator[Finding]:
    for sources in targets(tree):
        known: dict[str, Definition] = {}
        for file in sources:
            for name, definition in local_names(file).items():
                first = known.setdefault(name, definition)
                if first is not definition and not definition.repeats_alias(first):
                    yield file.finding(definition.line, f"{first.path} also defines {name}")


def find_hidden_functions(tree: SourceTree) -> Iterator[Finding]:
    """A local function hides one of a header from the later sources of its group."""
    declared = collections.defaultdict(set)
    for header in (file for file in tree.cpp if file.is_header):
        for namespaces, _, head in declarations(without_directives(header.code)):
            if "(" in head and (name := name_in(head)):
                declared[name].add("::".join((*namespaces, "")))
    for sources in targets(tree):
        for file in sources:
            for qualified, definition in local_names(file).items():
                name = qualified.rpartition("::")[2]
                if not any(map(qualified.startswith, declared[name])):
                    continue
                call = re.compile(rf"(?<![\w.:>]){name}\(")
                for other in sources:
                    if other is not file and call.search(other.code):
                        yield file.finding(definition.line, f"{name} is also declared in a header, "
                                           f"and may hide that one from {other.path}")
                        break


def _target_of(first: str, second: str) -> dict[str, str]:
    return {"kv/CMakeLists.txt": "flotilla_library(kv\n  SOURCES a.cc\n  b.cc)\n",
            "kv/a.cc": first, "kv/b.cc": second}


_LOCAL = "namespace kv {\nnamespace {\n%s\n}\n}\n"
_HEADER = {"kv/size.h": "namespace kv {\nint Size(int a);\n}\n"}

CHECKS = [
    Check(
        "local names differ within a target",
        find_shared_names,
        bad=[
            _target_of(_LOCAL % "void Put(int a) {}", _LOCAL % "Or<int> Put(long a) { return 1; }"),
            _target_of(_LOCAL % "constexpr int kMax = 1;", _LOCAL % "const char kMax[] = {1};"),
            _target_of(_LOCAL % "struct Rig : Base {};", _LOCAL % "using Rig = int;"),
            _target_of(_LOCAL % "using Ids = Set<int>;", _LOCAL % "using Ids = Set<long>;"),
            _target_of("namespace wire = tool::v1;", "namespace wire = peer::v1;"),
            _target_of("static int Size() { return 1; }", "namespace { int Size(int); }"),
        ],
        good=[
            _target_of(_LOCAL % "struct A { int Size(); };", _LOCAL % "struct B { int Size(); };"),
            _target_of(_LOCAL % "TEST(A, B) { int a; }", _LOCAL % "TEST(A, C) { int a; }"),
            _target_of(_LOCAL % "using testing::Eq;", _LOCAL % "using testing::Eq;"),
            _target_of(_LOCAL % "using Ids = Set<int>;", _LOCAL % "using Ids = Set<int>;"),
            _target_of(_LOCAL % "int Size();", "namespace node { namespace { int Size(); } }"),
            {"kv/CMakeLists.txt": "flotilla_library(a SOURCES a.cc)\nflotilla_test(b b.cc)\n",
             "kv/a.cc": _LOCAL % "int Size();", "kv/b.cc": _LOCAL % "int Size();"},
        ],
    ),
    Check(
        "local names hide no function that another source of the target calls",
        find_hidden_functions,
        bad=[{**_target_of(_LOCAL % "int Size(long a) {}", _LOCAL % "int b = Size(1);"),
              **_HEADER}],
        good=[{**_target_of(_LOCAL % "int Size(long a) {}", _LOCAL % "int b = c.Size();"),
               **_HEADER}],
    ),
]
