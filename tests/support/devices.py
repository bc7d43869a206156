"""Documents of dynamic resource allocation for tests."""

DRIVER = "gpu.example.com"
_VERSION = "resource.k8s.io/v1"


def device_class(name="gpu", **spec):
    return {"apiVersion": _VERSION, "kind": "DeviceClass", "metadata": {"name": name}, "spec": spec}


def device(name, attributes=None, **fields):
    kinds = {str: "string", int: "int", bool: "bool"}
    typed = {key: {kinds[type(value)]: value} for key, value in (attributes or {}).items()}
    return {"name": name, "attributes": typed, **fields}


def resource_slice(pool, *devices, name="", slices=1, generation=1, **spec):
    """The pool is on the node of its name, unless `spec` selects nodes."""
    where = {} if spec.keys() & {"allNodes", "nodeSelector", "perDeviceNodeSelection"} else {"nodeName": pool}
    return {
        "apiVersion": _VERSION,
        "kind": "ResourceSlice",
        "metadata": {"name": name or pool},
        "spec": {
            "driver": DRIVER,
            "pool": {"name": pool, "generation": generation, "resourceSliceCount": slices},
            "devices": [device(each) if isinstance(each, str) else each for each in devices],
            **where,
            **spec,
        },
    }


def wanted(selector="", **fields):
    selectors = {"selectors": [{"cel": {"expression": selector}}]} if selector else {}
    return {"deviceClassName": "gpu", **selectors, **fields}


def request(name="gpu", selector="", **fields):
    return {"name": name, "exactly": wanted(selector, **fields)}


def resource_claim(name, *requests, **devices):
    return {
        "apiVersion": _VERSION,
        "kind": "ResourceClaim",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"devices": {"requests": list(requests) or [request()], **devices}},
    }


def uses(*claims):
    """The pod spec field that names the claims."""
    return {"resourceClaims": [{"name": name, "resourceClaimName": name} for name in claims]}


def attribute(name):
    return f'device.attributes["{DRIVER}"].{name}'
