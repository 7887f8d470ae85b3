"""Which output a page's lines accept, and which line is blamed for other output."""

import pytest

from tests.docs.comparison import first_difference


@pytest.mark.parametrize("expected, printed", [
    ([], []),
    ([], [""]),
    (["a  b", ""], [" a\tb "]),
    (["took ... ms"], ["took 12 ms"]),
    (["..."], []),
    (["a", "...", "d"], ["a", "b", "c", "d"]),
    (["...", "a", "b"], ["a", "a", "b"]),
    (["a", "", "b"], ["a", "", "b"]),
])
def test_equal_output_is_accepted(expected, printed):
    assert first_difference(expected, printed) is None


@pytest.mark.parametrize("expected, printed, index", [
    (["hello"], [], 0),
    (["hello"], ["hello world"], 0),
    (["a b"], ["ab"], 0),
    (["a.c"], ["abc"], 0),
    ([], ["surprise"], 0),
    (["a"], ["a", "b"], 1),
    (["a", "b"], ["b", "a"], 0),
    (["a", "b"], ["a", "", "b"], 1),
    (["a...c"], ["a", "c"], 0),
    (["a", "...", "a"], ["a"], 2),
    (["...", "b"], ["a", "b", "c"], 2),
])
def test_other_output_names_the_first_line_that_differs(expected, printed, index):
    assert first_difference(expected, printed) == index
