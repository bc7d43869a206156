"""The machine's logs as the node's API shows them."""

import pytest

from kajitori.kit.http_messages import Failure
from kajitori.kubelet.server.system_logs import CHUNK_BYTES, chunks, open_log


@pytest.fixture
def root(tmp_path):
    root = tmp_path / "log"
    (root / "apt").mkdir(parents=True)
    (root / "a <b>.log").write_text("one\n")
    (tmp_path / "secret").write_text("not a log")
    return root


def test_a_directory_is_a_page_of_links(root):
    page = open_log(root, "/logs/")
    assert page.content_type == "text/html; charset=utf-8"
    assert '<a href="a%20%3Cb%3E.log">a &lt;b&gt;.log</a>\n<a href="apt/">apt/</a>\n' in page.body.decode()


def test_a_directory_has_a_slash_at_its_end(root):
    moved = open_log(root, "/logs/apt")
    assert (moved.status, moved.headers["Location"]) == (301, "apt/")


async def test_log_file_is_served_unchanged(root):
    async def read(file):
        found = []
        async for chunk in chunks(file):
            found.append(chunk)
            with (root / "a <b>.log").open("ab") as more:
                more.write(b"written meanwhile")
        return b"".join(found)

    with open_log(root, "/logs/a%20%3Cb%3E.log") as file:
        assert await read(file) == b"one\n"
    (root / "long").write_bytes(b"x" * (CHUNK_BYTES + 1))
    with open_log(root, "/logs/long") as file:
        assert len(await read(file)) == CHUNK_BYTES + 1


@pytest.mark.parametrize("path", ["/logs/../secret", "/logs/apt/../../secret", "/logs/%2e%2e/secret", "/logs/none"])
def test_paths_outside_the_log_directory_are_not_found(root, path):
    with pytest.raises(Failure) as rejected:
        open_log(root, path)
    assert rejected.value.status == 404
