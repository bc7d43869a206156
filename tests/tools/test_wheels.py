"""The check of the installation page, on a made-up resolution."""

from tools.lint.wheels import find_faults, find_support

DEBIAN = "Linux with glibc 2.31 to 2.38 (Debian 12)"
PYTHONS = ["3.14", "3.15"]


def package(*tags, **more):
    return {"name": "a", "wheels": [{"url": f"files/a-1-{tag}.whl"} for tag in tags], **more}


def test_a_python_or_an_extra_needs_a_wheel_for_each_architecture():
    tags = ("cp314-cp314-manylinux_2_17", "cp315-cp315-manylinux_2_39")
    core = [package(*(f"{tag}_{each}" for tag in tags for each in ("x86_64", "aarch64")))]
    extras = {
        "pure": [package("py3-none-any"), package(marker="sys_platform == 'darwin'")],
        "intel": [package("cp311-abi3-manylinux2014_x86_64")],
    }
    assert find_support(core, extras, PYTHONS, DEBIAN) == {"3.14": ["intel"]}


def test_the_page_and_the_readme_are_held_to_the_result():
    systems = {"old": {"3.14": []}}
    assert not list(find_faults(systems, PYTHONS, "| old | 3.14 | none |", "uvx --python 3.14 --from ."))
    row, command = find_faults(systems, PYTHONS, "| old | 3.14, 3.15 | none |", "uvx --from .")
    assert "| old | 3.14 | none |" in row and "may choose Python 3.15" in command
