"""The checkers of the bank over all shards and of phantoms, and the demand for commits."""

import pytest
from notation import MILLISECOND, history
from planted import Planted, assert_only_mended_is_valid

from chaos.checkers import commits, phantom, txn_bank
from chaos.checkers.traffic import Period

OPEN = 'O open-accounts - {"a":10,"b":10} | ok\n'
PAY = 'A txn-transfer - ["a","b",3,"r"] | '
READ = '\nB snapshot-get - ["a","b"] | ok '
AUDIT = '\nC snapshot-scan - {"from":"a","to":"z"} | ok '
PAID, UNPAID = '{"a":"7","b":"13","r":"1"}', '{"a":"10","b":"10"}'

BANK = [
    Planted("total: the accounts have 17",
            f'{OPEN}{PAY}info{READ}{{"a":"7","b":"10"}}{AUDIT}{PAID}', '"b":"10"', '"b":"13"'),
    Planted("missing or overdrawn: b", f'{OPEN}{PAY}ok{READ}{{"a":"7","b":null}}{AUDIT}{PAID}',
            "null", '"13"'),
    Planted("lost:", f"{OPEN}{PAY}ok{AUDIT}{UNPAID}", UNPAID, PAID),
    Planted("repeated:", f'{OPEN}{PAY}ok{AUDIT}{{"a":"4","b":"16","r":"2"}}',
            '{"a":"4","b":"16","r":"2"}', PAID),
    Planted("aborted:", f"{OPEN}{PAY}fail TXN_CONFLICT{AUDIT}{PAID}", "fail TXN_CONFLICT", "info"),
    Planted("torn:", f'{OPEN}{PAY}info{AUDIT}{{"a":"10","b":"10","r":"1"}}', ',"r":"1"', ""),
    Planted("stale:", f"{OPEN}{PAY}ok{READ}{UNPAID}{AUDIT}{PAID}", UNPAID, PAID),
    # The transfer has no receipt, so no snapshot may show it.
    Planted("stale:", f"{OPEN}{PAY}info{READ}{PAID}{AUDIT}{UNPAID}", PAID, UNPAID),
]


@pytest.mark.parametrize("case", BANK, ids=str)
def test_a_wrong_bank_is_found(case: Planted) -> None:
    assert_only_mended_is_valid(txn_bank.check, case)


def test_a_bank_without_a_last_audit_is_unknown() -> None:
    findings = txn_bank.check(history(f"{OPEN}{AUDIT}{UNPAID}\n{PAY}ok{READ}{PAID}"))
    assert [finding.verdict for finding in findings] == ["unknown"]


ASK = '{"from":"r/","to":"r0","limit":2} |'
SCAN = 'S snapshot-scan - {"from":"a","to":"z"} | ok'

PHANTOMS = [
    Planted("phantom:", f"""
        A txn-insert r/a {ASK}
        B txn-insert r/b {ASK} ok {{}}
        A | ok {{ }}""", "{ }", '{"r/b":"0"}'),
    Planted("phantom:", f"""
        A txn-insert r/a {ASK} info
        B txn-insert r/b {ASK} info
        {SCAN} {{"r/a":"0","r/b":"0"}}""", '"r/b":"0"', '"r/b":"1"'),
    Planted("limit:", f"""
        A txn-insert r/a {ASK} info
        B txn-insert r/b {ASK} info
        C txn-insert r/c {ASK} info
        {SCAN} {{"r/a":"0","r/b":"1","r/c":"2"}}""", ',"r/c":"2"', ""),
    Planted("gap:", f"""
        A txn-insert r/a {ASK} info
        B txn-insert r/b {ASK} info
        {SCAN} {{"r/b":"1"}}""", '{"r/b"', '{"r/a":"0","r/b"'),
    Planted("aborted:", f"""
        A txn-insert r/a {ASK} fail MISMATCH
        {SCAN} {{"r/a":"0"}}""", "fail MISMATCH", "ok {}"),
    Planted("lost:", f"""
        A txn-insert r/a {ASK} ok {{}}
        {SCAN} {{ }}""", "{ }", '{"r/a":"0"}'),
]


@pytest.mark.parametrize("case", PHANTOMS, ids=str)
def test_a_wrong_range_is_found(case: Planted) -> None:
    assert_only_mended_is_valid(phantom.check, case)


@pytest.mark.parametrize("commit, no_commit", [
    (f"{PAY}ok", f"{PAY}fail MISMATCH"),
    (f"A txn-insert r/a {ASK} ok {{}}", f'A txn-insert r/a {ASK} ok {{"r/b":"0","r/c":"1"}}'),
    ('A batch-lists - [["append","x","1"],["read","y",null]] | ok',
     'A batch-lists - [["append","x","1"],["read","x",null]] | ok'),
    ('A batch-lists - [["append","x","1"],["append","y","2"]] | ok',
     'A batch-lists - [["read","x",null],["read","y",null]] | ok')])
def test_a_period_without_commits_across_slots_is_void(commit: str, no_commit: str) -> None:
    operations = history(f"{commit}\n" * 3 + f"{no_commit}\n" * 3)
    periods = [Period("early", 0, 6 * MILLISECOND), Period("late", 6 * MILLISECOND, 10**9)]
    finding, = commits.check("test", operations, periods)
    assert finding.verdict == "void" and "0 transactions" in finding.reason
    assert "late" in finding.reason
