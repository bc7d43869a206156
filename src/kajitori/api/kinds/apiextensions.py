"""The kinds of apiextensions.k8s.io."""

from kajitori.api.columns.cells import WITHOUT_OWN_COLUMNS
from kajitori.api.defaults import extensions
from kajitori.api.resource import Resource
from kajitori.api.subresource import status
from kajitori.api.validation import custom_resources as custom_resources_validation
from kajitori.api.warnings import extensions as extensions_warnings
from kajitori.api.write_rules import Deletes, Writes

CUSTOM_RESOURCE_DEFINITION = Resource(
    group="apiextensions.k8s.io",
    version="v1",
    kind="CustomResourceDefinition",
    plural="customresourcedefinitions",
    namespaced=False,
    short_names=("crd", "crds"),
    categories=("api-extensions",),
    subresources=(status(custom_resources_validation.validate_definition_status),),
    definition="io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinition",
    columns=WITHOUT_OWN_COLUMNS,
    default=extensions.default_custom_resource_definition,
    validate=custom_resources_validation.validate_definition,
    revalidate=custom_resources_validation.revalidate_definition,
    validate_update=custom_resources_validation.validate_definition_update,
    prepare_create=extensions.prepare_custom_resource_definition,
    prepare_update=extensions.prepare_custom_resource_definition_update,
    begin_deletion=extensions.begin_definition_deletion,
    counts_generation=True,
    warnings=extensions_warnings.definition_warnings,
    writes=Writes(
        any_finalizer=True, unconditional_update=False, upstream_key="apiextensions.k8s.io/customresourcedefinitions"
    ),
    deletes=Deletes(pins_uid=True),
)

RESOURCES = (CUSTOM_RESOURCE_DEFINITION,)
