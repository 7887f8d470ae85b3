"""Debian's Chromium without a window, which reaches nothing but 127.0.0.1."""

import io
import pathlib
from typing import Any

import pytest
from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

from chaos.clusters.processes import wait_until

# This name leads to loopback, as that of a page would after DNS rebinding.
FOREIGN_NAME = "foreign.test"
FLAGS = (
    "--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars",
    # The sandbox refuses to run as root, and the pages are our own.
    "--no-sandbox",
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
    "--disable-features=MediaRouter,DialMediaRouteProvider,AutofillServerCommunication",
    "--no-first-run", "--no-pings", "--no-proxy-server",
    f"--host-resolver-rules=MAP {FOREIGN_NAME} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")

# Returns the visible texts whose contrast is below 4.5 (WCAG AA). A canvas resolves the colours.
FAINT_TEXTS = """
const pen = new OffscreenCanvas(1, 1).getContext("2d", {willReadFrequently: true});
const paint = (colour) => { pen.fillStyle = colour; pen.fillRect(0, 0, 1, 1); };
const linear = (c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
const light = () => [0.2126, 0.7152, 0.0722].reduce(
  (sum, weight, i) => sum + weight * linear(pen.getImageData(0, 0, 1, 1).data[i] / 255), 0.05);
const paintBehind = (e) => {
  if (e.parentElement) paintBehind(e.parentElement);
  paint(getComputedStyle(e).backgroundColor);
};
return [...document.querySelectorAll("body *:not(svg *)")].filter((e) => {
  const hasText = [...e.childNodes].some((n) => n.nodeType === 3 && n.data.trim());
  if (!hasText || !e.checkVisibility()) return false;
  paintBehind(e);
  const back = light();
  paint(getComputedStyle(e).color);
  return Math.max(back / light(), light() / back) < 4.5;
}).map((e) => e.textContent);
"""


class Browser:
    def __init__(self, profile: pathlib.Path) -> None:
        options = webdriver.ChromeOptions()
        if not pathlib.Path("/usr/bin/chromium").exists():
            pytest.skip("Debian's Chromium is not installed")
        options.binary_location = "/usr/bin/chromium"
        for flag in (*FLAGS, f"--user-data-dir={profile}"):
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
        self.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "deny"})

    def open(self, url: str) -> None:
        self.driver.get("about:blank")
        self.driver.get(url)

    def emulate(self, width: int, height: int, scheme: str) -> None:
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def run(self, script: str, *arguments: object) -> Any:
        return self.driver.execute_script(script, *arguments)

    def texts(self, selector: str) -> list[str]:
        """Reads the visible elements in one step, because the page changes by itself."""
        return self.run("""return [...document.querySelectorAll(arguments[0])]
            .filter((e) => e.checkVisibility()).map((e) => e.innerText ?? e.textContent)""",
                        selector)

    def wait_for(self, selector: str, text: str = "") -> None:
        try:
            wait_until(lambda: any(text in found for found in self.texts(selector)),
                       f"{selector} shows {text!r}")
        except TimeoutError as error:
            raise AssertionError(f"{error}: {self.texts('body')} {self.errors()}") from None

    def press(self, *keys: str) -> None:
        ActionChains(self.driver).send_keys(*keys).perform()

    def has_focus(self, selector: str) -> bool:
        return self.run("return document.activeElement.matches(arguments[0])", selector)

    def tab_to(self, selector: str) -> None:
        for _ in range(100):
            if self.has_focus(selector):
                assert self.run(
                    "return getComputedStyle(document.activeElement).outlineStyle") != "none"
                return
            self.press(Keys.TAB)
        raise AssertionError(f"the keyboard does not reach {selector}")

    def activate(self, selector: str) -> None:
        self.tab_to(selector)
        self.press(Keys.ENTER)

    def errors(self) -> list[str]:
        """Returns what the browser's console has complained of since the last call."""
        return [line["message"] for line in self.driver.get_log("browser")
                if line["level"] in ("SEVERE", "WARNING")]

    def save_picture(self, path: pathlib.Path) -> None:
        # Only `make console-pictures` installs this.
        from PIL import Image
        picture = Image.open(io.BytesIO(self.driver.get_screenshot_as_png())).convert("RGB")
        picture.quantize(255, method=Image.Quantize.MAXCOVERAGE, kmeans=2,
                         dither=Image.Dither.NONE).save(path, optimize=True)
