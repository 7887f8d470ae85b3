"""Files as people save them: each is stored as meant, or refused with the option that helps."""

import csv
import gzip
import io
import itertools
import json
import subprocess
from collections.abc import Iterator

import pytest

from chaos.clusters.processes import wait_until
from shell import Shell

SAMPLE = {"ship/1": "Zoë 船 🚢", "ship/2": 'say "hi", then; go|on', "ship/3": "C:\\temp\\new",
          "ship/4": "two\n\nlines", "ship/5": "", "{tag}6": " a\tb "}
TWO = {"a/1": "x", "a/2": "y"}


def sample_texts(end: str) -> Iterator[str]:
    for delimiter, quoting in itertools.product(",;\t|", (csv.QUOTE_MINIMAL, csv.QUOTE_ALL)):
        rows = list(SAMPLE.items())
        for table in (rows, [("key", "value"), (), *rows, ("", "")],
                      [("Value ", "KEY", ""), *((value, key, "") for key, value in rows)]):
            text = io.StringIO()
            csv.writer(text, delimiter=delimiter, quoting=quoting).writerows(table)
            yield text.getvalue().replace("\r\n", end)
    objects = [{"value": value, "key": key} for key, value in SAMPLE.items()]
    for indent in None, 2, "\t":
        for values in objects, [objects]:
            parts = (json.dumps(each, indent=indent, ensure_ascii=False) for each in values)
            yield "\n \n".join(parts).replace("\n", end)


@pytest.mark.parametrize("mark, encoding, end", [
    ("", "utf-8", "\n"), ("", "utf-8", "\r"), ("", "utf-8", "\r\n"), ("\ufeff", "utf-8", "\r\n"),
    ("\ufeff", "utf-16-le", "\r\n"), ("\ufeff", "utf-16-be", "\r"), ("", "utf-16-le", "\n"),
    ("", "utf-16-be", "\n"), ("\ufeff", "utf-32-le", "\n")])
def test_every_form_gives_the_same(shell: Shell, mark: str, encoding: str, end: str) -> None:
    for text in sample_texts(end):
        (shell.folder / "in").write_bytes((mark + text).encode(encoding))
        assert shell.records("flotilla import --dry-run in") == SAMPLE, text
    assert shell.records() == {}


@pytest.mark.parametrize("content, meant", [
    (b"p\tC:\\temp\n", {"p": "C:\\temp"}),
    (b"| key | value |\n|---|---|\n| a/1 | x |\n| a/2 | y |\n", TWO),
    (b"key,\tvalue\na/1,\tx\na/2,\ty\n", TWO),
    (b"a\tone\\two\nb\t\\d+\n", {"a": "one\\two", "b": "\\d+"}),
    (b'a\t"Hi" she said\nb\t5" disk\n', {"a": '"Hi" she said', "b": '5" disk'}),
    (b'a\t"say ""hi"""\n', {"a": 'say "hi"'}),
    (b"{t}a,1\n[b],2\n", {"{t}a": "1", "[b]": "2"}),
    (b"sep=;\r\na;1,5\r\n", {"a": "1,5"}),
    (b'#TYPE Entry\r\n"Key","Value"\r\n"a/1","x"\r\n"a/2","y"\r\n\x1a', TWO),
    (b'key, value\na/1, "x"\na/2, y\n', TWO),
    (b"\xef\xbb\xbfa/1,x\n\xef\xbb\xbfa/2,y\n", TWO),
    # Exports without marks.
    (b"a\tQ:\\nWhat\n", {"a": "Q:\nWhat"}),
    (b"name\tAda\nu/1\tx\nu/2\ty\n", {"name": "Ada", "u/1": "x", "u/2": "y"}),
    (b"a\ttwo\\nlines\nb\tC:\\\\temp\n", {"a": "two\nlines", "b": "C:\\temp"}),
    (b'a\t{"n":1}\nb\t"text"\n', {"a": '{"n":1}', "b": '"text"'}),
    (b"a\t1\nkey\tvalue\n", {"a": "1", "key": "value"}),
    (b"a\t\xff\\0\n", {"a": {"base64": "/wA="}}),
])
def test_it_is_stored_as_meant(shell: Shell, content: bytes, meant: dict[str, object]) -> None:
    (shell.folder / "in").write_bytes(content)
    shell.run("flotilla import in")
    assert shell.records() == meant


@pytest.mark.parametrize("content, options, meant", [
    (b"a\t1\nb\tZo\xeb\n", "--encoding latin-1", {"a": "1", "b": "Zoë"}),
    (b'{"key":"a","value":"1"}\n{"key":"b","value":"\x80"}', "--encoding cp1252",
     {"a": "1", "b": "€"}),
    (b"a/1\t1\tx\na/2\t2\ty\n", "--value-column 3", TWO),
    (b"n,Ship,Id\n1,x,a/1\n2,y,a/2\n", "--key-column id --value-column ship", TWO),
    (b'[{"Id":7,"Name":"x"}]', "--key-column Id --value-column Name", {"7": "x"}),
    (b"Ships\n\nkey,value\na/1,x\na/2,y\n", "--skip-lines 2", TWO),
    (b"Our ships\t\n\t\na/1\tx\na/2\ty\n", "--skip-lines 1", TWO),
    (b"Fleet\tFleet\nkey\tvalue\nship\tx\n", "--skip-lines 1", {"ship": "x"}),
    (b"key,value\nstring,string\na/1,x\na/2,y\n", "--skip 1", TWO),
    (b"p\t\\\\nas\\team\n", "--format tsv", {"p": "\\\\nas\\team"}),
    (b"p\t.\\temp\n", "--format tsv", {"p": ".\\temp"}),
    (b"p\tPlan C:\\nrun\n", "--format tab", {"p": "Plan C:\nrun"}),
    (b"Title\n\nid,name\na/1,x\na/2,y\n", "--skip-lines 1 --header", TWO),
    (b"Report,2024\nid,name\na/1,x\na/2,y\n", "--skip-lines 1 --header", TWO),
    (b"value,id\nx,a/1\ny,a/2\n", "--header", TWO),
    (b"0,1\na/1,x\na/2,y\n", "--header", TWO),
    (b"Hull\tMate\r\na/1\tx\r\na/2\ty\r\n", "--header", TWO),
    (b"id,0,1\na/1,,x\na/2,,y\n", "--key-column id --value-column 1", TWO),
    (b"hull,captain\na/1,x\na/2,y\n", "--header", TWO),
    (b"id\tname\na/1\tx\na/2\ty\n", "--header", TWO),
    (b"a;1,5\nb;2,5\n", "--delimiter ';'", {"a": "1,5", "b": "2,5"}),
    (b"Ships,\na/1,x\na/2,y\n", "--skip-lines 1", TWO),
    (b'a/1, x\na/2,"y"\n', "--trim", TWO),
    (b"a/1, x\na/2, y\n", "--trim", TWO),
    (b"b\t1\na\tone\\two\n", "--format tsv", {"b": "1", "a": "one\\two"}),
    (b"b\t1\na\tone\\two\n", "--format tab", {"b": "1", "a": "one\two"}),
    (b'a\t1\nb\t"x"\n', "--no-quotes", {"a": "1", "b": '"x"'}),
    (b'a,1\nb,"x\nc,3\n', "--no-quotes", {"a": "1", "b": '"x', "c": "3"}),
])
def test_a_doubt_stores_nothing_and_names_its_option(
        shell: Shell, content: bytes, options: str, meant: dict[str, object]) -> None:
    (shell.folder / "in").write_bytes(content)
    for command in "flotilla import in", "cat in | flotilla import":
        assert options.split()[0] in shell.run(command, code=2).stderr
    assert shell.records() == {}
    shell.run(f"flotilla import in {options}")
    assert shell.records() == meant


@pytest.mark.parametrize("content, cause", [
    (gzip.compress(b"a,1\n", mtime=0), "compressed"),
    (b"PK\x03\x04\x14\0", "workbook"),
    (b'[{"key":"a","value":"1"},', "is not closed"),
    (b'[["a","1"]]', "expected a JSON object"),
    (b"{'key': 'a', 'value': '1'}\n", "not a JSON object"),
    (b"a\t1\nb\t\\N\n", "NULL"),
    (b"a,1\n,2\n", "key is empty"),
    (b"key,value\na,1\nkey,value\nb,2\n", "second time"),
    (b"a\t1\nb\t2\nc\t3\n" + "d\t4\n".encode("utf-16-le"), "encoding"),
    ("a\t1\nb\t2".encode("utf-16")[:-1], "UTF-16"),
])
def test_a_broken_file_stores_nothing(shell: Shell, content: bytes, cause: str) -> None:
    (shell.folder / "in").write_bytes(content)
    assert cause in shell.run("flotilla import in", code=2).stderr
    assert shell.records() == {}


def test_the_format_tab_guesses_nothing(shell: Shell) -> None:
    (shell.folder / "in").write_text('key\tvalue\nb\tC:\\temp\na\t"x"\t\n')
    shell.run("flotilla import in --format tab")
    assert shell.records() == {"key": "value", "b": "C:\temp", "a": '"x"\t'}


def test_the_advice_leads_past_a_malformed_line(shell: Shell) -> None:
    (shell.folder / "in").write_text("a/1\tx\n\nbroken\na/2\ty\n")
    assert "--skip 2 leaves it out" in shell.run("flotilla import in", code=2).stderr
    shell.run("flotilla import in --skip 2")
    assert shell.records() == TWO


@pytest.mark.parametrize("start", ["a\\t", 'a,"', '{"key":"', '[{"key":"'])
def test_an_endless_line_is_refused(shell: Shell, start: str) -> None:
    command = f"(printf '{start}'; tr '\\0' x </dev/zero) | flotilla import"
    assert "too long" in shell.run(command, code=2).stderr


def test_characters_and_line_ends_may_straddle_reads(shell: Shell) -> None:
    meant = {f"k{i}": "🚢\r\n" * (i % 23) for i in range(9000)}
    text = "".join(f'{key},"{value}"\r\n' for key, value in meant.items())
    (shell.folder / "in").write_bytes(text.encode("utf-16"))
    shell.run("dd if=in bs=4093 | flotilla import")
    assert shell.records() == meant


def test_records_of_an_open_pipe_are_stored_as_they_come(shell: Shell) -> None:
    with subprocess.Popen(["flotilla", "import"], env=shell.environment, bufsize=0,
                          stdin=subprocess.PIPE) as importer:
        importer.stdin.write(b"a/1\tx\na/")
        wait_until(lambda: shell.records() == {"a/1": "x"}, "the first record is stored")
        importer.stdin.write(b"2\ty\n")
        wait_until(lambda: shell.records() == TWO, "the second record is stored")
        importer.stdin.write(b"p\tC:\\temp\n")
    assert importer.returncode == 2, "a late doubt stops it"
    assert shell.records() == TWO
