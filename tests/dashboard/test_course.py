"""The lesson panel in Chromium. `tests/learn/course` plays all lessons without a browser."""

import re
import subprocess
import sys

import pytest
from playwright.sync_api import expect

from tests.support.dashboard import MARKUP, Api, accessibility_faults, follow, press, shows, visit
from tests.support.lessons import lesson_text
from tools.harness.course import Panel
from tools.harness.dashboard import Terminal, dashboard, signed_in

pytestmark = pytest.mark.slow
CONTRAST = ("color-contrast", "link-in-text-block")
WITH_FILES = {"files": {"given.txt": "given\n", "own.txt": "the lesson's\n"}}


@pytest.fixture(scope="module")
def shared_page(browser, cluster, tmp_path_factory):
    step = {"title": MARKUP, "task": {"ja": f"**{MARKUP}** [a](javascript:alert(1))\n\n```\n{MARKUP}\n```"}}
    step["explanation"] = "前の行と\n次の行\n2. two\n3. three"
    step["task"]["ja"] += f"\n- a\n  - b\n\n    1. c\n  - d\n- e\n\n| f | g |\n|---|:-:|\n| `h \\| i` | {MARKUP} |"
    file = tmp_path_factory.mktemp("lessons") / "mine.yaml"
    file.write_text(lesson_text(step, {"text": f"`{MARKUP}`"}, title=f"Mine {MARKUP}", summary=MARKUP), "utf-8")
    file.with_name("old.yaml").write_text(lesson_text(WITH_FILES, name="old", title="Earlier"), "utf-8")
    with dashboard(cluster.kubeconfig, f"--lessons={file.parent}") as served, signed_in(browser, served) as page:
        yield page
        page.evaluate("localStorage.removeItem('kajitori:/:lesson')")
        page.reload()
        press(page, "Clean up", ".course")
        press(page, "Delete the objects", "dialog")
        expect(page.get_by_role("button", name="Clean up")).to_have_count(0)


def test_a_lesson_stays_beside_every_page_and_survives_a_reload(page):
    panel = Panel(page)
    panel.start("Services")
    shows(page, "Unknown host", within=".traffic")
    panel.run_solution()
    panel.until_done()
    expect(page.locator(".traffic .bars li.ok")).to_have_count(3)
    assert accessibility_faults(page) == []
    panel.press("Next step")
    follow(page, "Resources")
    page.reload()
    shows(page, "Send requests yourself", within=".course")
    page.get_by_label("The name of a pod").fill(Terminal(page).run("curl web").split()[2].rstrip(","))
    panel.until_done()
    page.reload()
    panel.until_done()
    press(page, "Dark theme", "header.top")
    press(page, "日本語", "header.top")
    try:
        shows(page, "自分でリクエストを送る", "できました", within=".course")
        assert accessibility_faults(page, *CONTRAST) == []
    finally:
        press(page, "English", "header.top")
        press(page, "Light theme", "header.top")


def test_the_outcome_leaves_the_requests_in_view_on_a_low_screen(page):
    size = page.viewport_size
    page.set_viewport_size({"width": 1280, "height": 640})
    try:
        panel = Panel(page)
        panel.show("Services")
        page.get_by_role("button", name=re.compile("Start (again|the lesson)")).click()
        panel.agree_to_start()
        shows(page, "Unknown host", within=".traffic")
        panel.run_solution()
        panel.until_done()
        expect(page.locator(".traffic .bars li.ok")).to_have_count(3)
        expect(page.locator(".traffic .bars")).to_be_in_viewport(ratio=0.99)
        expect(page.get_by_role("button", name="Next step")).to_be_in_viewport(ratio=0.99)
        for width in (1280, 1366, 1440):
            page.set_viewport_size({"width": width, "height": 640})
            assert page.locator("header.top").bounding_box()["height"] < 70, "the top bar has one line"
    finally:
        page.set_viewport_size(size)


def test_a_wrong_action_gets_advice_that_outlasts_a_reload_and_leads_to_the_end(page):
    terminal, panel = Terminal(page), Panel(page)
    panel.start("Deployments")
    panel.solve()
    expect(page.locator(".checks .tick.ok")).to_have_count(2)
    terminal.run("kubectl delete deployment web; kubectl create deployment web --image=web:2 --replicas=4")
    shows(page, "deletes nothing by hand", "This did not hold for the whole step.", within=".course")
    page.reload()
    shows(page, "deletes nothing by hand", within=".course")
    terminal.run("kubectl delete deployment web; kubectl create deployment web --image=web:1 --replicas=4")
    shows(page, "A new try has begun", within=".course")
    panel.solve()
    panel.run_solution()
    shows(page, "3 old pods keep serving", within=".outcome")


def test_a_link_to_a_lesson_opens_it_or_reports_an_unknown_one(page):
    visit(page, "/?lesson=deployments")
    shows(page, "4. Deployments", within=".course")
    visit(page, "/?lesson=notes-application")  # this cluster has the scripted lesson in its place
    shows(page, "15. A JavaScript application", within=".course")
    visit(page, "/?lesson=nothing")
    shows(page, "There is no lesson “nothing”", within=".course")


def test_the_slider_sets_the_load_and_a_deleted_lesson_offers_a_new_start(page, cluster):
    panel = Panel(page)
    panel.start("Scaling")
    page.get_by_label("Simulated load").fill("100")
    panel.until_done()
    shows(page, "250%", within=".load")
    # An M/M/1 queue that serves 120 requests per second and gets 100 needs 50 ms. The limit of 600m is a quota for
    # each 100 ms, which shortens that to 50 - 0.4 * 50 * (1 - exp(-2)).
    shows(page, "100/s", "33 ms", within=".load .history")
    expect(page.locator(".load polyline")).to_have_count(3)
    assert accessibility_faults(page) == []
    panel.press("Next step")
    cluster.kubectl("delete", "namespace", "lesson-scaling", "--wait=false")
    shows(page, "Start the lesson", within=".course")


def test_a_teachers_text_stays_text(page):
    visit(page, "/?lesson=a")
    Panel(page).press("Start the lesson")
    Panel(page).agree_to_start()
    shows(page, MARKUP, "[a](javascript:alert(1))", within=".task")
    expect(page.locator("[data-markup], .task a")).to_have_count(0)
    expect(page.locator(".task .prose")).to_have_attribute("lang", "ja")
    expect(page.locator(".course .prose").first.locator("p, ol[start='2'] li")).to_have_text(
        ["前の行と次の行", "two", "three"]
    )
    expect(page.locator(".task .prose > ul > li")).to_have_text(["abcd", "e"])
    expect(page.locator(".task .prose li li")).to_have_text(["bc", "c", "d"])
    expect(page.locator(".task .prose :is(th, td)")).to_have_text(["f", "g", "h | i", MARKUP])
    Panel(page).press("All lessons")
    expect(page.locator(".lessons li")).to_have_count(30)  # with the teacher's two, and one form of `application`
    assert accessibility_faults(page) == []


def test_a_lesson_without_a_folder_works_in_the_home_directory_and_names_the_files_that_it_keeps(page):
    terminal, panel = Terminal(page), Panel(page)
    panel.start("Pods and containers")
    assert terminal.run("mkdir ~/book; echo book > ~/book/a; echo own > ~/own.txt; pwd").endswith("/lesson-pods\n")
    panel.start("Earlier")
    shows(page, "Your version of own.txt is kept", within=".editor-pane")
    assert terminal.run("cat book/a given.txt ~/given.txt own.txt") == "[cd ~]\nbook\ngiven\ngiven\nown\n"


def test_the_lesson_on_raft_leads_to_the_recording_where_there_is_no_etcd(page):
    Panel(page).show("Raft")
    shows(page, "--etcd 3", within=".course")
    follow(page, "Watch a recording of it")
    shows(page, "This is a recording", "3 of 3 members respond")
    page.get_by_label("Time in the recording").press("End")
    shows(page, "has won the election", "The quorum is lost", "A write failed", "A majority is back")
    expect(page.locator(".terminal-pane")).to_have_count(0)
    Panel(page).press("Finish the lesson")
    Panel(page).press("All lessons")
    expect(page.locator(".lessons li", has_text="Raft").get_by_role("img", name="Completed")).to_be_visible()


def test_a_read_only_dashboard_starts_nothing(cluster):
    with dashboard(cluster.kubeconfig, "--read-only") as served:
        api = Api(served)
        for call in ("startLesson", "endLesson", "setLoad", "installScoring", "controlEtcd"):
            status, problem = api.post(f"/call/{call}", {"lesson": "pods"})
            assert status == 403 and "--read-only" in problem["message"]


def test_an_invalid_lesson_keeps_the_dashboard_from_starting(cluster, tmp_path):
    (file := tmp_path / "a.yaml").write_text(lesson_text(page="x"), "utf-8")
    command = [sys.executable, "-m", "kajitori", "dashboard", f"--kubeconfig={cluster.kubeconfig}", f"--lessons={file}"]
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert result.returncode == 1 and f"{file}: page: 'x': must be one of" in result.stderr
