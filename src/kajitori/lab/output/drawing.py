"""A figure as lines, polygons and texts, and its SVG. Lengths are in points, from the top left corner."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from html import escape
from typing import NamedTuple

import numpy as np

from kajitori.kit.tables import display_width
from kajitori.lab.output.run_result import Floats

_NARROW, _WIDE = frozenset("fijlrtI.,:;()[]|/-' "), frozenset("mwMW%@")


class Shape(NamedTuple):
    """A polygon if it has a `fill`, and otherwise a line."""

    points: Floats
    stroke: str = ""
    width: float = 0.6
    dashes: tuple[float, ...] = ()
    fill: str = ""
    opacity: float = 1.0
    is_clipped: bool = False
    """Whether it ends at the border of the plotting area."""


class Text(NamedTuple):
    x: float
    y: float
    """The place of the baseline."""
    content: str
    anchor: str = "middle"
    is_upright: bool = False
    """Whether it reads from bottom to top."""


class Box(NamedTuple):
    left: float
    top: float
    right: float
    bottom: float


@dataclass(slots=True)
class Drawing:
    title: str
    width: float
    font_size: float
    height: float = 0.0
    plot: Box = field(default=Box(0, 0, 0, 0))
    shapes: list[Shape] = field(default_factory=list)
    texts: list[Text] = field(default_factory=list)

    def write(self, x: float, y: float, content: str, anchor: str = "middle", *, is_upright: bool = False) -> None:
        printable = "".join(character if character.isprintable() else " " for character in content)
        self.texts.append(Text(x, y, printable, anchor, is_upright))

    def width_of(self, text: str) -> float:
        """An estimate for DejaVu Sans, the widest of the fonts that may be used."""
        return self.font_size * sum(map(_width_em, text))


def visible_shapes(drawing: Drawing) -> Iterator[Shape]:
    """Shapes are cut here, because not every converter of SVG understands clipping."""
    left, top, right, bottom = drawing.plot
    for shape in drawing.shapes:
        pieces = [shape.points]
        for axis, border, sign in ((0, left, 1), (0, right, -1), (1, top, 1), (1, bottom, -1)) * shape.is_clipped:
            pieces = [part for each in pieces for part in _cut(each, sign * (each[:, axis] - border), bool(shape.fill))]
        yield from (shape._replace(points=each) for each in pieces)


def _cut(points: Floats, depths: Floats, is_polygon: bool) -> list[Floats]:
    """The parts on the inner side of a border. `depths` are the points' distances from it, negative outside."""
    is_inside = depths > -1e-6
    if is_inside.all():
        return [points]
    parts: list[list[Floats]] = [[]]
    for at in range(len(points)):
        if (at or is_polygon) and is_inside[at] != is_inside[at - 1]:
            share = depths[at - 1] / (depths[at - 1] - depths[at])
            parts[-1].append(points[at - 1] + share * (points[at] - points[at - 1]))
        if is_inside[at]:
            parts[-1].append(points[at])
        elif parts[-1] and not is_polygon:
            parts.append([])
    return [np.array(part) for part in parts if len(part) > 1]


def _width_em(character: str) -> float:
    if character in _WIDE or display_width(character) == 2:
        return 1.0
    return 0.37 if character in _NARROW else 0.72 if character.isupper() else 0.63


def as_svg(drawing: Drawing) -> str:
    shapes = map(_shape, visible_shapes(drawing))
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {drawing.width:.1f} {drawing.height:.1f}" '
        f'width="{drawing.width:.1f}pt" height="{drawing.height:.1f}pt" role="img" stroke-linejoin="round" '
        f'font-family="Helvetica, Arial, sans-serif" font-size="{drawing.font_size:g}">'
        f"<title>{escape(''.join(filter(str.isprintable, drawing.title)))}</title>"
        f'<rect width="100%" height="100%" fill="#fff"/>{"".join(shapes)}{"".join(map(_text, drawing.texts))}</svg>'
    )


def _shape(shape: Shape) -> str:
    points = " ".join(f"{x:.2f},{y:.2f}" for x, y in shape.points.tolist())
    style = f'fill="{shape.fill or "none"}"'
    style += f' stroke="{shape.stroke}" stroke-width="{shape.width:g}"' if shape.stroke else ""
    style += f' stroke-dasharray="{" ".join(f"{dash:g}" for dash in shape.dashes)}"' if shape.dashes else ""
    style += f' opacity="{shape.opacity:g}"' if shape.opacity < 1 else ""
    return f'<{"polygon" if shape.fill else "polyline"} points="{points}" {style}/>'


def _text(text: Text) -> str:
    place = f'x="{text.x:.1f}" y="{text.y:.1f}"'
    turn = f' transform="rotate(-90 {text.x:.1f} {text.y:.1f})"' if text.is_upright else ""
    return f'<text {place} text-anchor="{text.anchor}"{turn}>{escape(text.content)}</text>'
