"""The job that Python workers run. It reports to a file, which does not depend on the store."""


def square(number: int, ledger: str) -> int:
    with open(ledger, "a", encoding="ascii") as file:
        file.write(f"{number}\n")
    return number * number
