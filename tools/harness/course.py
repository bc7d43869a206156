"""The lesson panel of a page, in English."""

from playwright.sync_api import Page


class Panel:
    def __init__(self, page: Page) -> None:
        self.page = page
        self.element = page.locator(".course")

    def press(self, name: str) -> None:
        self.element.get_by_role("button", name=name, exact=True).click()

    def show(self, title: str) -> None:
        """Opens the panel, and in it the lesson whose title contains this text."""
        if not self.element.count():
            self.page.locator(".course-button").click()
        self.element.locator("h2").wait_for()
        if not self.element.locator(".lessons").count():
            self.press("All lessons")
        self.element.locator(".lessons strong", has_text=title).first.click()

    def start(self, title: str) -> None:
        self.show(title)
        self.press("Start the lesson")
        self.agree_to_start()

    def agree_to_start(self) -> None:
        """Gives up a lesson that is still running, if the page asks about one, and waits for the first task."""
        self.page.locator(".course .task, dialog[open]").first.wait_for()
        if self.page.locator("dialog[open]").count():
            self.page.locator("dialog .danger").click()
            self.page.locator("dialog").wait_for(state="detached")
        self.element.locator(".task").wait_for()

    def run_solution(self) -> None:
        self.element.locator("summary", has_text="Solution").click()
        self.press("Copy to the terminal")
        self.page.locator(".prompt textarea:focus").press("Enter")

    def until_done(self) -> None:
        self.element.locator(".verdict").wait_for()

    def solve(self, steps: int = 1) -> None:
        """Goes past steps that ask for no input."""
        for _ in range(steps):
            self.run_solution()
            self.page.locator(".prompt:not(.busy)").wait_for()
            self.until_done()
            self.press("Next step")
