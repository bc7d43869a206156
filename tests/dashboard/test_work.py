"""A learner's work in the exported site: lesson folders, a timed lesson, export and import, and a teacher's page."""

import csv
import gzip
import json

import pytest
from playwright.sync_api import expect

from tests.support.dashboard import MARKUP, accessibility_faults, drop, press, shows, watched
from tools.harness.course import Panel
from tools.harness.dashboard import Terminal
from tools.harness.playground import exported_site, new_tab, until_ready

pytestmark = pytest.mark.slow
LAPTOP = {"width": 1366, "height": 680}
KEEPER = """
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: keeper}, spec: {containers: [{name: a, image: nginx,
  volumeMounts: [{name: v, mountPath: /v}]}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}
"""
UIDS = "kubectl get pod,pvc -o jsonpath={..uid}"


@pytest.fixture(scope="module")
def site(browser):
    with exported_site() as site:
        yield site


@pytest.fixture(scope="module")
def shared_page(browser, site):
    with new_tab(browser, viewport=LAPTOP) as page:
        page.goto(site.url)
        until_ready(page)
        yield page


def download(page, button, within):
    with page.expect_download() as started:
        press(page, button, within)
    return started.value.path().read_bytes()


def export(page):
    press(page, "My work", "header.top")
    page.get_by_label("Your name").fill("舵 Ada")
    content = download(page, "Export", "dialog")
    page.keyboard.press("Escape")
    return content


def choose(page, content):
    page.locator("dialog input[type=file]").set_input_files({"name": "a", "mimeType": "", "buffer": content})


def press_and_restart(page, button):
    with page.expect_event("load"):
        press(page, button, "dialog")
    until_ready(page)


def edited(content, **fields):
    return gzip.compress(json.dumps(json.loads(gzip.decompress(content)) | fields).encode(), 1)


def solved_steps(content):
    results = json.loads(gzip.decompress(content))["results"]
    return {f"{lesson['name']} {step + 1}" for lesson in results for step in lesson["solved"]}


def test_the_first_screen_shows_the_whole_cluster_and_where_to_start(page):
    expect(page.locator(".node .pod")).to_have_count(3)
    expect(page.locator(".diagram")).to_be_in_viewport(ratio=1)
    expect(page.locator(".lessons li").first).to_contain_text("Start here")
    Terminal(page).run("kubectl create deployment many --image=nginx --replicas=12")
    expect(page.locator(".node .pod.ok")).to_have_count(15)
    expect(page.locator(".diagram")).to_be_in_viewport(ratio=1)
    Terminal(page).run("kubectl delete deployment many; helm list")
    press(page, "How to start one", ".terminal-pane")
    shows(page, "kajitori up", within="dialog")
    assert accessibility_faults(page) == []
    page.keyboard.press("Escape")


def test_a_lesson_has_its_own_folder_and_restoring_a_file_keeps_the_edits(page):
    terminal, panel = Terminal(page), Panel(page)
    terminal.run("echo mine > pod.yaml")
    panel.start("Pods and containers")
    assert terminal.run("grep -c Pod pod.yaml; cat ~/pod.yaml") == "[cd ~/lesson-pods]\n1\nmine\n"
    terminal.run("echo edited > pod.yaml")
    panel.press("Restore the original")
    assert terminal.run("cat pod.yaml.bak ~/pod.yaml; cd /") == "edited\nmine\n"
    press(page, "Apply", ".editor-pane")
    expect(terminal.output).to_contain_text("pod/web created")
    assert terminal.run("pwd; cd ~/lesson-pods").endswith("/\n")
    panel.solve()
    assert terminal.run("cat ~/pod.yaml").endswith("mine\n")
    assert "pods 1" in solved_steps(export(page))


def test_a_timed_lesson_shows_no_help_and_is_scored_when_its_time_is_up(page):
    terminal, panel = Terminal(page), Panel(page)
    panel.start("Timed practice")
    panel.press("Step 10")
    expect(page.get_by_role("timer")).to_contain_text("89:")
    expect(panel.element.locator(".checks, .help")).to_have_count(0)
    assert accessibility_faults(page) == []
    terminal.run("kubectl set resources deploy thumbnails --requests=cpu=250m,memory=128Mi --limits=memory=256Mi")
    panel.press("Hide the lessons")
    page.evaluate("() => { const now = Date.now; Date.now = () => now() + 90 * 60_000; }")
    page.wait_for_function("() => Object.values(localStorage).some((each) => each.includes('\"met\"'))")
    terminal.run("kubectl delete service catalog; kubectl expose deployment catalog --port=80")
    page.reload()
    until_ready(page)
    page.locator(".course-button").click()
    shows(page, "Score 1 / 15 (7%)", "The memory limit is right", "Solution", within=".course")
    assert accessibility_faults(page) == []
    panel.press("All lessons")
    panel.press("Clean up")


def test_another_browser_imports_everything_after_a_question_and_can_go_back(page, browser, site):
    page.get_by_label("Namespace", exact=True).select_option("default")
    terminal = Terminal(page)
    terminal.run(f"echo '{KEEPER}' | kubectl apply -f -; kubectl wait --for=condition=Ready pod/keeper --timeout=2m")
    terminal.run("kubectl exec keeper -- sh -c 'echo 舵 > /v/a'; echo 舵取り > ~/own.txt")
    uids, content = terminal.run(UIDS), export(page)
    with new_tab(browser) as other:
        other.goto(site.url)
        until_ready(other)
        (there := Terminal(other)).run("echo before > own.txt; kubectl create configmap before")
        press(other, "My work", "header.top")
        choose(other, content)
        shows(other, "Import this work?", "舵 Ada", within="dialog")
        assert accessibility_faults(other) == []
        press_and_restart(other, "Replace my work")
        assert there.run(UIDS).endswith(uids)
        read = "until kubectl exec keeper -- cat /v/a 2> /dev/null; do sleep 0.5; done"
        assert there.run(f"{read}; cat ~/own.txt; kubectl get cm -A | grep -c before") == "舵\n舵取り\n0\n"
        assert json.loads(gzip.decompress(export(other)))["results"] == json.loads(gzip.decompress(content))["results"]
        press(other, "My work", "header.top")
        press_and_restart(other, "Switch to the work from before")
        assert there.run("cat own.txt; kubectl get configmap before -o name") == "before\nconfigmap/before\n"


def test_a_damaged_file_is_rejected_and_changes_nothing(page):
    content = export(page)
    work = json.loads(gzip.decompress(content))
    middle, pod = len(content) // 2, "/registry/core/pods/default/a"
    files = [
        (content[:-1], "damaged"),
        (edited(content, format=2), "has format 2"),
        (content[:middle] + bytes([content[middle] ^ 1]) + content[middle + 1 :], "damaged"),
        (gzip.compress(b" " * ((128 << 20) + 1), 1), "larger than 128 MiB"),
        (b"", "damaged"),
        (edited(content, cluster={"revision": 9, "records": {pod: ["{}", 1, 1]}}), "damaged"),
        (edited(content, cluster=work["cluster"] | {"revision": 2}), "damaged"),
        (edited(content, page=work["page"] | {"files": [["../etc/passwd", ""]]}), "damaged"),
        (edited(content, page=work["page"] | {"progress": {"run": "", "step": -1, "memory": {}}}), "damaged"),
    ]
    before = page.evaluate("JSON.stringify(localStorage)")
    for file, reason in files:
        press(page, "My work", "header.top")
        choose(page, file)
        shows(page, "Nothing was changed", reason, within="dialog")
        page.keyboard.press("Escape")
    assert page.evaluate("JSON.stringify(localStorage)") == before
    assert Terminal(page).run("kubectl get namespace default -o name") == "namespace/default\n"


def test_a_teacher_sees_who_has_finished_which_step_without_a_cluster(page, browser, site, tmp_path):
    content, names = export(page), ["=1+1", '\uff20a,"b"\nc', MARKUP]
    results = [{"name": "pods", "title": {"": MARKUP}, "stepCount": 2, "solved": [1]}]
    (folder := tmp_path / "class").mkdir()
    for number, name in enumerate(names):
        (folder / f"{number}.kajitori").write_bytes(edited(content, learner=name, results=results))
    for name, file in {
        "ada": content,
        "cut": content[:99],
        "liar": edited(content, results=[{}]),
        ".DS_Store": b"",
    }.items():
        (folder / name).write_bytes(file)
    site.sent.clear()
    with new_tab(browser) as teacher:
        teacher.goto(f"{site.url}#/results")
        with watched(teacher):
            shows(teacher, "Learners report their own results")
            drop(teacher, folder)
            expect(teacher.locator("tbody tr")).to_have_count(4)
            shows(teacher, MARKUP, "class/cut: The file is damaged", "class/liar: The file is damaged")
            assert teacher.locator("[data-markup]").count() == 0 and accessibility_faults(teacher) == []
            text = download(teacher, "Download CSV", "main").decode("utf-8-sig")
        assert teacher.workers == [] and not any(path.endswith(".bin") for path in site.sent)
    rows = {row["name"]: row for row in csv.DictReader(text.splitlines(keepends=True))}
    assert rows.keys() == {f"'{names[0]}", f"'{names[1]}", MARKUP, "舵 Ada"}
    finished = {name: [step for step, mark in list(row.items())[4:] if mark == "1"] for name, row in rows.items()}
    assert finished[MARKUP] == ["pods 2"] and set(finished["舵 Ada"]) == solved_steps(content)


def test_on_a_phone_a_tap_puts_a_command_on_the_prompt_and_does_not_run_it(page):
    Panel(page).start("The cluster and")
    page.set_viewport_size({"width": 390, "height": 664})
    press(page, "kubectl get nodes", ".task")
    expect(Terminal(page).prompt).to_be_visible()
    expect(Terminal(page).prompt).to_have_value("kubectl get nodes")
    expect(Terminal(page).output).not_to_contain_text("kubectl get nodes")
    press(page, "Cluster", ".pane-tabs")
    expect(page.locator(".diagram")).to_be_in_viewport(ratio=1)
