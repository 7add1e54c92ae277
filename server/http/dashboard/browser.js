/* browser.js: the view Browser, with its search and its keyboard. The address has all that is shown, as in #browser?db=3&match=user%3A*&key=user%3A1. */

const KEYS_WANTED = 100, SEARCH_MS = 10000;  // a search rests when it has reached either
const KEYS_MAX = 5000;                       // rows of the list
const QUERY_MAX = 2000;                      // a longer query travels in the body of a POST
const EMPTY_NAME = "(empty name)";

const BY_NAME = new Intl.Collator("en", {numeric: true});

/* The key of the address, encoded as the server does it. The empty name is a key too. */
const openKey = () => /[?&]key=/.test(location.hash) ? uriOfBytes(bytesOfUri(parameter("key"))) : undefined;

function queryOf(values) {
	return Object.entries(values).filter(([name, value]) => value || (name === "key" && value === "")).map(pair => pair.join("=")).join("&");
}

/* Returns the current address with CHANGES. */
function browserLink(changes) {
	const now = Object.fromEntries(["db", "match", "type", "as", "cursor"].map(name => [name, parameter(name)]));
	const query = queryOf({...now, key: openKey(), ...changes});
	return "#browser" + (query && "?" + query);
}

const keyLink = key => browserLink({key, cursor: ""});
const browse = (route, query) => query.length > QUERY_MAX ? read(route, query) : read(route + "?" + query);
const refusalOf = error => (error.refused ? "Not permitted: " : "Could not be loaded: ") + error.text.replace(/^NOPERM |\.$/g, "") + ".";

/* ---------------------------------------------------------------- the search */

let found = {};  // what was ASKED, the KEYS so far and their NAMES, the CURSOR (null at the end), and an ERROR

const wanted = () => bytesOfUri(parameter("match"));
const isPlainText = () => /^[^*?[]+$/.test(wanted());

/* Text without a wildcard is looked for anywhere in a name. */
const searchPattern = () => isPlainText() ? "*" + wanted().replaceAll("\\", "\\\\") + "*" : wanted() || "*";

/* A scan can repeat keys. Rows above SETTLED keep their places, because the reader has seen them. */
function addKeys(search, keys, settled) {
	const fresh = keys.filter(({key}) => !search.names.has(key) && search.names.add(key));
	search.keys.push(...[...search.keys.splice(settled), ...fresh].sort((a, b) => BY_NAME.compare(a.key_text, b.key_text)));
}

/* Each request examines only some keys, so a rare pattern takes many. */
async function searchOn() {
	const mine = found, run = mine.run = {}, settled = mine.keys.length, until = Date.now() + SEARCH_MS;
	const values = {db: parameter("db"), match: uriOfBytes(searchPattern()), type: parameter("type")};
	mine.error = undefined;
	while (mine.run === run && mine === found) {
		const {body, error} = await browse("v1/keys", queryOf({...values, cursor: mine.cursor}));
		if (mine.run !== run) return;
		if (body) {
			addKeys(mine, body.keys, settled);
			mine.cursor = body.cursor;
			$("search-db").max = body.databases - 1;
		}
		mine.error = error;
		if (error || mine.cursor === null || mine.keys.length >= settled + KEYS_WANTED || Date.now() > until) mine.run = undefined;
		showView();
	}
}

function beginSearch(asked) {
	found = {asked, keys: [], names: new Set(), cursor: "", since: Date.now()};
	$("search-match").value = typedOfBytes(wanted());
	$("search-type").value = parameter("type").toLowerCase();
	$("search-db").value = parameter("db") || 0;
	searchOn();
}

function makeKeyRow() {
	const row = html("a");
	row.append(html("span"), html("span", {class: "bytes"}), html("small"), html("small"));
	return row;
}

/* The list is one stop for the tab key. */
function drawKeys() {
	const current = openKey(), stop = Math.max(found.keys.findIndex(({key}) => key === current), 0), start = keyLink("");
	fill($("found"), found.keys, makeKeyRow, (row, key, i) => {
		const [type, name, ttl, size] = row.children;
		set(row, {href: start + key.key, title: key.key_text, tabindex: i === stop ? 0 : -1, "aria-current": key.key === current ? "true" : null});
		put(set(type, {class: "type " + (key.type || "")}), key.type || NONE);
		put(name, key.key_text || EMPTY_NAME);
		put(ttl, timeLeft(key.ttl_ms));
		put(size, bytes(key.bytes));
	});
	$("found").hidden = $("found-titles").hidden = !found.keys.length;
}

function searchState({keys, run, cursor, error, since}) {
	const count = plural(keys.length, "key"), kind = parameter("type") ? " of type " + parameter("type") : "";
	const matching = wanted() ? " matching \u201c" + shorten(typedOfBytes(searchPattern()), 60) + "\u201d" : "";
	if (error) return refusalOf(error) + (error.refused && !wanted() ? " To open a key without a search, enter its full name." : "");
	if (run) return "Searching for " + age((Date.now() - since) / 1000) + ": " + count + " so far\u2026";
	if (cursor === null) return keys.length ? count + kind + matching + "." : "Found no keys" + kind + matching + " in database " + (parameter("db") || 0) + ".";
	return count + " so far. " + (keys.length >= KEYS_MAX ? "Narrow the pattern to see others." : "The search is not complete.");
}

function showSearch() {
	const asked = JSON.stringify(["db", "match", "type"].map(parameter));
	if (found.asked !== asked) beginSearch(asked);
	const drawn = found.keys.length + location.hash;
	if (found.drawn !== drawn) drawKeys();
	found.drawn = drawn;
	put($("found-note"), searchState(found));
	put($("found-more"), found.run ? "Stop" : found.error ? "Try again" : "Find more");
	$("found-more").hidden = found.cursor === null || found.keys.length >= KEYS_MAX;
	set($("found-exact"), {href: keyLink(uriOfBytes(wanted()))}).hidden = found.error ? !wanted() : !isPlainText() || found.cursor === null;
}

function forgetBrowser() {
	found = {};
	opened = {};
	pageBefore.clear();
}

function submitSearch(event) {
	const db = String(Number($("search-db").value) || ""), match = uriOfBytes(bytesOfTyped($("search-match").value.trim())).replaceAll("%2A", "*");
	event.preventDefault();
	location.hash = browserLink({db, match, type: $("search-type").value, key: undefined, cursor: ""});
	forgetBrowser();
	showView();
}

$("search").addEventListener("submit", submitSearch);
for (const id of ["search-type", "search-db"]) $(id).addEventListener("change", () => $("search").requestSubmit());

$("found-more").addEventListener("click", () => {
	found.since = Date.now();
	if (found.run) found.run = undefined;
	else searchOn();
	showView();
});

/* ---------------------------------------------------------------- the keyboard */

const currentRow = () => $("found").querySelector("[tabindex='0']");

$("found").addEventListener("keydown", event => {
	const rows = [...$("found").children], at = rows.indexOf(event.target);
	const to = {ArrowUp: at - 1, ArrowDown: at + 1, PageUp: Math.max(at - 12, 0), PageDown: at + 12, Home: 0, End: Infinity}[event.key];
	if (to === undefined || event.altKey || event.metaKey) return;
	event.preventDefault();
	(to < 0 ? $("search-match") : rows[Math.min(to, rows.length - 1)]).focus();
});

$("search-match").addEventListener("keydown", event => {
	if (event.key !== "ArrowDown") return;
	event.preventDefault();
	currentRow()?.focus();
});

document.addEventListener("keydown", event => {
	const control = $({"/": "search-match", Escape: "key-close", r: "key-refresh", n: "key-next", p: "key-previous"}[event.key]);
	if (!control?.offsetParent || event.target.matches("input, select") || event.ctrlKey || event.altKey || event.metaKey) return;
	event.preventDefault();
	if (event.key === "/") {
		control.focus();
		control.select();
	} else {
		control.click();
	}
});

/* ---------------------------------------------------------------- the view */

/* A narrow screen has either the list or the key, so the focus follows from one to the other. */
function showBrowser() {
	const view = $("view-browser"), wasOpen = view.classList.contains("has-key"), isOpen = openKey() !== undefined;
	const row = currentRow(), isTyping = $("search").contains(document.activeElement);
	view.classList.toggle("has-key", isOpen);
	showSearch();
	showValue();
	const isOff = found.error?.option === "http-browser";
	for (const id of ["search", "key-list", "key-pane", "shortcuts"]) $(id).hidden = isOff;
	$("browser-off").hidden = !isOff;
	if (isOpen && !wasOpen && !$("key-list").offsetParent) $("key-close").focus();
	if (wasOpen && !isOpen && !isTyping) row?.focus();
}

/* Keys and values are read anew for another user, and after a visit to another view. */
$("login").addEventListener("submit", forgetBrowser);
window.addEventListener("hashchange", () => viewName() === "browser" || forgetBrowser());
$("browser-retry").addEventListener("click", () => {
	forgetBrowser();
	showView();
});

VIEWS.set("browser", {needs: [], show: showBrowser});

