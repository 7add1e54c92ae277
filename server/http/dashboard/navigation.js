/* navigation.js: the address chooses the view, as in #memory?prefix=user%3A. Links, bookmarks and the back button therefore need no code. */

/* By name: the sources that a view NEEDS, and the function that SHOWs it, given the last state of the cluster. */
const VIEWS = new Map();

function viewName() {
	const name = location.hash.slice(1).split("?")[0];
	return VIEWS.has(name) ? name : "overview";
}

/* Returns a parameter of the address, still URI-encoded: a key prefix need not be UTF-8. */
function parameter(name) {
	const pair = location.hash.replace(/^[^?]*\??/, "").split("&").find(one => one.startsWith(name + "="));
	return pair ? pair.slice(name.length + 1).replace(/[^\w%.~*-]/gu, encodeURIComponent) : "";
}

function markCurrent(nav, href, kind = "true") {
	for (const link of nav.children) set(link, {"aria-current": link.getAttribute("href") === href ? kind : null});
}

function showTitle() {
	const view = $("main").hidden || viewName() === "overview" ? [] : [$("view-" + viewName()).querySelector("h2").textContent];
	document.title = [$("headline").textContent, ...view, "Ringcache"].join(" \u2013 ");
}

/* Shows the view of the address, and reads its sources. A page in a hidden tab only keeps its title current. */
function showView() {
	const now = answers.at(-1), name = viewName();
	markCurrent($("views"), "#" + name, "page");
	for (const other of VIEWS.keys()) $("view-" + other).hidden = other !== name;
	showTitle();
	if (!now || $("main").hidden || document.hidden) return;
	for (const from of VIEWS.get(name).needs) refresh(from, now.nodes.length, showView);
	VIEWS.get(name).show(now);
}

/* The focus moves to the heading, where a screen reader announces the view, unless it is on a control that is still there. */
window.addEventListener("hashchange", () => {
	const view = $("view-" + viewName()), stays = !view.hidden && document.activeElement.closest(".choice, .keeps-focus");
	showView();
	if (!stays) view.querySelector("h2").focus({preventScroll: true});
});

window.addEventListener("resize", showView);

