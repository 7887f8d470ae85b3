"""The Protocol Buffers encoding of the messages in _schema.

Code from protoc works only with some versions of the protobuf package, and registers its messages
for the whole process, where they collide with a program's own stubs. So the library uses neither.
"""

from typing import Any, NamedTuple

from ._schema import MESSAGES

# A message to send. A field that is None is left out, and one that is zero is sent.
Fields = dict[str, Any]

_VARINT, _LENGTH = 0, 2
_FIXED_BYTES = {1: 8, 5: 4}
_ZEROS = {"uint": 0, "int": 0, "bool": False, "bytes": b"", "string": ""}


class Field(NamedTuple):
    tag: int
    name: str
    type: str
    is_repeated: bool
    default: object


def _parse_field(text: str) -> Field:
    number, name, marked = text.split(":")
    kind, is_repeated = marked.rstrip("*?"), marked.endswith("*")
    tag = int(number) << 3 | (_VARINT if kind in ("uint", "int", "bool") else _LENGTH)
    return Field(tag, name, kind, is_repeated, () if is_repeated else _ZEROS.get(marked))


FIELDS = {message: {field.name: field for field in map(_parse_field, text.split())}
          for message, text in MESSAGES.items()}
_BY_TAG = {message: {field.tag: field for field in fields.values()}
           for message, fields in FIELDS.items()}
_CLASSES = {message: type(message, (), {name: field.default for name, field in fields.items()})
            for message, fields in FIELDS.items()}


def _write_varint(out: bytearray, number: int) -> None:
    while number > 0x7f:
        out.append(number & 0x7f | 0x80)
        number >>= 7
    out.append(number)


def _read_varint(data: bytes, at: int) -> tuple[int, int]:
    number = shift = 0
    while (byte := data[at]) > 0x7f:
        number |= (byte & 0x7f) << shift
        shift += 7
        at += 1
    return number | byte << shift, at + 1


def encode(message: str, values: Fields) -> bytes:
    out, fields = bytearray(), FIELDS[message]
    for name, value in values.items():
        if value is None:
            continue
        tag, _, kind, is_repeated, _ = fields[name]
        for item in value if is_repeated else (value,):
            _write_varint(out, tag)
            if tag & 7 == _VARINT:
                _write_varint(out, item % 2**64)
                continue
            if kind != "bytes":
                item = item.encode() if kind == "string" else encode(kind, item)
            _write_varint(out, len(item))
            out += item
    return bytes(out)


def decode(message: str, data: bytes) -> Any:
    """Returns an object with an attribute for each field. Bad data raises LookupError."""
    result, fields = _CLASSES[message](), _BY_TAG[message]
    values, at = vars(result), 0
    value: Any
    while at < len(data):
        tag, at = _read_varint(data, at)
        if tag & 7 not in (_VARINT, _LENGTH):
            at += _FIXED_BYTES[tag & 7]
            continue
        value, at = _read_varint(data, at)
        if tag & 7 == _LENGTH:
            value, at = data[at:at + value], at + value
        if tag not in fields:
            continue
        _, name, kind, is_repeated, _ = fields[tag]
        if kind not in _ZEROS:
            value = decode(kind, value)
        elif kind == "bool":
            value = bool(value)
        elif kind == "string":
            value = value.decode(errors="replace")
        elif kind == "int" and value >= 2**63:
            value -= 2**64
        if is_repeated:
            values.setdefault(name, []).append(value)
        else:
            values[name] = value
    if at > len(data):
        raise IndexError(f"a {message} is cut short")
    return result
