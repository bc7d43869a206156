"""`image prune` keeps every image that is named in any way, and those from registries."""

from kajitori.images.node_images import StoredImage
from kajitori.images.pruning import image_references, unused_images


def test_only_loaded_images_without_a_user_are_unused():
    names = ("tag", "pinned", "running", "volume", "pulled", "unused")
    tags = [StoredImage(f"docker.io/library/{name}:1", f"sha256:{name}", "") for name in names]
    ids = [StoredImage(f"sha256:id-{name}", f"sha256:{name}", "") for name in (*names, "replaced")]
    objects = [
        {"spec": {"jobTemplate": {"spec": {"template": {"spec": {"initContainers": [{"image": "tag:1"}]}}}}}},
        {"data": {"spec": {"template": {"spec": {"containers": [{"image": "pinned:2@sha256:pinned"}]}}}}},
        {"status": {"ephemeralContainerStatuses": [{"image": "", "imageID": "sha256:id-running"}]}},
        {"spec": {"volumes": [{"image": {"reference": "volume:1"}}]}},
    ]
    loaded = {image.digest for image in ids} - {"sha256:pulled"}
    assert unused_images([*tags, *ids], loaded, set(image_references(objects))) == {tags[-1], *ids[-2:]}
