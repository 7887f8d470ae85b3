"""Reads the command blocks of a Markdown page."""

import dataclasses
import re

_FENCE = re.compile(r"( *)(`{3,})([^`]*)")
_PROMPT = re.compile(r"([a-z][a-z0-9]*|)\$ (.*)")
_SAVE_AS = re.compile(r"Save this as `([\w.-]+)`.*:")
_SHELLS = ("console", "sh", "bash", "shell")


@dataclasses.dataclass
class Command:
    line: int
    # The name in the prompt; empty for a plain "$ ".
    machine: str
    text: str
    expected: list[str] = dataclasses.field(default_factory=list)

    @property
    def first_output_line(self) -> int:
        return self.line + self.text.count("\n") + 1


@dataclasses.dataclass
class Block:
    # The line of the opening fence.
    line: int
    language: str
    # The last "## " heading before the block.
    section: str
    # The name of the file that the page tells its reader to save the block as, if any.
    file: str
    lines: list[str] = dataclasses.field(default_factory=list)

    def commands(self) -> list[Command]:
        """Raises ValueError if the block does not begin with a command."""
        if self.file:
            script = [f"cat >{self.file} <<'END_OF_FILE'", *self.lines, "END_OF_FILE"]
            return [Command(self.line, "", "\n".join(script))]
        if not self.lines or not _PROMPT.fullmatch(self.lines[0]):
            raise ValueError('a console block begins with a command, as in "$ flotilla get a"')
        commands: list[Command] = []
        for number, line in enumerate(self.lines, start=self.line + 1):
            unanswered = bool(commands) and not commands[-1].expected
            if unanswered and (line == ">" or line.startswith("> ")):
                commands[-1].text += "\n" + line[2:]
            elif unanswered and commands[-1].text.endswith("\\"):
                commands[-1].text += "\n" + line
            elif prompt := _PROMPT.fullmatch(line):
                commands.append(Command(number, prompt[1], prompt[2]))
            else:
                commands[-1].expected.append(line)
        return commands


def shell_blocks(text: str) -> list[Block]:
    blocks: list[Block] = []
    section, file, opening = "", "", None
    for number, line in enumerate(text.splitlines(), start=1):
        fence = _FENCE.fullmatch(line)
        if opening is None:
            if fence:
                opening = fence
                blocks.append(Block(number, fence[3].strip(), section, file))
            elif line.startswith("## "):
                section = line[3:]
            if line:
                file = save[1] if (save := _SAVE_AS.search(line)) else ""
        elif fence and fence[2].startswith(opening[2]) and not fence[3].strip():
            opening = None
        else:
            blocks[-1].lines.append(line.removeprefix(opening[1]))
    return [block for block in blocks if block.language in _SHELLS or block.file]
