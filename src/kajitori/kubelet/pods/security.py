"""Turns a pod's and a container's securityContext into settings for the runtime."""

from functools import cache
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.kit.user_namespace import mapped_ids
from kajitori.kubelet.pods.environment import ConfigProblem
from kajitori.kubelet.runtime.interface import (
    ImageRecord,
    NamespaceMode,
    Namespaces,
    ProfileKind,
    Security,
    SecurityProfile,
    SelinuxLabel,
    UserRange,
)

MASKED_PATHS = (
    "/proc/asound",
    "/proc/acpi",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/sys/firmware",
    "/sys/devices/virtual/powercap",
)
READ_ONLY_PATHS = ("/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger")
THERMAL = "devices/system/cpu/cpu*/thermal_throttle"
SECCOMP_DIR = Path("/var/lib/kubelet/seccomp")


@cache
def masked_paths(sys: Path = Path("/sys")) -> tuple[str, ...]:
    """The paths of the node that containers must not see. For example, the temperature of its processors leaks what
    others compute."""
    return (*MASKED_PATHS, *sorted(str(path) for path in sys.glob(THERMAL)))


def seccomp_profile(*contexts: Object, default: ProfileKind = ProfileKind.UNCONFINED) -> SecurityProfile:
    """The profile of the first context that has one."""
    for context in contexts:
        if profile := context.get("seccompProfile"):
            kind = ProfileKind(profile.get("type") or "Unconfined")
            local = str(SECCOMP_DIR / (profile.get("localhostProfile") or "")) if kind is ProfileKind.LOCALHOST else ""
            return SecurityProfile(kind, local)
    return SecurityProfile(default)


def apparmor_profile(*contexts: Object) -> SecurityProfile | None:
    """The profile of the first context that has one; without one the runtime chooses."""
    profile = next((context["appArmorProfile"] for context in contexts if context.get("appArmorProfile")), None)
    if profile is None:
        return None
    return SecurityProfile(ProfileKind(profile["type"]), profile.get("localhostProfile") or "")


def selinux_label(*contexts: Object) -> SelinuxLabel | None:
    """The SELinux label of the first security context that has `seLinuxOptions`; None if none has."""
    options = next((context["seLinuxOptions"] for context in contexts if context.get("seLinuxOptions")), None)
    return SelinuxLabel(**options) if options is not None else None


def has_strict_groups(pod: Object) -> bool:
    return (pod["spec"].get("securityContext") or {}).get("supplementalGroupsPolicy") == "Strict"


def pod_namespaces(pod: Object, target_id: str = "", users: UserRange | None = None) -> Namespaces:
    """Return the Linux namespaces that a pod's containers use.

    `target_id` is the container whose PID namespace an ephemeral container joins.
    """
    spec = pod["spec"]
    pid = NamespaceMode.CONTAINER
    if spec.get("hostPID"):
        pid = NamespaceMode.NODE
    elif spec.get("shareProcessNamespace"):
        pid = NamespaceMode.POD
    elif target_id:
        pid = NamespaceMode.TARGET
    return Namespaces(
        network=NamespaceMode.NODE if spec.get("hostNetwork") else NamespaceMode.POD,
        pid=pid,
        ipc=NamespaceMode.NODE if spec.get("hostIPC") else NamespaceMode.POD,
        target_id=target_id,
        users=users,
    )


def _first(key: str, *contexts: Object) -> int | None:
    """The value of an ID field, such as `runAsUser`, in the first security context that sets it; otherwise None."""
    return next((int(context[key]) for context in contexts if context.get(key) is not None), None)


def container_security(
    pod: Object,
    container: Object,
    image: ImageRecord | None,
    extra_groups: tuple[int, ...] = (),
    *,
    seccomp_default: bool = False,
) -> Security:
    """Combine the container's and the pod's `securityContext` into the runtime's security settings.

    With `seccomp_default`, a container without a seccomp profile gets RuntimeDefault instead of Unconfined. Raises
    ConfigProblem if the container would violate `runAsNonRoot`, or if a rootless node lacks the image's user ID.
    """
    default_profile = ProfileKind.RUNTIME_DEFAULT if seccomp_default else ProfileKind.UNCONFINED
    pod_context = pod["spec"].get("securityContext") or {}
    container_context = container.get("securityContext") or {}
    user = _first("runAsUser", container_context, pod_context)
    group = _first("runAsGroup", container_context, pod_context)
    non_root = container_context.get("runAsNonRoot", pod_context.get("runAsNonRoot"))
    _check_non_root(pod, container, image, user, required=bool(non_root))
    capabilities = container_context.get("capabilities") or {}
    privileged = bool(container_context.get("privileged"))
    unmasked = privileged or container_context.get("procMount") == "Unmasked"
    groups = [*(pod_context.get("supplementalGroups") or ()), *extra_groups]
    if pod_context.get("fsGroup") is not None:
        groups.append(pod_context["fsGroup"])
    run_as_user, username = user, ""
    if user is None and image is not None and image.username:
        username = image.username
    elif user is None:
        # The user is always named, because a runtime accepts no group without a user.
        run_as_user = (image.uid if image is not None else None) or 0
        if run_as_user >= mapped_ids():
            raise ConfigProblem(
                f"the image's user is {run_as_user}, but this rootless node has only the ids 0 to {mapped_ids() - 1}: "
                "set a lower runAsUser"
            )
    return Security(
        add_capabilities=tuple(capabilities.get("add") or ()),
        drop_capabilities=tuple(capabilities.get("drop") or ()),
        privileged=privileged,
        run_as_user=run_as_user,
        run_as_group=group,
        run_as_username=username,
        read_only_root=bool(container_context.get("readOnlyRootFilesystem")),
        supplemental_groups=tuple(dict.fromkeys(groups)),
        no_new_privileges=container_context.get("allowPrivilegeEscalation") is False,
        masked_paths=() if unmasked else masked_paths(),
        read_only_paths=() if unmasked else READ_ONLY_PATHS,
        seccomp=SecurityProfile(ProfileKind.UNCONFINED)
        if privileged
        else seccomp_profile(container_context, pod_context, default=default_profile),
        apparmor=apparmor_profile(container_context, pod_context),
        selinux=selinux_label(container_context, pod_context),
        strict_groups=has_strict_groups(pod),
    )


def _check_non_root(
    pod: Object, container: Object, image: ImageRecord | None, user: int | None, *, required: bool
) -> None:
    """Raise ConfigProblem if `runAsNonRoot` is `required`, and the container may run as root.

    `user` is its `runAsUser`. Without one, the image's user counts.
    """
    if not required:
        return
    where = f'(pod: "{pod["metadata"]["name"]}_{pod["metadata"]["namespace"]}({pod["metadata"]["uid"]})", '
    where += f"container: {container['name']})"
    if user == 0:
        raise ConfigProblem(f"container's runAsUser breaks non-root policy {where}")
    if user is not None or image is None:
        return
    if image.username:
        raise ConfigProblem(
            f"container has runAsNonRoot and image has non-numeric user ({image.username}), "
            f"cannot verify user is non-root {where}"
        )
    if not image.uid:
        raise ConfigProblem(f"container has runAsNonRoot and image will run as root {where}")
