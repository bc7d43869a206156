"""An owner who operates a database with two replicas by a seed, and follows any advice.

The invariant: an application that starts has every acknowledged row, unless its owner has confirmed that loss. It uses
none of the product's functions, so this also runs with the source of earlier releases.

The disk of the volumes is a bind mount, so this runs in its own mount namespace:
`unshare -rm python -m tests.support.cluster.claims DIRECTORY STEPS SEED...` prints the violations as JSON.
"""

import io
import json
import os
import re
import shlex
import sys
import tarfile
from collections import Counter
from contextlib import redirect_stderr, suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random
from unittest.mock import patch

from kajitori.api.errors import NotFound
from kajitori.api.kinds.apps import STATEFUL_SET
from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD
from kajitori.api.kinds.storage import STORAGE_CLASS
from kajitori.cluster.backup.data_loss import accept_data_loss
from kajitori.cluster.backup.volume_data import read_objects
from kajitori.kit.errors import CommandError
from kajitori.kit.mounts import MS_BIND, mount, unmount
from tests.support.cluster.claim_site import NAMESPACE, SETTLE_S, Site, database, storage_class
from tests.support.cluster.volumes import RECORD

PODS = ("db-0", "db-1")


def read_rows(directory):
    return set((directory / "rows").read_text().split()) if (directory / "rows").exists() else set()


@dataclass
class Backup:
    archive: Path
    rows: dict
    """By pod."""
    directories: dict
    """The rows of each saved directory, by its name."""


class Sequence:
    """`rows` is what each pod must have. Only a write or an explicit choice of the owner changes it."""

    has_new_steps = not os.environ.get("KAJITORI_FIRST_STEPS")
    """Off for the seeds that are known to find the faults of a release."""

    def __init__(self, site, top, seed, counts):
        self.site, self.top, self.random, self.counts = site, top, Random(seed), counts
        self.layout, self.log, self.backups = site.layout, [], []
        self.rows = {pod: set() for pod in PODS}
        self.when_scaled = self.random.choice(("Retain", "Delete"))
        self.reclaim_policy = self.random.choice(("Retain", "Delete"))

    def run(self, length):
        (self.top / "disk").mkdir()
        self.layout.volumes.mkdir()
        self.mount_disk()
        self.note(f"(whenScaled: {self.when_scaled})")
        self.note(f"(reclaimPolicy: {self.reclaim_policy})")
        self.site.up()
        self.install()
        self.check("install", may_wait=False)
        self.back_up()
        ordinary = [
            self.back_up,
            self.create_claim_again,
            self.restore_claim,
            self.roll_back,
            self.restore_only_volumes,
        ]
        disasters = [self.keep_volumes, self.keep_volumes_without_disk, self.apply_by_hand]
        if self.has_new_steps:
            ordinary += [self.back_up_busy_volume, self.rehearse_in_second_cluster, self.restore_without_a_choice]
            disasters += [self.retry_installation]
        for step in self.random.choices([*ordinary, *disasters, self.restore_claim, self.keep_volumes], k=length):
            self.note(step.__name__)
            self.write()
            step()
            self.check(step.__name__, may_wait=step in disasters)

    def note(self, text):
        self.log.append(text)
        self.counts[text] += 1

    def mount_disk(self):
        mount(str(self.top / "disk"), self.layout.volumes, flags=MS_BIND)

    def install(self):
        self.site.ask(lambda client: client.create(STORAGE_CLASS, storage_class(self.reclaim_policy)))
        self.site.ask(lambda client: client.create(STATEFUL_SET, database(len(PODS), self.when_scaled)))
        self.site.wait()

    def write(self):
        for pod, directory in self.site.mounts().items():
            with (directory / "rows").open("a") as file:
                print(row := f"{pod}/{len(self.log)}", file=file)
            self.rows[pod].add(row)

    def check(self, step, *, may_wait):
        if len(self.site.mounts()) < len(PODS):
            self.site.wait(SETTLE_S)
        waiting = sorted(self.rows.keys() - self.site.mounts().keys())
        assert may_wait or not waiting, f"{step}: a pod waits without need"
        for pod in waiting:
            self.choose_copy(pod)
        if waiting:
            self.site.wait(SETTLE_S)
        mounts = self.site.mounts()
        assert len(mounts) == len(PODS), f"{step}: the fix does not work"
        assert self.site.status() == "ok", f"{step}: status reports a problem of a running application"
        for pod, directory in mounts.items():
            assert self.rows[pod] <= read_rows(directory), f"{step}: the application has lost rows"
            self.rows[pod] = read_rows(directory)

    def choose_copy(self, pod):
        """Run one of the event's commands. The first must have every row, and only the second gives them up."""
        commands = re.findall("`(kajitori restore .*?)`", self.site.failed_mount(pod))
        assert commands, "a pod waits without a fix"
        assert all(command in self.site.status() for command in commands), "status hides why a pod waits"
        contents = [read_rows(Path(shlex.split(command)[2])) for command in commands]
        assert self.rows[pod] <= contents[0], "the copy that is called newer lacks rows"
        choice = self.random.randrange(len(commands))
        self.note(("(chooses the newer copy)", "(chooses the bound copy)")[choice])
        before = self.all_rows()
        self.follow_advice(shlex.split(commands[choice])[2:])
        assert self.all_rows() >= before, "a choice deletes data"
        self.rows[pod] = contents[choice]

    def all_rows(self):
        return {row for directory in self.layout.volumes.glob("pvc-*") for row in read_rows(directory)}

    def follow_advice(self, words):
        """Restore a claim. If its pods must stop for that, stop them as the message says, and start them again."""
        try:
            self.site.restore(*words)
            return
        except CommandError as error:
            message = str(error)
            if "uses the claim" not in message:
                raise
        stop, _, start = message.partition("Repeat this command")
        if not start:  # earlier releases only say "scale its workload to zero"
            self.site.patch_set("db", {"replicas": 0})
        for line in re.findall("(?m)^  (.*)", stop):
            self.site.type(line)
        try:
            self.site.restore(*words)
        finally:
            if not start:
                self.site.patch_set("db", {"replicas": len(PODS)})
            for line in re.findall("(?m)^  (.*)", start):
                self.site.type(line)
        (workload,) = self.site.list(STATEFUL_SET)
        policy = workload["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"]
        assert policy == self.when_scaled, "the advice changes the workload for good"

    def back_up(self):
        options = {} if self.has_new_steps else {"volumes": True}
        self.site.back_up(archive := self.top / f"backup-{len(self.backups)}", **options)
        directories = {each.name: read_rows(each) for each in self.layout.volumes.glob("pvc-*")}
        self.backups.append(Backup(archive, {pod: set(rows) for pod, rows in self.rows.items()}, directories))

    def back_up_busy_volume(self):
        """Each row goes to two files. One is written after the backup has read the other."""
        directory, add_bytes = self.site.mounts()[self.random.choice(PODS)], tarfile.TarFile.addfile
        pending = [f"busy/{len(self.log)}"]

        def add_and_write(archive, member, *content):
            if pending and directory.name in member.name:
                for name in ("ledger", "journal"):
                    with (directory / name).open("a") as file:
                        print(pending[0], file=file)
                pending.clear()
            return add_bytes(archive, member, *content)

        with patch.object(tarfile.TarFile, "addfile", add_and_write):
            self.back_up()
        restored = self.restore_in_second_cluster(self.backups[-1]) / "volumes" / directory.name
        assert not pending, "a backup copies a volume to the disk first"
        for name in ("ledger", "journal"):
            assert (restored / name).read_text() == (directory / name).read_text(), "a backup mixes two moments"

    def restore_in_second_cluster(self, backup):
        self.site.restore(backup.archive, "--data-dir", second := self.top / f"second-{len(self.log)}")
        return second

    def rehearse_in_second_cluster(self):
        """Overwrite the rows wherever the second cluster's objects lead."""
        if self.random.random() < 0.5:
            backup = self.random.choice(self.backups)
        else:
            self.site.back_up(archive := self.top / f"objects-{len(self.log)}", volumes=False)
            backup = Backup(archive, {}, {})
        for _, volume in read_objects(self.restore_in_second_cluster(backup) / "store.db", "persistentvolumes"):
            with suppress(FileNotFoundError):
                Path(volume["spec"]["hostPath"]["path"], "rows").write_text("rehearsal")

    def restore_without_a_choice(self):
        self.back_up()
        self.write()
        self.site.down()
        with suppress(CommandError):
            self.site.restore(self.backups[-1].archive, *self.random.choice(((), ("--yes",))))
        self.site.up()

    def retry_installation(self):
        """Like `helm install --atomic` after a loss of the objects: the first attempt waits, and is undone."""
        self.apply_by_hand()
        self.site.wait(SETTLE_S)
        started = self.site.mounts()

        async def uninstall(client):
            for pod in PODS:
                if pod not in started:
                    await client.delete(PERSISTENT_VOLUME_CLAIM, f"data-{pod}", NAMESPACE)
                    await client.delete(POD, pod, NAMESPACE)

        self.site.ask(uninstall)
        self.site.wait()
        for pod in self.site.list(POD):  # one that was created before its claim was gone gets no new one
            if pod["metadata"]["name"] not in started:
                self.site.ask(lambda client, pod=pod: client.delete(POD, pod["metadata"]["name"], NAMESPACE))

    def create_claim_again(self):
        pod = self.random.choice(PODS)
        volume = self.site.mounts()[pod].name

        async def delete(client):
            await client.delete(PERSISTENT_VOLUME_CLAIM, f"data-{pod}", NAMESPACE)
            await client.delete(POD, pod, NAMESPACE)
            if self.random.random() < 0.5:
                await client.delete(PERSISTENT_VOLUME, volume)

        self.site.ask(delete)
        self.site.wait()
        self.rows[pod] = set()
        if pod not in self.site.mounts():  # a pod that is created before its claim is gone gets no new one
            with suppress(NotFound):
                self.site.ask(lambda client: client.delete(POD, pod, NAMESPACE))

    def restore_claim(self):
        pod, backup = self.random.choice(PODS), self.random.choice(self.backups)
        words = (backup.archive, "--claim", f"{NAMESPACE}/data-{pod}")
        try:
            self.follow_advice(words)
            self.rows[pod] = set(backup.rows[pod])
        except CommandError as error:
            listed = re.findall(r"(?m)^  (pvc-\S+)", str(error))
            if not listed:
                self.check("restore_claim", may_wait=False)  # what the attempt has cost is the worse fault
                raise
            self.follow_advice((*words, "--from-volume", chosen := self.random.choice(listed)))
            self.rows[pod] = set(backup.directories[chosen])

    def roll_back(self):
        backup = self.random.choice(self.backups)
        self.site.down()
        self.site.restore(backup.archive, "--replace-volumes")
        self.rows = {pod: set(rows) for pod, rows in backup.rows.items()}
        self.site.up()

    def restore_only_volumes(self):
        backup, mounts = self.random.choice(self.backups), self.site.mounts()
        self.site.down()
        self.site.restore(backup.archive, "--only-volumes", "--replace-volumes")
        for pod, directory in mounts.items():
            self.rows[pod] = set(backup.directories.get(directory.name, self.rows[pod]))
            is_named = f"{NAMESPACE}/data-{pod} will not use" in self.site.said
            assert is_named or backup.rows[pod] <= read_rows(directory), "a restore is silently without effect"
        self.site.up()

    def lose_datastore(self):
        self.site.down()
        self.layout.store.unlink()

    def keep_volumes(self):
        self.lose_datastore()
        self.site.restore(self.random.choice(self.backups).archive, "--keep-volumes", "--yes")
        self.site.up()

    def keep_volumes_without_disk(self):
        archive = self.random.choice(self.backups).archive
        self.lose_datastore()
        unmount(str(self.layout.volumes))
        try:
            self.site.restore(archive, "--keep-volumes", "--yes")
        except CommandError:
            self.note("(mounts the disk late)")
            self.mount_disk()
            self.site.restore(archive, "--keep-volumes", "--yes")
        self.site.up()

    def apply_by_hand(self):
        """Start without objects, and install the application again."""
        self.lose_datastore()
        accept_data_loss(self.layout, RECORD)
        self.site.up()
        self.install()


def explore(top, length, seeds):
    """Return the first sequence of each violation, and how often each step was taken."""
    mount("tmpfs", top, "tmpfs")
    violations, counts = {}, Counter()
    for seed in seeds:
        (work := top / str(seed)).mkdir()
        with Site(work / "data") as site:
            sequence = Sequence(site, work, seed, counts)
            try:
                sequence.run(length)
            except (AssertionError, CommandError, OSError) as error:
                violations.setdefault(str(error), f"seed {seed}: {' '.join(sequence.log)}")
    return violations, counts


if __name__ == "__main__":
    with patch("sys.stdin", io.StringIO()), redirect_stderr(io.StringIO()):
        result = explore(Path(sys.argv[1]), int(sys.argv[2]), map(int, sys.argv[3:]))
    json.dump(result, sys.stdout, indent=1)
