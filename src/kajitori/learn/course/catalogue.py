"""The built-in lessons, and those of a teacher."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from kajitori.api.yaml_documents import load_yaml
from kajitori.configuration.section import BadConfiguration, decode_file, read_file
from kajitori.kit.translations import Message
from kajitori.learn.course import markdown
from kajitori.learn.course.lesson import Lesson, parse_lesson, read_lesson
from kajitori.learn.course.steps import Text

BUILT_IN = Path(__file__).with_name("lessons")
LESSONS_MAX = 100
REAL_APPLICATION, SCRIPTED_APPLICATION = "notes-application", "application"
"""The two forms of the lesson on an application. The second is for clusters without containers."""
_SUFFIXES = (".yaml", ".yml", *markdown.SUFFIXES)
_TEACHERS_CHAPTER = {"en": "From your teacher", "ja": "講師が追加したレッスン"}


@dataclass(frozen=True, slots=True)
class Chapter:
    title: Text
    lessons: Sequence[str]


@cache
def chapters() -> tuple[Chapter, ...]:
    return tuple(Chapter(**each) for each in load_yaml(BUILT_IN.with_name("chapters.yaml").read_text("utf-8")))


def chapter_title(lesson: Lesson) -> Text:
    return next((each.title for each in chapters() if lesson.name in each.lessons), _TEACHERS_CHAPTER)


@cache
def built_in() -> tuple[Lesson, ...]:
    """In the order of the course."""
    files = (BUILT_IN / f"{name}.yaml" for chapter in chapters() for name in chapter.lessons)
    return tuple(parse_lesson(file, file.read_text("utf-8")) for file in files)


def with_built_in(own: Sequence[Lesson]) -> list[Lesson]:
    """A lesson with the name of a built-in one takes its place. The others follow."""
    return list({each.name: each for each in (*built_in(), *own)}.values())


def lesson_files(paths: Iterable[Path]) -> Iterator[tuple[Path, bytes]]:
    """Each file with its content; those of a directory by name. Raises BadConfiguration."""
    for path in paths:
        files = sorted(filter(_is_lesson, path.iterdir())) if path.is_dir() else [path]
        if not files:
            raise BadConfiguration(f"{path}: has no lessons: their file names must end with {', '.join(_SUFFIXES)}")
        for file in files:
            yield file, read_file(file)


def _is_lesson(file: Path) -> bool:
    """macOS leaves hidden `._NAME` files on other systems' disks."""
    return file.suffix.lower() in _SUFFIXES and file.name[0] != "." and file.name.split(".")[0].upper() != "README"


def read_lessons(files: Iterable[tuple[Path, bytes]], problems: list[str] | None = None) -> list[Lesson]:
    """Raises BadConfiguration, or with `problems` adds the messages there and leaves those files out."""
    found: dict[str, Lesson] = {}
    for file, content in files:
        try:
            lesson = read_lesson(file, decode_file(file, content))
            if other := found.get(lesson.name):
                raise BadConfiguration(
                    f"{file}: " + Message(t"name: {other.file} is also named {lesson.name!r}: rename one of them")
                )
            if len(found) == LESSONS_MAX:
                raise BadConfiguration(f"{file}: " + Message(t"at most {LESSONS_MAX} lessons can be added"))
            found[lesson.name] = lesson
        except BadConfiguration as error:
            if problems is None:
                raise
            problems.append(str(error))
    return list(found.values())
