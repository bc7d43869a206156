"""StorageVersionMigration of storagemigration.k8s.io (KEP-4192). It needs a feature gate."""

from kajitori.api.columns import gated as columns
from kajitori.api.defaults.status import begin_with, keep_status
from kajitori.api.resource import Resource
from kajitori.api.subresource import METADATA, status
from kajitori.api.validation import storage_migrations
from kajitori.api.write_rules import Writes

STORAGE_VERSION_MIGRATION = Resource(
    group="storagemigration.k8s.io",
    version="v1beta1",
    kind="StorageVersionMigration",
    plural="storageversionmigrations",
    namespaced=False,
    definition="io.k8s.api.storagemigration.v1beta1.StorageVersionMigration",
    subresources=(status(storage_migrations.validate_migration_status, keeps=METADATA),),
    columns=columns.STORAGE_VERSION_MIGRATION,
    validate=storage_migrations.validate_migration,
    validate_update=storage_migrations.validate_migration_update,
    prepare_create=begin_with({}),
    prepare_update=keep_status,
    writes=Writes(unconditional_update=False, checks_as_new=1),
)
