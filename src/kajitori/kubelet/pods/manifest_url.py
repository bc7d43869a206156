"""Static pods from a web page (`staticPodURL`): one Pod, or a list of them."""

from collections.abc import Mapping
from urllib.parse import urlsplit

from kajitori.api.meta import Object
from kajitori.client.fetch import Fetch, fetch_url
from kajitori.kit.clock import SystemClock
from kajitori.kubelet.pods.static_manifest import FILE_BYTES_MAX, BadManifest, completed, read_document

LIMIT_S = 10.0
PAGE_SOURCE = "http"


class ManifestUrl:
    """Reads static pods from a URL. If a read fails or is invalid, `pods` keeps the last valid result."""

    def __init__(self, url: str, headers: Mapping[str, tuple[str, ...]], node_name: str) -> None:
        self._url = url
        self.shown_url = urlsplit(url).hostname or "the manifest URL"
        """For the Node's conditions, which many may read: the rest of the URL may have credentials."""
        self._headers = {name: ", ".join(values) for name, values in headers.items()}
        self._node_name = node_name
        self._text = b""
        self.pods: tuple[Object, ...] = ()

    @property
    def was_read(self) -> bool:
        """Whether the URL has returned a valid manifest at least once since the node agent started."""
        return bool(self._text)

    async def refresh(self) -> None:
        """Fetch the URL, and update `pods`. Raises OSError or BadManifest; then the last pods stay."""
        text = await self._fetch()
        if text != self._text:
            self.pods, self._text = self._read(text), text

    async def _fetch(self) -> bytes:
        request = Fetch(self._url, self._headers, bytes_max=FILE_BYTES_MAX, timeout_s=LIMIT_S)
        if not (text := await fetch_url(request, SystemClock())):
            raise BadManifest("empty")
        return text

    def _read(self, text: bytes) -> tuple[Object, ...]:
        """Parse a Pod or a list of Pods into static pods. Raises BadManifest."""
        document = read_document(text, self.shown_url)
        is_list = isinstance(document, dict) and document.get("kind") in ("PodList", "List")
        items = [document]
        if is_list:
            items = document.get("items") or []
            if not isinstance(items, list) or not all(isinstance(item, dict) for item in items):
                raise BadManifest("items must be a list of Pods")
            items = [{"apiVersion": "v1", "kind": "Pod", **item} for item in items]
        return tuple(completed(item, f"url:{self._url}", PAGE_SOURCE, self._node_name) for item in items)
