"""Cycles in a graph of dependencies between transactions.

A history is strictly serializable if its graph has none. The classes have the names that Adya gave
them, as in Jepsen's Elle:

  G0        only write-write dependencies
  G1c       write-read dependencies too
  G-single  exactly one read-write dependency
  G2        several read-write dependencies

"-realtime" is added if the cycle needs the order in real time.
"""

from __future__ import annotations

import collections
import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from chaos.checkers.order import moments
from chaos.history import Operation

# How many edges of a component the search for a short cycle starts from. This bounds the time, and
# can only make the reported cycle longer or its class more general.
_STARTS_MAX = 50


class Kind(enum.IntFlag):
    """Why the source of an edge must precede its target."""

    WW = 1  # the target wrote after the source's write
    WR = 2  # the target read the source's write
    RW = 4  # the source did not see the target's write
    REAL_TIME = 8  # the source ended before the target began


class Edge(NamedTuple):
    source: int
    target: int
    kind: Kind
    key: str = ""
    element: str = ""  # the write that shows the dependency


# The most specific class comes first. A cycle has one edge of the first kinds, and others of the
# second.
_SEARCHES = [(first, rest | time) for time in (Kind(0), Kind.REAL_TIME) for first, rest in (
    (Kind.WW, Kind.WW), (Kind.WR, Kind.WW | Kind.WR), (Kind.RW, Kind.WW | Kind.WR),
    (Kind.RW, Kind.WW | Kind.WR | Kind.RW))]


class Graph:
    """Its nodes are positions in a list of operations, which is in the order of invocation."""

    def __init__(self, edges: Iterable[Edge]) -> None:
        self._from: dict[int, list[Edge]] = collections.defaultdict(list)
        for edge in edges:
            if edge.source != edge.target:
                self._from[edge.source].append(edge)

    def cycles(self) -> Iterator[list[Edge]]:
        """Yields one cycle of each strongly connected component."""
        for component in self._components():
            yield next(cycle for first, rest in _SEARCHES
                       if (cycle := self._within(component, first | rest)._cycle(first, rest)))

    def _within(self, nodes: set[int], kinds: Kind) -> Graph:
        return Graph(edge for node in sorted(nodes) for edge in self._from[node]
                     if edge.kind & kinds and edge.target in nodes)

    def _cycle(self, first: Kind, rest: Kind) -> list[Edge]:
        for component in self._components():
            # The edges that lead furthest back in time are the likeliest to be at fault.
            starts = sorted((edge for node in sorted(component) for edge in self._from[node]
                             if edge.kind & first and edge.target in component),
                            key=lambda edge: edge.target - edge.source)
            cycles = [_shortened([start, *path]) for start in starts[:_STARTS_MAX]
                      if (path := self._path(start.target, start.source, rest, component))]
            if cycles:
                return min(cycles, key=len)
        return []

    def _path(self, begin: int, end: int, kinds: Kind, nodes: set[int]) -> list[Edge]:
        """Returns a shortest path, or an empty list."""
        reached_by: dict[int, Edge] = {}
        queue = collections.deque([begin])
        allowed = {kind for kind in Kind if kind & kinds}
        while queue and end not in reached_by:
            for edge in self._from[queue.popleft()]:
                if edge.kind in allowed and edge.target in nodes and edge.target not in reached_by:
                    reached_by[edge.target] = edge
                    queue.append(edge.target)
        path: list[Edge] = []
        while end != begin and end in reached_by:
            path.append(reached_by[end])
            end = path[-1].source
        return path[::-1]

    def _components(self) -> Iterator[set[int]]:
        """Tarjan's algorithm, without recursion. Components of one node are left out."""
        number: dict[int, int] = {}
        lowest: dict[int, int] = {}  # only of the nodes on `stack`
        stack: list[int] = []
        calls: list[tuple[int, Iterator[Edge]]] = []

        def enter(node: int) -> None:
            lowest[node] = number[node] = len(number)
            stack.append(node)
            calls.append((node, iter(self._from.get(node, ()))))

        for root in list(self._from):
            if root not in number:
                enter(root)
            while calls:
                node, edges = calls[-1]
                if (edge := next(edges, None)) is not None:
                    if edge.target not in number:
                        enter(edge.target)
                    elif edge.target in lowest:
                        lowest[node] = min(lowest[node], number[edge.target])
                    continue
                calls.pop()
                if lowest[node] < number[node]:
                    caller = calls[-1][0]
                    lowest[caller] = min(lowest[caller], lowest[node])
                    continue
                component: set[int] = set()
                while node not in component:
                    del lowest[stack[-1]]
                    component.add(stack.pop())
                if len(component) > 1:
                    yield component


def real_time_edges(operations: Sequence[Operation]) -> Iterator[Edge]:
    """Leaves out the edges that follow from others, so their number grows only linearly."""
    latest: set[int] = set()  # those that have ended, and precede no other that has ended
    preceding: dict[int, set[int]] = {}
    for position, begins in moments(operations):
        if begins:
            preceding[position] = latest
            yield from (Edge(source, position, Kind.REAL_TIME) for source in latest)
        else:
            latest = latest - preceding.pop(position) | {position}


def class_of(cycle: Sequence[Edge]) -> str:
    counts = collections.Counter(edge.kind for edge in cycle)
    if counts[Kind.RW]:
        name = "G-single" if counts[Kind.RW] == 1 else "G2"
    else:
        name = "G1c" if counts[Kind.WR] else "G0"
    return f"{name}-realtime" if counts[Kind.REAL_TIME] else name


def _shortened(cycle: Sequence[Edge]) -> list[Edge]:
    """Real time is transitive, so a run of such edges becomes one."""
    edges: list[Edge] = []
    for edge in cycle:
        if edges and edge.kind == edges[-1].kind == Kind.REAL_TIME:
            edges[-1] = edges[-1]._replace(target=edge.target)
        else:
            edges.append(edge)
    return edges
