"""The Redis commands that are new since the release with cluster version 3."""

import re

from chaos.drills.stage import require
from chaos.drills.upgrade.fleet import Fleet

ADVICE = "flotilla cluster upgrade"
# The tags lie in all shards, so the commands meet leaders and followers of both builds.
TAGS = range(8)
# Each command and the last word of its reply. @ stands for a hash tag, and % for another.
# The counts also show that the refused attempts had no effect.
NEED_VERSION_4 = (
    ("RPUSH @list a b c", ":3"),
    ("LLEN @list", ":3"),
    ("BLPOP %list @list 5", "a"),
    ("BLMOVE @list %list LEFT LEFT 5", "b"),
    ("SADD @set a", ":1"),
    ("SUNIONSTORE %set @set", ":1"),
    ("ZINCRBY @zset 1 a", "1"),
    ("BZPOPMIN @zset 5", "1"),
    ("XADD @stream 1-1 f v", "1-1"),
    ("XREAD BLOCK 5000 STREAMS @stream 0", "v"),
    ("SETBIT @bits 7 1", ":0"),
    ("BITCOUNT @bits", ":1"),
    ("COPY @bits @copy", ":1"),
    ("COPY @bits %copy", ":1"),
    ("MEMORY USAGE @absent", "$-1"),
    ("SUBSCRIBE @channel", ":1"),
    ("PUBLISH %channel m", ":0"),
    ("SELECT 1\r\nINCR @count", ":1"),
    ("SELECT 1\r\nGET @count", "1"),
    ("SELECT 1\r\nEVAL \"return redis.call('incr', KEYS[1])\" 1 @count", ":2"),
    ("MULTI\r\nRPUSH @list d\r\nINCR @count\r\nEXEC", ":1"),
    ("MULTI\r\nRPUSH %list d\r\nINCR @count\r\nEXEC", ":2"),
    ("EVAL \"redis.call('rpush', '@list', 'e') return redis.call('incr', '@count')\" 0", ":3"),
    ("EVAL \"redis.call('rpush', '%list', 'e') return redis.call('incr', '@count')\" 0", ":4"),
)
# Scripts with undeclared keys. The hash is so large that they fetch it in parts.
NEED_VERSION_3 = (
    ("EVAL \"for i = 1, 300 do redis.call('hset', '@hash', i, i) end return 1\" 0", ":1"),
    ("EVAL \"return redis.call('incrby', '%sum', redis.call('hget', '@hash', 7))\" 0", ":7"),
    ("EVAL_RO \"return #redis.call('hkeys', '@hash') + redis.call('get', '%sum')\" 0", ":307"),
    ("EVAL \"redis.call('publish', '%channel', 'm') return redis.call('incr', '%sum')\" 0", ":8"),
    ("DEL @hash %sum", ":2"),
)


def require_replies(fleet: Fleet, cases: tuple[tuple[str, str], ...],
                    are_refused: bool = False) -> None:
    """Sends the commands to each node that runs this build."""
    for number in sorted(fleet.upgraded):
        for tag in TAGS:
            for pattern, last_word in cases:
                command = pattern.replace("@", f"newer/{{{tag}}}{number}/")
                command = command.replace("%", f"newer/{{other{tag}}}{number}/")
                reply = fleet.redis(number, command)
                last = reply.rstrip().rpartition("\r\n")[2]
                is_refusal = ADVICE in reply and last.startswith(("-ERR", "-EXECABORT"))
                require(is_refusal if are_refused else last == last_word,
                        f"node {number}, {command}: {reply}")


def require_version_4_refused(fleet: Fleet) -> None:
    require_replies(fleet, NEED_VERSION_4, are_refused=True)
    require_replies(fleet, NEED_VERSION_3)
    fleet.wait_healthy()
    for number in fleet.nodes:
        keys = fleet.redis(number, "KEYS newer/*")
        require(keys == "*0\r\n", f"node {number} has keys of refused commands: {keys}")
    fleet.say("the Redis commands of version 4 are refused, and scripts use undeclared keys")


def require_version_4_served(fleet: Fleet) -> None:
    require_replies(fleet, NEED_VERSION_4 + NEED_VERSION_3)
    # The next call expects the same replies.
    number = min(fleet.upgraded)
    for select in ("SELECT 0", "SELECT 1"):
        keys = re.findall(r"newer/\S+", fleet.redis(number, f"{select}\r\nKEYS newer/*"))
        reply = fleet.redis(number, f"{select}\r\nDEL {' '.join(keys)}")
        require(reply.endswith(f":{len(keys)}\r\n"), reply)
    fleet.say("the Redis commands of version 4 are served")
