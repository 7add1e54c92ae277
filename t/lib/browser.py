"""A headless Chromium that tests steer through ChromeDriver, by the HTTP interface of WebDriver (https://www.w3.org/TR/webdriver2/)."""

import base64
import http.client
import json
import re
import shutil
import subprocess
import tempfile

import testlib

# No connection but those of the page.
OPTIONS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
           "--disable-sync"]

# It begins with an empty page in place of one with things of its own.
EMPTY = {"restore_on_startup": 4, "startup_urls": ["about:blank"]}


def why_none():
    """Why there is no browser, or None."""
    missing = [name for name in ("chromium", "chromedriver") if shutil.which(name) is None]
    return "there is no %s (Debian: chromium, chromium-driver)" % " and no ".join(missing) if missing else None


class Browser:
    """It begins to start when it is made, and is there when it is entered."""

    def __init__(self):
        self.profile = tempfile.TemporaryDirectory(prefix="ringcache-chromium-", ignore_cleanup_errors=True)
        self.driver = subprocess.Popen(["chromedriver", "--port=%d" % testlib.free_ports(1)[0]], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                                       text=True, preexec_fn=testlib.die_with_parent)
        port = next(filter(None, (re.search(r"successfully on port (\d+)", line) for line in self.driver.stdout))).group(1)
        self.http = http.client.HTTPConnection("127.0.0.1", int(port), timeout=testlib.PATIENCE)
        # The pipe ends the browser with its driver, however that ends.
        options = [*OPTIONS, "--remote-debugging-pipe", "--user-data-dir=" + self.profile.name, *(["--no-sandbox"] if testlib.IS_ROOT else [])]
        wanted = {"goog:chromeOptions": {"binary": shutil.which("chromium"), "args": options, "prefs": {"session": EMPTY}},
                  "goog:loggingPrefs": {"browser": "ALL", "performance": "ALL"}, "timeouts": {"script": int(1000 * testlib.PATIENCE)}}
        self.session = "/session"
        self._send("POST", "", {"capabilities": {"alwaysMatch": wanted}})

    def __enter__(self):
        self.session += "/" + self._answer()["sessionId"]
        return self

    def _send(self, method, path, body=None):
        self.http.request(method, self.session + path, json.dumps(body or {}))

    def _answer(self):
        value = json.loads(self.http.getresponse().read())["value"]
        assert not (isinstance(value, dict) and "error" in value), "%s: %s" % (value["error"], value["message"])
        return value

    def _ask(self, method, path, body=None):
        self._send(method, path, body)
        return self._answer()

    def _command(self, command, **parameters):
        """One of Chromium's own: https://chromedevtools.github.io/devtools-protocol/."""
        return self._ask("POST", "/goog/cdp/execute", {"cmd": command, "params": parameters})

    def open(self, address):
        self._ask("POST", "/url", {"url": address})

    def run(self, script, *arguments):
        """What the body of a function in JavaScript returns."""
        return self._ask("POST", "/execute/sync", {"script": script, "args": arguments})

    def wait_for(self, script, *arguments):
        """The first true value that the same returns. The browser looks, not the test: so that takes no time of others."""
        return self._ask("POST", "/execute/async", {"args": arguments, "script": """
            const given = [...arguments], done = given.pop(), look = () => { %s };
            const timer = setInterval(() => {
                const value = look();
                if (!value) return;
                clearInterval(timer);
                done(value);
            }, 10);""" % script.replace("arguments", "given")})

    def press(self, *keys):
        """Types KEYS, which are characters or WebDriver's codes."""
        strokes = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self._ask("POST", "/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": strokes}]})

    def hover(self, x, y):
        self._command("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)

    def resize(self, width, height):
        self._command("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)

    def darken(self, dark):
        self._command("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def photograph(self, path):
        """The whole page, as a PNG."""
        size = self.run("return {x: 0, y: 0, width: innerWidth, height: document.documentElement.scrollHeight, scale: 1}")
        with open(path, "wb") as f:
            f.write(base64.b64decode(self._command("Page.captureScreenshot", captureBeyondViewport=True, optimizeForSpeed=True, clip=size)["data"]))

    def messages(self):
        """What the console has got since the last time."""
        return [entry["message"] for entry in self._ask("POST", "/se/log", {"type": "browser"})]

    def requests(self):
        """The addresses that were asked for since the last time."""
        events = [json.loads(entry["message"])["message"] for entry in self._ask("POST", "/se/log", {"type": "performance"})]
        return [event["params"]["request"]["url"] for event in events if event["method"] == "Network.requestWillBeSent"]

    def __exit__(self, *_):
        self._ask("DELETE", "")
        self.driver.kill()
        self.driver.wait()
        self.driver.stdout.close()
        self.profile.cleanup()
