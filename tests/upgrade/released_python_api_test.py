"""The Python library keeps the names and signatures that a release has offered.

tests/golden/python_api.txt lists them, one a line. The library may add names and optional
parameters. A run with FLOTILLA_UPDATE_GOLDEN=1 adds to the list, and keeps every line that it has.
"""

import enum
import inspect
import os
import pathlib
import re
from collections.abc import Callable, Iterator
from inspect import Parameter

import flotilla

GOLDEN = pathlib.Path(__file__).resolve().parents[1] / "golden" / "python_api.txt"
PROTOCOLS = {"__enter__", "__exit__", "__aenter__", "__aexit__", "__iter__", "__next__",
             "__aiter__", "__anext__", "__bool__", "__await__"}
# Only the library makes these, so their constructors are its own matter.
NOT_CONSTRUCTED = ("Condition", "Leadership", "Lease", "Lock", "Op", "Tx", "Watch")


def short(annotation: object) -> str:
    """Leaves out the modules, which are private or differ between versions of Python."""
    text = annotation if isinstance(annotation, str) else inspect.formatannotation(annotation)
    return re.sub(r"\b(\w+\.)+|[~']", "", text)


def forms_of(name: str, function: Callable[..., object]) -> Iterator[str]:
    """One line for the required parameters and the result, and one for each optional parameter."""
    signature = inspect.signature(function)
    required = []
    for position, each in enumerate(signature.parameters.values()):
        bare = each.replace(annotation=Parameter.empty)
        is_keyword = each.kind in (Parameter.KEYWORD_ONLY, Parameter.VAR_KEYWORD)
        if each.default is Parameter.empty:
            required.append(f"{bare}=" if each.kind == Parameter.KEYWORD_ONLY else str(bare))
        elif not each.name.startswith("_"):
            yield f"{name} takes {bare}" + ("" if is_keyword else f" at {position}")
    prefix = "async " * inspect.iscoroutinefunction(function)
    yield f"{name} is {prefix}({', '.join(required)}) -> {short(signature.return_annotation)}"


def facts_of(kind: type) -> Iterator[str]:
    name = kind.__name__
    public = [base for base in kind.__mro__[1:] if base.__name__ in flotilla.__all__]
    # What a public base class offers is listed under that class.
    own = [base for base in kind.__mro__ if base.__module__.startswith("flotilla")
           and not any(issubclass(other, base) for other in public)]
    for base in kind.__mro__[1:]:
        if base in public or issubclass(base, (Exception, enum.Enum, tuple)):
            yield f"{name} derives from {base.__name__}"
    members = {member for base in own for member in (*vars(base), *inspect.get_annotations(base))}
    for base in own:
        for targets in re.findall(r"^ +(self\.[^=(\n]*)=", inspect.getsource(base), re.MULTILINE):
            members.update(re.findall(r"self\.(\w+)", targets))
    if issubclass(kind, enum.Enum):
        members = set(kind.__members__)
    elif "__init__" in members and not name.endswith(NOT_CONSTRUCTED):
        yield from forms_of(name, kind)
    for member in members:
        if member.startswith("_") and member not in PROTOCOLS:
            continue
        if inspect.isroutine(value := getattr(kind, member, None)):
            yield from forms_of(f"{name}.{member}", value)
        else:
            yield f"{name}.{member}"


def test_all_that_a_release_has_offered_is_still_there() -> None:
    found = {fact for name in flotilla.__all__ for fact in facts_of(getattr(flotilla, name))}
    promised = set(GOLDEN.read_text().splitlines())
    if os.environ.get("FLOTILLA_UPDATE_GOLDEN"):
        GOLDEN.write_text("".join(f"{line}\n" for line in sorted(promised | found)))
    assert promised
    assert promised - found == set()
