"""A page size without a limit in the cgroup would be unlimited."""

from kajitori.kubelet.cgroups.limits import CgroupTraits, container_resources
from tools.harness.fakes.node import pod_object


def test_a_container_gets_only_the_huge_pages_that_it_requests():
    container = {"name": "main", "resources": {"limits": {"memory": "64Mi", "hugepages-2Mi": "8Mi"}}}
    traits = CgroupTraits(memory_bytes=2**34, page_sizes=(2**21, 2**30))
    found = container_resources(pod_object(containers=[container]), container, traits)
    assert found.huge_pages == {2**21: 8 * 2**20, 2**30: 0}
