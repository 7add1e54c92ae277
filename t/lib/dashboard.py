"""The dashboard in a browser, as a reader sees it."""

import os

import browser

SCREENSHOTS = os.path.join(os.environ.get("RC_BUILDDIR", "."), "t", "http")
VIEWS = ["overview", "nodes", "memory", "keys", "commands", "clients", "events"]

# Texts below AA (https://www.w3.org/TR/WCAG21/#contrast-minimum), each with its ratio of contrast.
FAINT = """
const luminance = rgb => rgb.slice(0, 3).map(c => c / 255).map(c => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)
    .reduce((sum, c, i) => sum + c * [0.2126, 0.7152, 0.0722][i], 0);
const colour = text => text.match(/[0-9.]+/g).map(Number);
const behind = element => {
    const back = element ? colour(getComputedStyle(element).backgroundColor) : [255, 255, 255];
    return back.length < 4 || back[3] > 0 ? back : behind(element.parentElement);
};
const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), faint = [];
let texts = 0;
while (walker.nextNode()) {
    const element = walker.currentNode.parentElement, style = getComputedStyle(element);
    if (!walker.currentNode.data.trim() || !element.getClientRects().length || element.closest("script, style, noscript")) continue;
    texts++;
    const pair = [luminance(colour(element.closest("text") ? style.fill : style.color)), luminance(behind(element))].sort((a, b) => b - a);
    const ratio = (pair[0] + 0.05) / (pair[1] + 0.05);
    if (ratio < (parseFloat(style.fontSize) >= 24 ? 3 : 4.5)) faint.push(walker.currentNode.data + ": " + ratio.toFixed(1));
}
return [texts, faint];
"""


class Page(browser.Browser):
    """What a reader sees."""

    def text(self, selector):
        return self.run("return document.querySelector(arguments[0]).textContent", selector).replace("\u00a0", " ")

    def rows(self, selector):
        """Those of a table that are shown, as lists of their cells."""
        found = self.run("return [...document.querySelectorAll(arguments[0] + ' tr')].filter(row => !row.hidden).map(row => "
                         "[...row.children].map(cell => cell.innerText))", selector)
        return [[cell.replace("\u00a0", " ").split("\n")[0] for cell in row] for row in found]

    def figure(self, title):
        return self.run("return [...document.querySelectorAll('#figures figure')].find(box => box.innerText.startsWith(arguments[0])).children[1].innerText",
                        title).replace("\u00a0", " ")

    def wait_headline(self, text):
        self.wait_for("return document.querySelector('h1').textContent === arguments[0]", text)

    def visit(self, view):
        """Changes the address, without loading the page again."""
        self.run("location.hash = arguments[0]", view)
        self.wait_for("return !document.getElementById('view-' + arguments[0]).hidden", view.split("?")[0])

    def wait_text(self, selector, text):
        self.wait_for("return document.querySelector(arguments[0])?.textContent.replaceAll('\\u00a0', ' ').includes(arguments[1])", selector, text)

    def log_in(self, user, password, headline):
        self.run("document.querySelector('#user').value = arguments[0]; document.querySelector('#token').value = arguments[1]; "
                 "document.querySelector('#login button').click()", user, password)
        self.wait_headline(headline)

    def keep(self, name):
        os.makedirs(SCREENSHOTS, exist_ok=True)
        self.photograph(os.path.join(SCREENSHOTS, "page-%s.png" % name))

    def check_contrast(self):
        texts, faint = self.run(FAINT)
        assert texts > 15 and not faint, faint
