"""`why` in the playground, whose nodes report sockets and failed connections."""

import json

import pytest

from tests.support.course import learning

LOOPBACK = "echo 'server { listen 127.0.0.1:80; }' > /etc/nginx/conf.d/default.conf; exec nginx -g \"daemon off;\""
DENY = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}}}"


async def findings(learner, namespace="default"):
    return {
        (each["check"], each["case"]): each
        for each in (await learner.call("findings", namespace=namespace))["findings"]
    }


async def network_log(learner, pod):
    return json.loads(await learner.do(f"kubectl get --raw /api/v1/namespaces/default/pods/{pod}/log/network"))


async def test_a_service_with_the_wrong_port_is_a_finding_until_it_is_corrected():
    async with learning() as learner:
        await learner.do("kubectl create deployment web --image=nginx; kubectl expose deployment web --port=8080", 60)
        [(case, found)] = (await findings(learner)).items()
        assert (case, found["evidence"][0]["text"]) == (("service-port", "closed"), "0.0.0.0:80")
        assert not (await learner.call("whyUrl", url="http://web.default:8080/", namespace="default"))["ok"]
        await learner.do("kubectl delete service web; kubectl expose deployment web --port=8080 --target-port=80", 5)
        assert await findings(learner) == {}


async def test_a_connection_between_pods_arrives_only_at_a_port_with_a_listener():
    async with learning() as learner:
        await learner.do("kubectl run a --image=nginx; kubectl run b --image=nginx", 5)
        ends = {"from": "default/a", "to": "default/b", "protocol": "TCP"}
        assert [(await learner.call("whyConnection", port=each, **ends))["ok"] for each in ("80", "81")] == [
            True,
            False,
        ]


async def test_vi_keeps_a_write_from_the_time_that_it_was_open():
    async def edit(_name, _params):
        learner.shell.context.files["a"] = "newer"
        return "edited"

    async with learning() as learner:
        learner.shell.context.ask = edit
        assert "your text is saved as /root/a.1" in (await learner.enter("vi a")).err
        assert learner.shell.context.files == {"a": "newer", "a.1": "edited"}


async def test_a_server_on_loopback_is_a_finding():
    async with learning() as learner:
        learner.shell.context.files["start"] = LOOPBACK
        await learner.do('kubectl run web --image=nginx --port=80 --expose --command -- sh -c "$(cat start)"', 60)
        assert ("service-port", "loopback") in await findings(learner)
        assert "Welcome" not in (await learner.enter("curl -s web")).out


@pytest.mark.parametrize(
    ("mistake", "url", "failure"),
    [
        ("true", "wbe", ("Unresolved", 0)),
        ("true", "web:81", ("Unserved", 81)),
        ("kubectl expose pod web --name=other --port=82", "other:82", ("Refused", 82)),
        (f"echo '{DENY}' | kubectl apply -f -", "web", ("Denied", 80)),
    ],
)
async def test_a_pod_has_a_record_of_its_failed_connections(mistake, url, failure):
    async with learning() as learner:
        await learner.do(
            "kubectl run web --image=nginx --port=80 --expose; kubectl run a --image=busybox -- sleep 1d", 5
        )
        await learner.do(f"kubectl exec a -- wget -qO- web > /dev/null; {mistake}", 5)
        assert (await network_log(learner, "a"))["items"] == []
        await learner.enter(f"for each in 1 2; do kubectl exec a -- wget -qO- -T 1 {url}; done")
        [item] = (await network_log(learner, "a"))["items"]
        assert (item["type"], item["port"], item["count"]) == (*failure, 2)
        await learner.clock.advance(600)
        assert (await network_log(learner, "a"))["items"] == []


async def test_a_tag_that_was_never_built_is_named_and_gets_no_offer_of_a_placeholder():
    async with learning() as learner:
        learner.shell.context.files["Dockerfile"] = "FROM nginx"
        await learner.do("minikube image build -t app:1 .; kubectl create deployment app --image=app:1", 10)
        await learner.do("kubectl set image deployment/app app=app:2", 60)
        assert list(await findings(learner)) == [("image-pull", "unbuilt")]
        assert "app:2 has not been built" in (notes := "".join(learner.notes)) and "placeholder" not in notes


async def test_a_stopped_api_server_is_a_finding_and_its_pod_is_not_ready():
    async with learning() as learner:
        await learner.do("kajitori component stop apiserver", 30)
        assert list(await findings(learner, "")) == [("stopped-component", "apiserver")]
        pod = {"apiVersion": "v1", "plural": "pods", "namespace": "kube-system", "name": "kube-apiserver-simulated-1"}
        assert (await learner.call("object", **pod))["health"] == "bad"
        await learner.do("kajitori component start apiserver", 30)
        assert (await learner.call("object", **pod))["health"] == "ok"


async def test_a_failed_request_gets_no_cause_during_an_exam():
    async with learning() as learner:
        await learner.do("kubectl create service clusterip web --tcp=80")
        assert "no ready endpoints" in (await learner.enter("curl web")).err
        learner.shell.context.is_exam = True
        assert "endpoints" not in (await learner.enter("curl web")).err


async def test_npm_prints_its_version():
    async with learning() as learner:
        assert await learner.do("npm -v") == "10.0.0-playground\n"
