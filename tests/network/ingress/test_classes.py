from kajitori.api.meta import Object
from kajitori.network.ingress.classes import class_notices


def ingress_class(name: str, controller: str, **spec: Object) -> Object:
    return {"metadata": {"name": name}, "spec": {"controller": controller, **spec}}


def test_class_parameters_and_missing_classes_are_reported() -> None:
    parameters = {"apiGroup": "k8s.example.com", "kind": "IngressParameters", "name": "external"}
    classes = [
        ingress_class("ours", "kajitori.io/ingress", parameters=parameters),
        ingress_class("plain", "kajitori.io/ingress"),
        ingress_class("theirs", "example.com/other", parameters=parameters),
    ]
    ingresses = [
        {"metadata": {"namespace": "shop", "name": name}, "spec": {"ingressClassName": wanted}}
        for name, wanted in (("a", "nginx"), ("b", "ours"), ("c", "theirs"))
    ]
    assert [(notice.kind, str(notice.owner), notice.message) for notice in class_notices(ingresses, classes)] == [
        (
            "Ingress",
            "shop/a",
            "there is no IngressClass nginx, so no controller serves this Ingress; available classes: ours, plain",
        ),
        ("IngressClass", "ours", "IngressParameters external has no effect: use annotations on the Ingresses instead"),
    ]


def test_a_missing_class_in_the_old_annotation_is_reported() -> None:
    metadata = {"namespace": "shop", "name": "a", "annotations": {"kubernetes.io/ingress.class": "nginx"}}
    (notice,) = class_notices([{"metadata": metadata, "spec": {}}], [ingress_class("ours", "kajitori.io/ingress")])
    assert notice.message.startswith("there is no IngressClass nginx") and notice.message.endswith("ours")
