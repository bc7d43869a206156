"""A drawing as PDF. matplotlib writes the file and embeds its own font, so that it is the same on every machine."""

import io
import logging
import warnings
from functools import cache

from matplotlib import font_manager, get_cachedir, rc_context, rcParamsDefault
from matplotlib.figure import Figure
from matplotlib.patches import PathPatch, Polygon
from matplotlib.textpath import TextPath
from matplotlib.transforms import Affine2D

from kajitori.lab.output.drawing import Drawing, Text, visible_shapes

_SETTINGS = {"pdf.fonttype": 42, "text.parse_math": False, "path.simplify": False, "path.snap": False}
"""Publishers reject the default, Type 3 fonts. A `$` in a name is no formula."""
_ALIGNMENT = {"start": "left", "middle": "center", "end": "right"}


def as_pdf(drawing: Drawing) -> bytes:
    """The user's own settings of matplotlib have no effect."""
    defaults = {name: value for name, value in rcParamsDefault.items() if not name.startswith("backend")}
    with rc_context(defaults | _SETTINGS), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing|Matplotlib currently does not support")  # see _other_font
        figure = Figure((drawing.width / 72, drawing.height / 72))
        page = Affine2D().scale(1 / drawing.width, -1 / drawing.height).translate(0, 1) + figure.transFigure
        for shape in visible_shapes(drawing):
            patch = Polygon(
                shape.points,
                closed=bool(shape.fill),
                facecolor=shape.fill or "none",
                edgecolor=shape.stroke or "none",
                linewidth=shape.width,
                linestyle=(0, tuple(dash / shape.width for dash in shape.dashes)) if shape.dashes else "solid",
                joinstyle="round",
                alpha=shape.opacity if shape.opacity < 1 else None,
                transform=page,
            )
            figure.add_artist(patch)
        for text in drawing.texts:
            if font := _other_font(text.content):
                outline = _outline(text, font, drawing.font_size)
                figure.add_artist(PathPatch(outline, facecolor="black", linewidth=0, transform=page))
            else:
                turn = {"rotation": 90 * text.is_upright, "rotation_mode": "anchor", "ha": _ALIGNMENT[text.anchor]}
                figure.text(text.x, text.y, text.content, size=drawing.font_size, transform=page, **turn)
        content = io.BytesIO()
        figure.savefig(content, format="pdf", metadata={"Title": drawing.title, "CreationDate": None})
    return content.getvalue()


def _other_font(text: str) -> str:
    """The file of an installed font for a text that matplotlib's lacks, such as a Japanese name; otherwise empty."""
    if text.isascii() or _characters(font_manager.findfont("DejaVu Sans")).issuperset(map(ord, text)):
        return ""
    fonts = sorted(
        (font.style != "normal", font.weight not in (400, "normal"), "Sans" not in font.name, font.fname)
        for font in font_manager.fontManager.ttflist
        if "Last Resort" not in font.name
    )
    found = next((font[-1] for font in fonts if _characters(font[-1]).issuperset(map(ord, text))), "")
    if not found:
        _warn_of_missing_font()
    return found


@cache
def _warn_of_missing_font() -> None:
    logging.getLogger(__name__).warning(
        "warning: the PDF figures show boxes for characters that no installed font has: install one, such as "
        "fonts-noto-cjk for Japanese, and delete the font list in %s",
        get_cachedir(),
    )


@cache
def _characters(font: str) -> frozenset[int]:
    return frozenset(font_manager.get_font(font).get_charmap())


def _outline(text: Text, font: str, size: float) -> TextPath:
    """Outlines work with every kind of font file."""
    properties = font_manager.FontProperties(fname=font)
    path = TextPath((0, 0), text.content.replace("$", r"\$"), size, properties)
    shift = path.get_extents().x1 * list(_ALIGNMENT).index(text.anchor) / 2
    place = Affine2D().translate(-shift, 0).rotate_deg(90 * text.is_upright).scale(1, -1).translate(text.x, text.y)
    return path.transformed(place)
