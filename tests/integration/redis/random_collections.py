"""Draws commands on lists, sets, sorted sets, streams and bits that have only one right reply."""

import random

Words = list[object]

LARGEST = 2**63 - 1
LAST_ID = f"{2**64 - 1}-{2**64 - 1}"
# A word in capitals stands for one of its choices, and a word that ends in ? may be left out.
FORMS = {
    "list": """lpush KEY ITEMS; rpush KEY ITEMS; lpushx KEY ITEMS; rpushx KEY ITEM; llen KEY;
        lpop KEY COUNT?; rpop KEY COUNT?; lindex KEY INDEX; lset KEY INDEX ITEM;
        lrange KEY INDEX INDEX; ltrim KEY COUNT INDEX; linsert KEY PLACE ITEM ITEM;
        lrem KEY INDEX ITEM; lpos KEY ITEM SEARCH? SEARCH? SEARCH?; lmove KEY KEY SIDE SIDE;
        rpoplpush KEY KEY; lmpop KEYS SIDE AT_MOST?; blpop KEY KEY? TIMEOUT; brpop KEY KEY TIMEOUT;
        blmove KEY KEY SIDE SIDE TIMEOUT; brpoplpush KEY KEY TIMEOUT;
        blmpop TIMEOUT KEYS SIDE AT_MOST?; sort KEY alpha? ORDER? LIMIT? STORE?""",
    "set": """sadd KEY ITEMS; sadd KEY ITEM; srem KEY ITEMS; scard KEY; sismember KEY ITEM;
        smismember KEY ITEMS; smembers KEY; smove KEY KEY ITEM; spop KEY ALL; srandmember KEY ALL;
        sunion KEY KEY? KEY?; sinter KEY KEY? KEY?; sdiff KEY KEY? KEY?; sintercard KEYS UP_TO?;
        sunionstore KEY KEY KEY?; sinterstore KEY KEY KEY?; sdiffstore KEY KEY KEY?;
        sscan KEY 0 count 99999 MATCH?; sort_ro KEY alpha? ORDER? LIMIT?""",
    "zset": """zadd KEY FLAG? FLAG? SCORE ITEM; zadd KEY FLAG? SCORE ITEM SCORE ITEM SCORE ITEM;
        zadd KEY SCORE ITEM; zincrby KEY SCORE ITEM; zrem KEY ITEMS; zcard KEY; zscore KEY ITEM;
        zmscore KEY ITEMS; zrank KEY ITEM; zrevrank KEY ITEM; zcount KEY BOUND BOUND;
        zrange KEY INDEX INDEX rev? withscores?; zrevrange KEY INDEX INDEX withscores? LIMIT?;
        zrange KEY BOUND BOUND byscore rev? LIMIT? withscores?;
        zrangebyscore KEY BOUND BOUND withscores? LIMIT?; zrevrangebyscore KEY BOUND BOUND LIMIT?;
        zrangestore KEY KEY INDEX INDEX rev?; zrangestore KEY KEY BOUND BOUND rev? byscore LIMIT?;
        zremrangebyrank KEY INDEX INDEX; zremrangebyscore KEY BOUND BOUND; zpopmin KEY COUNT?;
        zpopmax KEY COUNT?; zmpop KEYS END AT_MOST?; bzpopmin KEY KEY? TIMEOUT;
        bzpopmax KEY KEY TIMEOUT; bzmpop TIMEOUT KEYS END AT_MOST?; zrandmember KEY ALL withscores?;
        zunion WEIGHTED AGGREGATE? withscores?; zinter WEIGHTED withscores? AGGREGATE?;
        zdiff KEYS withscores?; zunionstore KEY WEIGHTED AGGREGATE?; zdiffstore KEY KEYS;
        zinterstore KEY WEIGHTED AGGREGATE?; zintercard KEYS UP_TO?; zscan KEY 0 count 99999 MATCH?;
        sort KEY by nosort ORDER? LIMIT? store KEY""",
    # Ranges of members are defined only if all scores are equal.
    "lex": """zadd KEY 0 ITEM 0 ITEM; zlexcount KEY NAME NAME; zrangebylex KEY NAME NAME LIMIT?;
        zrevrangebylex KEY NAME NAME LIMIT?; zrange KEY NAME NAME bylex rev? LIMIT?;
        zremrangebylex KEY NAME NAME; zrangestore KEY KEY NAME NAME bylex rev? LIMIT?""",
    "stream": """xadd KEY NEW_ID f ITEM; xadd KEY nomkstream? TRIM? NEW_ID f ITEM ITEM v; xlen KEY;
        xadd KEY ID f v; xrange KEY EDGE EDGE AT_MOST?; xrevrange KEY EDGE EDGE AT_MOST?;
        xdel KEY ID ID?; xtrim KEY TRIM; xtrim KEY TRIM? TRIM? UP_TO; xsetid KEY ID STATE? STATE?;
        xread AT_MOST? streams KEY AFTER; xread AT_MOST? streams KEY KEY AFTER AFTER;
        xread block COUNT streams KEY AFTER; xinfo stream KEY; xinfo stream KEY full AT_MOST?;
        xinfo groups KEY""",
    "bits": """setbit KEY OFFSET BIT; getbit KEY OFFSET; bitcount KEY; set KEY ITEM;
        bitcount KEY INDEX INDEX UNIT?; bitpos KEY BIT INDEX?; bitpos KEY BIT INDEX INDEX UNIT?;
        bitop OPERATOR KEY KEY KEY?; bitfield KEY FIELD FIELD FIELD?; bitfield KEY FIELD?;
        bitfield_ro KEY get WIDTH OFFSET FIELD?""",
    "hash": "hset KEY ITEM ITEM; hdel KEY ITEMS; hrandfield KEY ALL withvalues?; hlen KEY",
}
ON_ANY_TYPE = """copy KEY KEY replace?; copy KEY KEY db 0 replace; rename KEY KEY; renamenx KEY KEY;
    type KEY; pexpireat KEY 9000000000000; pexpireat KEY 8000000000000; strlen KEY; mget KEY KEY;
    hget KEY f; del KEY"""
# The choices after the bar are rare, and most of them are invalid.
CHOICES = {
    "ITEMS": "ITEM; ITEM ITEM; ITEM ITEM ITEM ITEM ITEM",
    "KEYS": "1 KEY; 2 KEY KEY; 3 KEY KEY KEY | 0 KEY; x KEY; 99 KEY; -1 KEY; 1 KEY KEY",
    "WEIGHTED": "KEYS; 2 KEY KEY weights SCORE SCORE; 3 KEY KEY KEY weights SCORE 0.1 SCORE"
                "| 2 KEY KEY weights 1",
    "INDEX": f"0; 1; -1; -1; -2; <n>; -<n> | x; 99999; -99999; {LARGEST}; {-LARGEST}",
    "COUNT": f"0; 1; 2; 3; <n> | -1; x; {LARGEST}",
    "ALL": f"0; 99999 | x; {LARGEST}; {-LARGEST - 1}",
    "TIMEOUT": "0; 1; 0.01 | -1; x; inf; 1e30; -0.0001",
    "SCORE": "0; 1; -1; <n>; <n>; <n>.1; -<n>e-3 | inf; -inf; +inf; 1e308; 5e-324; nan; x; 1e999",
    "BOUND": "-inf; +inf; SCORE; <n>; (<n> | (; (inf; (-inf; -0; (-0; [1",
    "NAME": "-; +; [m<n>; (m<n>; [<n>; (<n> | [; (; x; +a",
    "ID": f"<n>; <n>-1; <n>-1; <n>-2; <next> | 0; 0-0; x; 1-; -; +; +1; 01-01; 1-2-3; {LAST_ID}",
    "NEW_ID": "<next>; <next>-5; <next>-* | 0-*; 1-1-*; -*; ID",
    "EDGE": f"-; +; ID; (<n>; (<n>-1 | (-; (; (0-0; ({LAST_ID}",
    "AFTER": "ID; 0; $ | >",
    "TRIM": "maxlen <n>; maxlen = COUNT; minid ID; minid = <n>; maxlen ~ 99999 UP_TO?",
    "STATE": "entriesadded <next>; entriesadded <n>; maxdeletedid ID | entriesadded -1",
    "SEARCH": "rank INDEX; count COUNT; maxlen COUNT",
    "FIELD": "get WIDTH OFFSET; set WIDTH OFFSET AMOUNT; incrby WIDTH OFFSET AMOUNT;"
             "overflow OVERFLOW",
    "WIDTH": "u1; i1; u8; i5; i16; u63; i64 | u64; i0; i65; x; U8",
    "OFFSET": "0; 7; 8; <n>; 100; #1 | -1; x; #-1; 4294967296",
    # Redis overflows near the least integer, and then saturates at the wrong end.
    "AMOUNT": f"1; -1; <n>; 255; -200; {LARGEST}; {-LARGEST + 2**16} | x",
    "OVERFLOW": "wrap; Sat; fail | x", "OPERATOR": "and; or; Xor; not | x",
    "BIT": "0; 1 | 2; x; -1", "UNIT": "bit; Byte | x",
    "LIMIT": "limit COUNT COUNT; limit COUNT -1", "AT_MOST": "count COUNT", "UP_TO": "limit COUNT",
    "PLACE": "before; After | x", "SIDE": "left; Right | x", "END": "min; Max | x",
    "ORDER": "asc; Desc", "STORE": "store KEY", "FLAG": "nx; xx; Gt; lt; ch; incr",
    "AGGREGATE": "aggregate sum; aggregate Min; aggregate max | aggregate x",
    "MATCH": "match *1*; match m[2-4] | count 0; type set",
}


def blocks(words: Words) -> bool:
    return str(words[0]).startswith(("bl", "br", "bz")) or "block" in words


class Scenario:
    """A few keys, most of them of one kind, with up to `size` elements each."""

    def __init__(self, draw: random.Random, kind: str, keys: Words, size: int) -> None:
        self.draw, self.kind, self.keys, self.size = draw, kind, keys, size
        self.has_only_integers = draw.random() < 0.25
        self._next_id = 2 * size

    def _item(self) -> object:
        number = self.draw.randrange(self.size)
        if self.has_only_integers:
            return number - 3
        if number % max(7, self.size // 10) == 3:
            # These get rows of their own, and differ only after any prefix that a page keeps.
            return "m2" + "." * 3000 + str(number)
        return {0: "", 1: b"\xff\r\n", 2: "007"}.get(number, f"m{number}")

    def _expand(self, form: str) -> Words:
        words: Words = []
        for word in form.split():
            if word.endswith("?") and self.draw.random() < 0.5:
                continue
            word = word.removesuffix("?")
            if word in CHOICES:
                choices = CHOICES[word].split("|")[-1 if self.draw.random() < 0.08 else 0]
                words += self._expand(self.draw.choice(choices.split(";")))
            elif word in ("KEY", "ITEM"):
                words.append(self.draw.choice(self.keys) if word == "KEY" else self._item())
            else:
                self._next_id += self.draw.randrange(3) if "<next>" in word else 0
                words.append(word.replace("<n>", str(self.draw.randint(1, self.size)))
                             .replace("<next>", str(self._next_id)))
        return words

    def fill(self, key: object) -> list[Words]:
        kind = self.draw.choice([self.kind] * 25 + "set list lex stream bits hash".split())
        count = self.draw.randint(1, self.size)
        commands: list[Words] = [["del", key]]
        if kind == "stream":
            return commands + [["xadd", key, f"{ms}-1", "f", self._item()] for ms in range(count)]
        name, form = {"list": ("rpush", "ITEM "), "set": ("sadd", "ITEM "), "bits": ("set", "ITEM"),
                      "zset": ("zadd", "<n> ITEM "), "lex": ("zadd", "0 ITEM "),
                      "hash": ("hset", "ITEM <n> ")}[kind]
        return commands + [[name, key, *self._expand(form if kind == "bits" else form * count)]]

    def command(self) -> Words:
        forms = ON_ANY_TYPE if self.draw.random() < 0.1 else FORMS[self.kind]
        words = self._expand(self.draw.choice(forms.split(";")))
        # Without their counts, some commands would choose at random. Redis checks the arity of a
        # subcommand when it is queued, and Flotilla when it runs.
        if self.draw.random() < 0.05 and words[0] not in (
                "spop", "srandmember", "zrandmember", "hrandfield", "xinfo"):
            return self.draw.choice([words[:-1], words + [self.keys[0]]])
        return words

    def reads_of_everything(self) -> list[Words]:
        forms = """get KEY; hgetall KEY; lrange KEY 0 -1; smembers KEY; zrange KEY 0 -1 withscores;
            zscan KEY 0 count 99999; xinfo stream KEY full count 0; pexpiretime KEY"""
        return [[key if word == "KEY" else word for word in form.split()]
                for key in self.keys for form in forms.split(";")]
