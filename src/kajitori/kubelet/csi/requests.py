"""The arguments of calls to a driver, from the pod, its volume and the CSIDriver object (`driver`, its spec)."""

import base64
import hashlib
import json

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import SECRET
from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.csi import VolumeId
from kajitori.api.times import timestamp
from kajitori.client.interface import Client
from kajitori.kubelet.csi.client import Access
from kajitori.kubelet.volumes.content import TOKEN_LIFETIME_DEFAULT_S, Contents
from kajitori.kubelet.volumes.interface import VolumeUse
from kajitori.kubelet.volumes.payload import MissingPart

_PREFIX = "csi.storage.k8s.io/"
TOKENS = f"{_PREFIX}serviceAccount.tokens"


def id_of(use: VolumeUse) -> VolumeId:
    """An inline volume has no handle of its own, so one is derived from the pod and the volume's name."""
    if use.persistent:
        return VolumeId(use.source["driver"], use.source["volumeHandle"])
    return VolumeId(use.source["driver"], "csi-" + hashlib.sha256(f"{uid_of(use.pod)}{use.name}".encode()).hexdigest())


def lifecycle_mode(use: VolumeUse) -> str:
    return "Persistent" if use.persistent else "Ephemeral"


def check_lifecycle_mode(use: VolumeUse, driver: Object) -> None:
    """Raises MissingPart."""
    mode, modes = lifecycle_mode(use), driver.get("volumeLifecycleModes") or ["Persistent"]
    if mode not in modes:
        why = f"only supports {json.dumps(modes)}" if driver else "no CSIDriver object"
        raise MissingPart(
            "kubernetes.io/csi: mounter.SetupAt failed to check volume lifecycle mode: "
            f'volume mode "{mode}" not supported by driver {use.source["driver"]} ({why})'
        )


def access_of(use: VolumeUse) -> Access:
    return Access(
        mode=(use.spec.get("accessModes") or ["ReadWriteOnce"])[0],
        is_block=use.is_block,
        fs_type=use.source.get("fsType") or "",
        mount_flags=tuple(use.spec.get("mountOptions") or ()),
        group=use.fs_group,
    )


def takes_fs_group(use: VolumeUse, driver: Object) -> bool:
    """Whether `fsGroupPolicy` lets the kubelet change the ownership of the files."""
    policy = driver.get("fsGroupPolicy")
    if use.is_block or policy == "None":
        return False
    modes = use.spec.get("accessModes") or ["ReadWriteOnce"]
    return policy == "File" or bool(use.source.get("fsType") and {"ReadWriteOnce", "ReadWriteOncePod"} & set(modes))


def volume_context(use: VolumeUse, driver: Object) -> dict[str, str]:
    context = dict(use.source.get("volumeAttributes") or {})
    if driver.get("podInfoOnMount"):
        info = {
            "pod.name": name_of(use.pod),
            "pod.namespace": namespace_of(use.pod),
            "pod.uid": uid_of(use.pod),
            "serviceAccount.name": use.pod["spec"].get("serviceAccountName") or "",
            "ephemeral": "false" if use.persistent else "true",
        }
        context |= {_PREFIX + key: value for key, value in info.items()}
    return context


def volume_data(use: VolumeUse, node_name: str) -> Object:
    volume = id_of(use)
    return {
        "attachmentID": volume.attachment_name(node_name),
        "driverName": volume.driver,
        "nodeName": node_name,
        "specVolID": use.name,
        "volumeHandle": volume.handle,
        "volumeLifecycleMode": lifecycle_mode(use),
    }


async def tokens(use: VolumeUse, driver: Object, cache: Contents) -> dict[str, str]:
    """The service account tokens that the driver requests, as one entry. Raises StatusError or Disconnected."""
    found = {}
    for request in () if use.is_block else driver.get("tokenRequests") or ():
        audience = request.get("audience") or ""
        token = await cache.token(use.pod, audience, request.get("expirationSeconds") or TOKEN_LIFETIME_DEFAULT_S)
        found[audience] = {"token": token.text, "expirationTimestamp": timestamp(token.expires_s)}
    return {TOKENS: json.dumps(found, separators=(",", ":"))} if found else {}


async def secrets(client: Client, use: VolumeUse, field: str) -> dict[str, str]:
    """The data of the Secret that `field` refers to. Raises MissingPart or Disconnected."""
    reference = use.source.get(field)
    if not reference:
        return {}
    namespace, name = reference["namespace"] if use.persistent else namespace_of(use.pod), reference["name"]
    try:
        secret = await client.get(SECRET, name, namespace)
        return {key: base64.b64decode(value).decode() for key, value in (secret.get("data") or {}).items()}
    except (StatusError, UnicodeDecodeError) as error:
        why = error if isinstance(error, StatusError) else "its values must be valid UTF-8"
        raise MissingPart(f"fetching {field[0].upper()}{field[1:]} {namespace}/{name} failed: {why}") from None
