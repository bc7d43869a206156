"""The check for sentences that lack a subject."""

import pytest

from checks.prose import faults_in, texts_of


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
