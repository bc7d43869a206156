"""`kajitori image`."""

from dataclasses import asdict
from pathlib import Path

import click

from kajitori.cli.help import Group
from kajitori.cli.interface import Application
from kajitori.cli.options.shared import EXISTING_FILE, NEW_FILE, data_dir_option, output_option
from kajitori.cli.output import print_json, print_table


@click.group(
    cls=Group,
    examples=(
        'sudo kajitori image load "$(sudo kajitori image build image.toml)"',
        "docker save web:1.0 | sudo kajitori image load -",
    ),
)
def image() -> None:
    """Build, load and list container images without a registry."""


@image.command()
@click.argument("spec", type=EXISTING_FILE)
@click.option("-o", "--output", type=NEW_FILE, help="Archive to write. [default: a file in the image cache]")
@click.pass_obj
def build(application: Application, spec: Path, output: Path | None) -> None:
    """Build an OCI archive from Debian packages and files.

    SPEC is the image's TOML file. The path of the archive is printed.
    """
    click.echo(application.image_build(spec, output))


@image.command()
@data_dir_option
@click.argument(
    "archives", nargs=-1, required=True, type=click.Path(path_type=Path, exists=True, dir_okay=False, allow_dash=True)
)
@click.pass_obj
def load(application: Application, data_dir: Path, archives: tuple[Path, ...]) -> None:
    """Load OCI or Docker archives into this machine's nodes.

    `-` reads an archive from standard input.
    """
    application.image_load(data_dir, archives)


@image.command("list")
@data_dir_option
@output_option
@click.pass_obj
def list_images(application: Application, data_dir: Path, output: str) -> None:
    """List the images on this machine's nodes."""
    images = application.image_list(data_dir)
    if output == "json":
        print_json({"images": [asdict(each) for each in images]})
    else:
        rows = ((each.name, each.digest.partition(":")[2][:12], each.size, ",".join(each.nodes)) for each in images)
        print_table([("IMAGE", "DIGEST", "SIZE", "NODES"), *rows])
