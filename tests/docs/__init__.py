"""Runs the commands of the manual and compares their output. Usage: make docs-test

A page's ```console blocks run in order, on a terminal; ```sh blocks are only listed.

    $ command              runs in the page's shell. It continues after a line that ends in a
    > more of it           backslash, and on lines that begin with "> ".
    node1$ command         runs on the machine node1, which has a shell of its own.
    any other line         is expected output. Runs of spaces are equal, and "..." matches any text.
    ...                    matches any number of lines.

A command must exit with 0, unless its output is shown with a line that begins with "error" or the
next command is `echo $?`. The test answers every password prompt with the same password.

A block in any language that follows the sentence "Save this as `NAME`:" is written to that file.
"""
