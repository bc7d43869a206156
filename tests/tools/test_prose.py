"""The checks for sentences that lack a subject, and for nonstandard terms."""

from pathlib import Path

import pytest

from tools.lint.prose import faults_in, main, texts_of
from tools.lint.terminology import TERMS, avoided_terms


@pytest.mark.parametrize(
    ("text", "faults"),
    [
        ("The write may be lost. Read the key to find out.", 0),
        ("The store went silent. Who needs to know reads.", 1),
        ("What the containers take of the node's ports.", 1),
        ("Of pods' statuses.", 1),
        ("Whose certificates count? What does a proxy see?", 0),
        ("As long as it lives, the key stays.", 1),
    ],
)
def test_sentences_without_a_subject_are_found(text, faults):
    assert len(list(faults_in(text))) == faults


def test_docstrings_and_blocks_of_comments_are_read():
    source = '"""One."""\n# Two\n# three.\nx = 1  # Four.\n\n\ndef f():\n    """Five."""\n'
    assert sorted(text for _, text in texts_of(source)) == ["Five.", "Four.", "One.", "Two three."]


@pytest.mark.parametrize("term", TERMS, ids=lambda term: term.avoided)
def test_an_avoided_term_fails_a_markdown_file(tmp_path, capsys, term):
    page = tmp_path / "page.md"
    page.write_text(f"# Title\n\nSee {term.avoided}.\n")
    assert main([str(tmp_path)]) == 1
    assert capsys.readouterr().out == f'{page}:3: write "{term.standard}" instead of "{term.avoided}"\n'
    page.write_text(f"# Title\n\nSee {term.standard}.\n")
    assert main([str(tmp_path)]) == 0


def test_a_term_is_found_across_a_line_break():
    assert [(line, words) for line, words, _ in avoided_terms("a\nControl\nloops")] == [(1, "Control loops")]


@pytest.mark.parametrize(
    "text",
    [
        "`rotate-authority`, or `the authority`",
        "```text\nrefused\n```",
        "[CA](authority.md) and --certificate-authority",
        "a certificate authority, connection refused, and the response code REFUSED",
        "We recommend copyrights.",
    ],
)
def test_code_links_and_standard_phrases_pass(text):
    assert not list(avoided_terms(text))


@pytest.mark.parametrize(
    ("source", "code"),
    [
        ('option("--ca", help="The hash of the authority.")', 1),
        ('@group.command()\ndef rotate():\n    """Replace the authorities."""', 1),
        ('def helper():\n    """Reject a bad value."""', 0),
    ],
)
def test_help_texts_are_checked(tmp_path, source, code):
    module = tmp_path / "kajitori" / "cli" / "commands.py"
    module.parent.mkdir(parents=True)
    module.write_text(source)
    assert main([str(module)]) == code


@pytest.mark.parametrize(
    ("path", "source", "code"),
    [
        ("client/wire.py", "class BadAnswer: ...", 1),
        ("client/wire.py", "def refuse_old(): ...", 1),
        ("client/wire.py", "ANSWER_S = 1", 1),
        ("client/refusals.py", "", 1),
        ("client/wire.py", 'def check():\n    """Refuse a bad value."""', 1),
        ("client/wire.py", "x = 1  # signed by the authority", 1),
        ("app/settings/secure_files.py", 'TEXT = "# Every start stores them anew."', 1),
        ("client/wire.py", "history, configure, kubelet = ConnectionRefusedError, 1, 2", 0),
        ("client/wire.py", 'UPSTREAM = "unknown authority; refusing to delete"', 0),
        ("network/dns/zone.py", "message.answer, message.authority = [], []", 0),
    ],
)
def test_names_comments_and_generated_settings_are_checked(tmp_path, monkeypatch, path, source, code):
    monkeypatch.chdir(tmp_path)
    Path(path).parent.mkdir(parents=True)
    Path(path).write_text(source)
    assert main([path]) == code
