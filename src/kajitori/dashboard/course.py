"""The calls of the lesson panel."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from kajitori.api.errors import BadRequest, Forbidden, NotFound, ServiceUnavailable
from kajitori.api.kinds import core
from kajitori.api.meta import Object, is_deleting, name_of, namespace_of
from kajitori.api.objects.pods import is_active, is_ready, pod_requests
from kajitori.api.values import quantity
from kajitori.configuration.section import BadConfiguration
from kajitori.controllers.autoscaling.sources import CUSTOM
from kajitori.dashboard.calls import Call
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target
from kajitori.kit.translations import Message, in_all_languages, translate
from kajitori.learn.course import classroom
from kajitori.learn.course.catalogue import (
    REAL_APPLICATION,
    SCRIPTED_APPLICATION,
    chapter_title,
    read_lessons,
    with_built_in,
)
from kajitori.learn.course.checks import check_all_steps
from kajitori.learn.course.lesson import Lesson
from kajitori.learn.course.pictures import encode_pictures
from kajitori.learn.course.settling import is_starting
from kajitori.learn.course.tutor import Tutor
from kajitori.learn.course.variables import CACHED
from kajitori.learn.playground.lessons import NODES, LessonTerminals, end_programs, restore_cluster_roles, restore_nodes
from kajitori.learn.traffic.balancer import Balancer
from kajitori.learn.traffic.routing import destination
from kajitori.sim.demand.load import LOAD, load_of

if TYPE_CHECKING:
    from kajitori.learn.course.scoring import LearnerScore

REQUESTS_MAX, TUTORS_MAX = 100, 100
WRITES = ("startLesson", "endLesson", "installScoring", "setLoad")
"""`--read-only` rejects these."""


class Course:
    """`own` are a teacher's lessons. Only the playground has `scoring`."""

    def __init__(self, own: Sequence[Lesson] = (), scoring: LearnerScore | None = None) -> None:
        self._own, self._scoring = own, scoring
        self._tutors: dict[tuple[str, str, int], Tutor] = {}
        """By lesson, run and step. At TUTORS_MAX all are dropped, and pages send their records again."""
        self.calls: Mapping[str, Call] = {
            "lessons": self._lessons,
            "lesson": self._lesson,
            "startLesson": self._start,
            "endLesson": self._end,
            "checkStep": self._check,
            "checkAttempt": self._check_attempt,
            "scoring": self._scoring_state,
            "installScoring": self._install_scoring,
            "traffic": partial(_traffic, Balancer()),
            "load": _load,
            "setLoad": _set_load,
        }

    def replace_own(self, files: Iterable[tuple[Path, bytes]]) -> list[object]:
        """For a site, whose learners should still get the other lessons if one is invalid. Returns the errors."""
        problems: list[str] = []
        self._own = read_lessons(files, problems)
        self._dismiss_tutors()
        return [in_all_languages(each) for each in problems]

    def _dismiss_tutors(self) -> None:
        for tutor in self._tutors.values():
            tutor.stop()
        self._tutors.clear()

    def _named(self, params: Params) -> Lesson:
        name = params.text("lesson")
        if found := next((each for each in with_built_in(self._own) if each.name == name), None):
            return found
        raise NotFound(Message(t"there is no lesson {name!r}"))

    async def _lessons(self, cluster: Cluster, _params: Params) -> list[Object]:
        lessons = {each.name: each for each in with_built_in(self._own)}
        scripted = lessons[SCRIPTED_APPLICATION]
        if not cluster.containers or scripted in self._own or await classroom.running(cluster.client, scripted):
            del lessons[REAL_APPLICATION]
        else:
            del lessons[SCRIPTED_APPLICATION]
        return [_summarize(each) for each in lessons.values()]

    async def _lesson(self, cluster: Cluster, params: Params) -> Object:
        lesson = self._named(params)
        steps = [
            {
                **step.texts,
                "checks": [{"text": each.text, "isInput": each.is_input} for each in step.checks],
                "files": step.files,
                **{name: getattr(step, name) for name in ("traffic", "load")},
                "scoring": step.scoring or None,
            }
            for step in lesson.steps
        ]
        about = _summarize(lesson) | {name: getattr(lesson, name) for name in ("namespace", "page", "nodes", "etcd")}
        about |= {"pictures": encode_pictures(lesson), "hasFolder": lesson.has_folder}
        lacks_containers = lesson.containers and not cluster.containers
        missing = "containers" if lacks_containers else await classroom.missing_for(cluster.client, lesson)
        if missing == "nodes" and cluster.containers and lesson.nodes <= NODES:
            # The start brings back the playground's deleted nodes, and explains any other obstacle.
            missing = "etcd" if lesson.etcd else ""
        run = await classroom.running(cluster.client, lesson)
        return {**about, "steps": steps, "missing": missing, "run": run, "canScore": self._scoring is not None}

    async def _start(self, cluster: Cluster, params: Params) -> str:
        lesson = self._named(params)
        if lesson.containers and not cluster.containers:
            raise BadRequest(Message(t"the lesson {lesson.name} needs the playground: run `kajitori playground`"))
        await self._reset(cluster)
        return await classroom.start(cluster.client, cluster.clock, lesson)

    async def _end(self, cluster: Cluster, _params: Params) -> None:
        await self._reset(cluster)
        await classroom.clean_up(cluster.client)

    async def _reset(self, cluster: Cluster) -> None:
        """Ends what an earlier lesson has left outside its objects."""
        self._dismiss_tutors()
        if self._scoring:
            self._scoring.remove()
        if cluster.containers:
            await end_programs(cluster.containers)
            await restore_cluster_roles(cluster.client)
            await restore_nodes(cluster.client, cluster.clock)

    async def _check(self, cluster: Cluster, params: Params) -> Object:
        lesson, number = self._named(params), params.number("step")
        if number >= len(lesson.steps):
            raise BadRequest(f"the lesson {lesson.name} has only {len(lesson.steps)} steps")
        run = await classroom.running(cluster.client, lesson)
        place = {"run": run, "step": number}
        if (tutor := self._tutors.get(key := (lesson.name, run, number))) is None:
            if len(self._tutors) >= TUTORS_MAX:
                self._dismiss_tutors()
            tutor = Tutor(cluster.client, cluster.clock, lesson, number, LessonTerminals(lesson, cluster.containers))
            if (saved := params.document("record")).items() >= place.items():
                tutor.resume(saved)
            self._tutors[key] = tutor
        tutor.remembered = params.document("memory").get("value")
        result = await tutor.check(params.texts("inputs"), params.text("language"))
        return {
            **{name: getattr(result, name) for name in ("met", "saw", "advice", "solution", "remembered")},
            "errors": [in_all_languages(each) for each in result.errors],
            "done": result.is_done,
            "observed": result.observed or None,
            "record": tutor.record and tutor.record | place,
            "run": run,
        }

    async def _check_attempt(self, cluster: Cluster, params: Params) -> Object:
        """All checks of a timed lesson, and whether a pod was starting while they were evaluated."""
        lesson = self._named(params)
        was_starting = await _has_starting_pods(cluster, lesson.namespace)
        met = await check_all_steps(cluster.client, cluster.clock, lesson, LessonTerminals(lesson, cluster.containers))
        return {
            "met": met,
            "hasStartingPods": was_starting or await _has_starting_pods(cluster, lesson.namespace),
            "run": await classroom.running(cluster.client, lesson),
        }

    def _plugin(self) -> LearnerScore:
        if self._scoring is None:
            raise Forbidden(
                Message("scoring functions run only in the playground: the dashboard executes no code of a lesson")
            )
        return self._scoring

    async def _scoring_state(self, _cluster: Cluster, _params: Params) -> Object:
        return self._plugin().state()

    async def _install_scoring(self, _cluster: Cluster, params: Params) -> None:
        self._plugin().install(params.text("source"), self._named(params).namespace)


async def _has_starting_pods(cluster: Cluster, namespace: str) -> bool:
    listed = await cluster.client.list(core.POD, namespace, resource_version=CACHED)
    return any(
        is_starting(pod, cluster.clock.now()) or (cluster.containers and cluster.containers.has_stale_status(pod))
        for pod in filter(is_active, listed.items)
    )


def _summarize(lesson: Lesson) -> Object:
    return {
        "name": lesson.name,
        "title": lesson.title,
        "summary": lesson.summary,
        "chapter": chapter_title(lesson),
        "minutes": lesson.minutes,
        "isTimed": lesson.is_timed,
        "stepCount": len(lesson.steps),
    }


async def _traffic(balancer: Balancer, cluster: Cluster, params: Params) -> list[Object]:
    """The outcomes that a request may have now, each with how many of `count` simulated requests had it."""
    if (count := params.number("count")) > REQUESTS_MAX:
        raise BadRequest(f"count may be at most {REQUESTS_MAX}")
    found = await destination(cluster.client, params.text("url"), params.segment("namespace", required=True))
    counts = Counter(balancer.choose(found, count, client="panel", now_s=cluster.clock.monotonic()))
    return [
        {"pod": each.pod, "status": each.status, "fault": each.fault or "", "count": counts[each]}
        | {"text": translate(each.reason, params.text("language")) or each.body.strip().partition("\n")[0]}
        for each in dict.fromkeys(found.responses)
    ]


async def _load(cluster: Cluster, params: Params) -> Object:
    """The load and latency of a Service, and the CPU usage and request of each of its pods in thousandths of a core."""
    namespace = params.segment("namespace", required=True)
    service = await cluster.client.get(core.SERVICE, params.segment("service", required=True), namespace)
    selector = ",".join(f"{key}={value}" for key, value in (service["spec"].get("selector") or {}).items())
    pods = (await cluster.client.list(core.POD, namespace, label_selector=selector)).items if selector else []
    used: dict[str, int] = {}
    with suppress(NotFound, ServiceUnavailable):
        metrics = await cluster.json(Target("metrics.k8s.io/v1beta1", "pods", namespace).path(labelSelector=selector))
        for item in metrics["items"]:
            used[name_of(item)] = sum(quantity.milli(each["usage"]["cpu"]) for each in item["containers"])
    items = [
        {"name": name_of(pod), "cpu": used.get(name_of(pod), 0), "request": pod_requests(pod).get("cpu", 0)}
        for pod in pods
        if not is_deleting(pod)
    ]
    ready = sum(is_ready(pod) and not is_deleting(pod) for pod in pods)
    return {
        "load": _first_rate(service),
        "ready": ready,
        "latencyMs": await _latency_ms(cluster, service),
        "pods": items,
    }


async def _latency_ms(cluster: Cluster, service: Object) -> int | None:
    """The mean latency of a Service's simulated load; None without one."""
    path = f"/apis/{CUSTOM}/v1beta2/namespaces/{namespace_of(service)}/services/{name_of(service)}/latency_seconds"
    with suppress(NotFound, Forbidden, ServiceUnavailable):
        for item in (await cluster.json(path))["items"]:
            return quantity.milli(item["value"])
    return None


def _first_rate(service: Object) -> float:
    """The requests per second with which a Service's load begins; 0 without a valid one."""
    with suppress(BadConfiguration):
        if (load := load_of(service)) and load.requests:
            return load.requests.at(0)
    return 0


async def _set_load(cluster: Cluster, params: Params) -> None:
    name, namespace = (params.segment(each, required=True) for each in ("service", "namespace"))
    patch = {"metadata": {"annotations": {LOAD: str(params.number("load"))}}}
    await cluster.client.patch(core.SERVICE, name, patch, namespace)
