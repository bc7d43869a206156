"""The kinds of batch."""

from kajitori.api import selectable
from kajitori.api.columns import workloads as workloads_columns
from kajitori.api.defaults import workloads
from kajitori.api.defaults.status import begin_with, keep_status
from kajitori.api.resource import Resource
from kajitori.api.subresource import status
from kajitori.api.validation import job_statuses
from kajitori.api.validation import jobs as jobs_validation
from kajitori.api.warnings import workloads as workloads_warnings
from kajitori.api.write_rules import Deletes, Writes

_KEEPS_PODS = (
    "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set "
    "propagationPolicy=Orphan to suppress this warning"
)

CRON_JOB = Resource(
    group="batch",
    version="v1",
    kind="CronJob",
    plural="cronjobs",
    short_names=("cj",),
    categories=("all",),
    subresources=(status(),),
    definition="io.k8s.api.batch.v1.CronJob",
    columns=workloads_columns.CRON_JOB,
    default=workloads.default_cron_job,
    validate=jobs_validation.validate_cron_job,
    revalidate=jobs_validation.revalidate_cron_job,
    prepare_create=begin_with({}),
    prepare_update=keep_status,
    counts_generation=True,
    warnings=workloads_warnings.cron_job_warnings,
)

JOB = Resource(
    group="batch",
    version="v1",
    kind="Job",
    plural="jobs",
    categories=("all",),
    subresources=(status(job_statuses.validate_job_status, prepare=workloads.label_job_again),),
    definition="io.k8s.api.batch.v1.Job",
    columns=workloads_columns.JOB,
    selectable_fields=selectable.JOB,
    selector_refusal='field label "{}" not supported for Job',
    default=workloads.default_job,
    validate=jobs_validation.validate_job,
    revalidate=jobs_validation.revalidate_job,
    prepare_create=workloads.prepare_job,
    prepare_update=keep_status,
    counts_generation=True,
    warnings=workloads_warnings.job_warnings,
    writes=Writes(checks_as_new=1),
    deletes=Deletes(orphans_by_default=True, orphan_warning=_KEEPS_PODS),
)

RESOURCES = (
    CRON_JOB,
    JOB,
)
