"""Which pods use an image, and which of them still run its previous version."""

from kajitori.images.image_users import pods_using, pods_with_old_image

WEB = "docker.io/library/web:1"


def pod(name, image="web:1", image_id="sha256:old", phase="Running", **spec):
    return {
        "metadata": {"namespace": "shop", "name": name},
        "spec": {"nodeName": "node-1", "containers": [{"name": "main", "image": image}], **spec},
        "status": {
            "phase": phase,
            "containerStatuses": [{"name": "main", "imageID": image_id, "state": {"running": {}}}],
        },
    }


def test_containers_and_image_volumes_of_active_local_pods_use_an_image():
    volume = pod("volume", "other:1", volumes=[{"name": "v", "image": {"reference": "web:1"}}])
    unrelated = [pod("other", "web:2"), pod("done", phase="Succeeded"), pod("remote", nodeName="far")]
    assert pods_using([pod("short"), pod("full", WEB), volume, *unrelated], WEB, ["node-1"]) == [
        "shop/short",
        "shop/full",
        "shop/volume",
    ]


def test_a_pod_with_the_new_id_or_digest_is_not_old():
    pods = [pod("old"), pod("by-id", image_id="sha256:id"), pod("by-digest", image_id="web@sha256:digest")]
    assert pods_with_old_image(pods, WEB, {"sha256:id", "sha256:digest"}) == ["shop/old"]
