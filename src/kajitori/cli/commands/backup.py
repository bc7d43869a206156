"""`kajitori backup` and `restore`."""

from pathlib import Path

import click

from kajitori.app.commands.entering import enter_sandbox, releasing_name
from kajitori.cli.help import Command
from kajitori.cli.options.selection import selection
from kajitori.cli.options.shared import EXISTING_FILE, NEW_FILE, data_dir_option, yes_option
from kajitori.cluster.host.linux_features import require_linux
from kajitori.kit.console import progress


@click.command(cls=Command, examples=("kajitori backup cluster.tar.gz",))
@data_dir_option
@click.argument("archive", type=NEW_FILE)
@click.option("--volumes", is_flag=True, help="Include this machine's default volumes, and its nodes' own files.")
def backup(data_dir: Path, archive: Path, volumes: bool) -> None:
    """Save the cluster's objects, keys and settings to an archive.

    The cluster may be running or stopped. ARCHIVE must not exist yet. Images are not included.
    """
    require_linux("backup")
    enter_sandbox(data_dir, start=True, writes=archive)
    from kajitori.cluster.backup.save import back_up

    size = back_up(data_dir, archive, volumes=volumes)
    progress(f"saved {data_dir} in {archive} ({size / (1 << 20):.1f} MiB)")


@click.command(cls=Command, examples=("kajitori down && kajitori restore cluster.tar.gz",))
@data_dir_option
@click.argument("archive", type=EXISTING_FILE)
@click.option("--force", is_flag=True, help="Replace a cluster whose CA differs from the backup's.")
@yes_option
def restore(data_dir: Path, archive: Path, force: bool, yes: bool) -> None:
    """Restore a backup into a stopped or new cluster.

    Images are kept, and so are volumes unless the backup contains them.
    """
    require_linux("restore")
    from kajitori.app.commands.sandboxed import enter_new
    from kajitori.cluster.backup.archive import has_volumes

    enter_new(data_dir, selection().name, lambda: has_volumes(archive))
    from kajitori.cluster.backup.restore import restore as run_restore

    with releasing_name(data_dir):
        on_others = run_restore(data_dir, archive, force=force, yes=yes)
    progress(f"restored {archive} in {data_dir}: start it with `kajitori up`")
    if on_others:
        progress(f"then, on each other server: {on_others}")
