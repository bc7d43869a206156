"""The built-in lessons, and those of a teacher."""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from pathlib import Path

from kajitori.configuration.section import BadConfiguration, read_file
from kajitori.course.lesson import Lesson, parse_lesson, read_lesson

BUILT_IN = Path(__file__).with_name("lessons")
LESSONS_MAX = 100
_SUFFIXES = (".yaml", ".yml")


@cache
def built_in() -> tuple[Lesson, ...]:
    return tuple(parse_lesson(file, file.read_text("utf-8")) for file in sorted(BUILT_IN.glob("*.yaml")))


def with_built_in(own: Sequence[Lesson]) -> list[Lesson]:
    """A lesson with the name of a built-in one takes its place. The others follow."""
    return list({each.name: each for each in (*built_in(), *own)}.values())


def lesson_files(paths: Iterable[Path]) -> Iterator[tuple[Path, str]]:
    """Each file with its text; those of a directory by name. Raises BadConfiguration."""
    for path in paths:
        files = sorted(each for each in path.iterdir() if each.suffix in _SUFFIXES) if path.is_dir() else [path]
        if not files:
            raise BadConfiguration(f"{path}: has no lessons: their file names must end with {' or '.join(_SUFFIXES)}")
        for file in files:
            try:
                yield file, read_file(file).decode("utf-8-sig")
            except UnicodeDecodeError:
                raise BadConfiguration(f"{file}: is not UTF-8: save it in that encoding") from None


def read_lessons(files: Iterable[tuple[Path, str]], problems: list[str] | None = None) -> list[Lesson]:
    """Raises BadConfiguration, or with `problems` adds the messages there and leaves those files out."""
    found: dict[str, Lesson] = {}
    for file, text in files:
        try:
            lesson = read_lesson(file, text)
            if other := found.get(lesson.name):
                raise BadConfiguration(f"{file}: name: {other.file} is also named {lesson.name!r}: rename one of them")
            if len(found) == LESSONS_MAX:
                raise BadConfiguration(f"{file}: at most {LESSONS_MAX} lessons can be added")
            found[lesson.name] = lesson
        except BadConfiguration as error:
            if problems is None:
                raise
            problems.append(str(error))
    return list(found.values())
