"""The ClusterTrustBundles that a source of a projected volume selects, and the file that results."""

from collections.abc import Iterable

from kajitori.api.meta import Object, labels_of, name_of
from kajitori.api.selectors import from_label_selector
from kajitori.api.values import pem


def selected(source: Object, bundles: Iterable[Object]) -> list[Object]:
    """A signer without a label selector selects nothing."""
    if source.get("name"):
        return [each for each in bundles if name_of(each) == source["name"]]
    selector, signer = from_label_selector(source.get("labelSelector")), source.get("signerName")
    return [each for each in bundles if each["spec"].get("signerName") == signer and selector.matches(labels_of(each))]


def missing_message(source: Object) -> str:
    """The kubelet's message about a source that selects nothing."""
    if name := source.get("name"):
        return f'while getting ClusterTrustBundle: clustertrustbundle.certificates.k8s.io "{name}" not found'
    return "combination of signerName and labelSelector matched zero ClusterTrustBundles"


def trust_anchors(bundles: Iterable[Object]) -> bytes:
    """Each certificate once, without the text around it."""
    anchors = {block.der for each in bundles for block in pem.blocks(each["spec"]["trustBundle"].encode())}
    return pem.certificates_text(sorted(anchors))
