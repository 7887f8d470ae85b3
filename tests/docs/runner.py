"""Runs the blocks of one page, and says where the page and the commands disagree."""

import dataclasses
import re
from collections.abc import Iterator, Mapping, Sequence

from tests.docs.comparison import first_difference
from tests.docs.page import Block, Command
from tests.docs.terminal import Terminal, visible_lines

COMMAND_SECONDS_MAX = 120


@dataclasses.dataclass(frozen=True)
class Shells:
    # By the name in the prompt.
    terminals: Mapping[str, Terminal]
    # A test has ports and directories of its own. This maps them to the ones that a reader sees.
    shown_as: Mapping[str, str] = dataclasses.field(default_factory=dict)


def _may_fail(command: Command, following: Sequence[Command]) -> bool:
    return (any(re.match(r"error\b", line) for line in command.expected)
            or any(each.text == "echo $?" for each in following[:1]))


def _check(path: str, command: Command, may_fail: bool, shells: Shells) -> str:
    if command.machine not in shells.terminals:
        raise OSError(f'this page has no shell with the prompt "{command.machine}$"')
    code, output = shells.terminals[command.machine].run(command.text, COMMAND_SECONDS_MAX)
    for actual, shown in shells.shown_as.items():
        output = re.sub(rf"{re.escape(actual)}(?!\d)", shown, output)
    printed = visible_lines(output)
    index = first_difference(command.expected, printed)
    if index is not None:
        line = command.first_output_line + index
        what = "".join(command.expected[index:index + 1]).strip()
        complaint = f"{line}: expected " + (f'"{what}"' if what else "no more output here")
    elif code != 0 and not may_fail:
        complaint = f"{command.line}: exit code {code}"
    else:
        return ""
    transcript = [*f"{command.machine}$ {command.text}".split("\n"), *printed]
    return "\n    ".join([f"{path}:{complaint}", *transcript])


def failures(path: str, blocks: Sequence[Block], shells: Shells) -> Iterator[str]:
    """Yields a report for each block that fails. It begins with "path:line: "."""
    for place, block in enumerate(blocks):
        reports, line = [], block.line
        try:
            commands = block.commands()
            for index, command in enumerate(commands):
                line = command.line
                may_fail = _may_fail(command, commands[index + 1:])
                reports.append(_check(path, command, may_fail, shells))
        except (OSError, ValueError) as error:
            yield "\n".join(filter(None, [*reports, f"{path}:{line}: {error}"]))
            yield from (f"{path}:{rest.line}: not reached" for rest in blocks[place + 1:])
            return
        if any(reports):
            yield "\n".join(filter(None, reports))
