# SPDX-License-Identifier: Apache-2.0
"""Builds the site, and reads it in Chromium at desktop and phone width. It is served below a path, as on GitHub Pages."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from test.lab.sandbox import ROOT
from test.site.browser import Browser, chromium

DESKTOP, PHONE = (1366, 900), (390, 844)
PAGES = re.findall(r"[\w/-]+\.md$", (ROOT / "packaging/site/mkdocs.yml").read_text(), re.M)
# A table, list or code block that the generator did not recognize stays in a paragraph as text.
UNRENDERED = re.compile(r"\|---|```|\*\*|\n *(?:-|\d+\.) ")


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    build = tmp_path_factory.mktemp("build")
    subprocess.run(["make", "-s", "site", f"BUILD={build}"], cwd=ROOT, check=True)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=build)) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/site/"
        server.shutdown()


@pytest.fixture(scope="module", params=[DESKTOP, PHONE], ids=["desktop", "phone"])
def browser(request: pytest.FixtureRequest) -> Iterator[Browser]:
    with chromium(*request.param) as started:
        yield started


def is_phone(browser: Browser) -> bool:
    return browser.width == PHONE[0]


@pytest.mark.parametrize("page", PAGES)
def test_page_is_rendered_from_the_sites_own_files(site: str, browser: Browser, page: str) -> None:
    browser.open(site + page.removesuffix("README.md").replace(".md", "/"))
    diagrams = (ROOT / page).read_text().count("```mermaid")
    browser.wait_for(f"all('.diagram > svg').filter(svg => svg.style.minWidth && svg.clientHeight > 50).length == {diagrams}")
    assert browser.errors() == []
    assert browser.evaluate("all('article img').filter(image => !image.naturalWidth).map(image => image.src)") == []
    loaded = browser.evaluate("performance.getEntriesByType('resource').map(entry => entry.name)")
    assert loaded and all(url.startswith(site) for url in loaded), loaded
    assert browser.evaluate("document.documentElement.scrollWidth") <= browser.width
    assert not list(filter(UNRENDERED.search, browser.evaluate("all('article p, article li').map(e => e.textContent)")))


def test_descriptions_of_helm_values_need_no_scrolling_on_a_phone(site: str, browser: Browser) -> None:
    browser.open(site + "charts/metallb/")
    edges = browser.evaluate("all('article td:nth-child(3)').map(cell => cell.getBoundingClientRect().right)")
    assert len(edges) > 100 and (max(edges) <= browser.width or not is_phone(browser))


def test_keys_and_descriptions_of_helm_values_have_room(site: str, browser: Browser) -> None:
    browser.open(site + "charts/metallb/")
    key, default, description = browser.evaluate("all('article tbody tr:first-child td').map(cell => cell.offsetWidth)")
    assert description >= key >= 1.5 * default or is_phone(browser)


def test_search_for_pending_leads_to_the_fix(site: str, browser: Browser) -> None:
    browser.open(site)
    browser.element(".md-search-result__meta", "Type to start")
    browser.click(".md-header__button[for=__search]" if is_phone(browser) else ".md-search__input")
    browser.type(".md-search__input", "pending")
    browser.click(".md-search-result__item:first-child a[href*='h=pending']", "EXTERNAL-IP stays pending")
    browser.element("h2:target", "EXTERNAL-IP stays pending")
    browser.wait_for("all('h2:target').map(e => e.getBoundingClientRect()).some(box => box.top >= 0 && box.bottom < innerHeight)")


def test_navigation_leads_to_another_section(site: str, browser: Browser) -> None:
    browser.open(site)
    assert browser.evaluate("all('.md-tabs a').map(a => a.textContent.trim())") == ["Getting started", "Guides", "Reference", "Development"]
    if is_phone(browser):
        browser.click(".md-header__button[for=__drawer]")
        browser.click(".md-nav__title", "Getting started")
    browser.click("label.md-nav__link" if is_phone(browser) else ".md-tabs a", "Guides")
    browser.click(".md-nav--primary a", "Upgrade")
    browser.element("h1", "Upgrade")


@pytest.mark.parametrize("language,copied", [
    ("sh", "make deploy"),
    ("console", r"(kubectl .*\n){3}curl \S+")], ids=["sh", "console"])
def test_copy_button_copies_only_commands(site: str, browser: Browser, language: str, copied: str) -> None:
    browser.open(site)
    browser.click(f".language-{language} button")
    assert re.fullmatch(copied, browser.clipboard())


@pytest.mark.parametrize("page,text,named", [
    ("README.md", "[link](docs/absent.md)", "absent.md"),
    ("README.md", "[link](docs/install.md#absent)", "#absent"),
    ("docs/unlisted.md", "# Unlisted", "unlisted.md")])
def test_a_mistake_fails_the_build(tmp_path: Path, page: str, text: str, named: str) -> None:
    for directory in ("docs", "charts", "packaging"):
        shutil.copytree(ROOT / directory, tmp_path / directory)
    for path in (*ROOT.glob("*.md"), ROOT / "LICENSE"):
        shutil.copy(path, tmp_path)
    with (tmp_path / page).open("a") as file:
        file.write(f"\n{text}\n")
    r = subprocess.run([tmp_path / "packaging/site/build", "build"], capture_output=True, text=True)
    assert r.returncode != 0 and named in r.stderr, r.stderr
