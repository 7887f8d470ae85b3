"""The encoding of HTTP/2 headers (RFC 7541), for a client that turns the dynamic table off."""

from collections.abc import Iterator

# The Huffman code is canonical, so the lengths of its codes define it. These are all codes of up to
# 19 bits, which include printable ASCII. gRPC escapes every other byte.
_SYMBOLS_BY_LENGTH = {
    5: "012aceiost", 6: " %-./3456789=A_bdfghlmnpru", 7: ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz",
    8: "&*,;XZ", 10: '!"()?', 11: "'+|", 12: "#>", 13: "\0$@[]~", 14: "^}", 15: "<`{", 19: "\\"}
# The only entries of the static table that matter in a gRPC response, by their indexes.
_STATUSES = dict(enumerate(("200", "204", "206", "304", "400", "404", "500"), start=8))


def _codes() -> Iterator[tuple[str, str]]:
    code = previous_length = 0
    for length, symbols in _SYMBOLS_BY_LENGTH.items():
        code, previous_length = code << length - previous_length, length
        for symbol in symbols:
            yield f"{code:0{length}b}", symbol
            code += 1


_SYMBOLS = dict(_codes())


def _string(text: str) -> bytes:
    data = text.encode()
    out, rest = bytearray([min(len(data), 0x7f)]), len(data) - 0x7f
    while rest > 0x7f:
        out.append(rest & 0x7f | 0x80)
        rest >>= 7
    if rest >= 0:
        out.append(rest)
    return bytes(out + data)


def encode(headers: dict[str, str]) -> bytes:
    return b"".join(b"\x10" + _string(name) + _string(value) for name, value in headers.items())


def _read_integer(block: bytes, at: int, mask: int) -> tuple[int, int]:
    number, shift = block[at] & mask, 0
    goes_on = number == mask
    while goes_on:
        at += 1
        number += (block[at] & 0x7f) << shift
        shift, goes_on = shift + 7, block[at] > 0x7f
    return number, at + 1


def _read_string(block: bytes, at: int) -> tuple[str, int]:
    size, start = _read_integer(block, at, 0x7f)
    data = block[start:start + size]
    if block[at] < 0x80:
        return data.decode(errors="replace"), start + size
    text = code = ""
    for bit in "".join(f"{byte:08b}" for byte in data):
        if (code := code + bit) in _SYMBOLS:
            text, code = text + _SYMBOLS[code], ""
    return text, start + size


def decode(block: bytes) -> dict[str, str]:
    """Returns :status, and the headers whose names are spelled out. Bad data raises LookupError."""
    headers, at = {}, 0
    while at < len(block):
        if block[at] & 0x80:
            index, at = _read_integer(block, at, 0x7f)
            if index in _STATUSES:
                headers[":status"] = _STATUSES[index]
        elif block[at] & 0xe0 == 0x20:  # a new size of the dynamic table
            _, at = _read_integer(block, at, 0x1f)
        else:
            index, at = _read_integer(block, at, 0x3f if block[at] & 0x40 else 0x0f)
            name = ":status" if index in _STATUSES else ""
            if not index:
                name, at = _read_string(block, at)
            headers[name], at = _read_string(block, at)
    return headers
