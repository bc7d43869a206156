"""The engines beside a recording of the real Node.js and PostgreSQL, which `./run compare programs` renews."""

import difflib

import pytest

from kajitori.learn.containers.node.packages import NAMES
from tests.support.course import learning
from tools.compare.programs import PASSWORD, RECORDED, command_for, read_programs, read_sections

pytestmark = pytest.mark.slow


async def test_the_programs_have_the_real_output_and_exit_code():
    programs, recorded, report = read_programs(), read_sections(RECORDED), []
    assert programs.keys() == recorded.keys() and len(programs) >= 30
    async with learning() as learner:
        learner.shell.context.files.update(programs)
        await learner.do(f"docker run -d -p 5432:5432 -e POSTGRES_PASSWORD={PASSWORD} postgres")
        await learner.do(
            f"npm install {' '.join(NAMES)}; export PGHOST=127.0.0.1 PGUSER=postgres PGPASSWORD={PASSWORD}"
        )
        await learner.do("(cd express4; npm install express@4)")
        for name, expected in recorded.items():
            result = await learner.enter(command_for(name))
            if result.out != expected or "playground" in result.err:
                lines = difflib.unified_diff(expected.splitlines(), result.out.splitlines(), n=1)
                report += [f"## {name}", *list(lines)[2:], result.err]
    if report:
        pytest.fail("\n".join(report), pytrace=False)
