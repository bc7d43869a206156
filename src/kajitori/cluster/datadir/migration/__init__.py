"""Converts what earlier releases stored, so that all other code reads one form.

`files` converts a stopped data directory or an unpacked backup in place. `record` converts `cluster.json` as it is
read, because commands such as `status` and `down` need it before the first `up`. `single_tar` reads the volumes of
backups in the first format, which may not fit on the disk twice.

No step looks at the format number: releases up to d729586a lowered it, and a rollback to one lowers it again.
"""
