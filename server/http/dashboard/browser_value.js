/* browser_value.js: the half of the view Browser that shows one key. The key is read once, and again on request. */

const FOLDED = 160;  // characters of an element before it is unfolded

/* By type: what its length counts, and the columns of its table. */
const LAYOUTS = {
	string: {counts: "Length"},
	hash: {counts: "Fields", columns: {field: "Field", value: "Value"}},
	set: {counts: "Members", columns: {value: "Member"}},
	list: {counts: "Elements", columns: {index: "Index", value: "Element"}},
	zset: {counts: "Members", columns: {index: "Rank", value: "Member", score: "Score"}},
	stream: {counts: "Entries", columns: {id: "ID", fields: "Fields"}},
};

let opened = {};              // the key that is shown: what was ASKED, and the BODY or ERROR with the time AT which it came
const pageBefore = new Map();  // by the address of a page: a cursor cannot be walked backwards

const exact = n => n.toLocaleString("en");
const timeLeft = ms => ms === null ? NONE : ms < 0 ? "No limit" : age(Math.ceil(ms / 1000));
const valueFormat = () => ["text", "hex"].find(format => format === parameter("as")) || "";

function putString(element, string, offset = 0) {
	const isWide = $("key-value").clientWidth >= 640 && opened.body.type === "string";
	if (valueFormat() === "hex") putPieces(element, [hexDump(bytesOf(string), offset, isWide ? 16 : 8)]);
	else putPieces(element, piecesOf(string.text && !valueFormat() ? {text: indented(string.text)} : string, UNSEEN_IN_VALUE));
}

/* A long string is folded, and costs nothing more until it is unfolded. */
function makeString(string, isName) {
	const box = html("div"), text = html("div", {class: "bytes"}), toggle = html("button", {type: "button", class: "link"});
	const unfold = isOpen => {
		if (isOpen) putString(text, string);
		else if (valueFormat() === "hex" && !isName) putPieces(text, [escapeBytes(bytesOf(string).slice(0, FOLDED)).replaceAll("\\x", " ").trim()]);
		else putPieces(text, piecesOf(string, UNSEEN_IN_NAME, FOLDED));
		if (isOpen && string.cut) text.append(worded("small", "\n\u2026 " + bytes(string.length - bytesOf(string).length) + " more are not shown"));
		const offer = string.cut ? "Show the first " + bytes(bytesOf(string).length) + " of " : "Show all ";
		put(set(toggle, {"aria-expanded": isOpen}), isOpen ? "Show less" : offer + bytes(string.length));
	};
	if (!string.length) return worded("small", "(empty)");
	toggle.addEventListener("click", () => unfold(toggle.getAttribute("aria-expanded") !== "true"));
	unfold(false);
	box.append(text, ...string.length > FOLDED ? [toggle] : []);
	return box;
}

function makeEntryFields({fields, length}) {
	const box = html("div", {class: "entry"});
	for (const {field, value} of fields) box.append(makeString(field, true), makeString(value));
	if (fields.length < length) box.append(worded("small", "and " + exact(length - fields.length) + " more fields", {class: "wide"}));
	return box;
}

/* Most IDs begin with the time at which the entry was added. */
function makeEntryId(id) {
	const box = worded("div", id), ms = parseInt(id, 10);
	if (ms >= 1e12 && ms < 1e13) box.append(worded("small", date(ms)));
	return box;
}

function makeCell(element, column) {
	const cell = html("td", {class: "of-" + column});
	if (column === "fields") cell.append(makeEntryFields(element));
	else if (column === "id") cell.append(makeEntryId(element.id));
	else if (column === "field" || column === "value") cell.append(makeString(element[column], column === "field"));
	else put(cell, element[column]);
	return cell;
}

function makeValue({type, elements}) {
	const columns = LAYOUTS[type].columns, box = columns ? html("table") : html("pre", {class: "bytes"});
	if (!columns) {
		putString(box, elements[0].value, elements[0].index);
		return box;
	}
	const rows = box.createTBody();
	box.createTHead().insertRow().append(...Object.entries(columns).map(([column, title]) => worded("th", title, {class: "of-" + column})));
	for (const element of elements) rows.insertRow().append(...Object.keys(columns).map(column => makeCell(element, column)));
	return box;
}

const hasContent = body => body.type === "string" ? body.elements[0]?.value.length > 0 : body.elements.length > 0;

/* Says which part of the value the page has. */
function extentOf({type, elements, length}) {
	const first = elements[0].index, count = type === "string" ? elements[0].value.length : elements.length;
	const unit = type === "string" ? "Bytes" : LAYOUTS[type].counts, whole = length === null ? "" : " of " + exact(length);
	if (count === length) return "";
	return first === undefined ? exact(count) + whole + " " + unit.toLowerCase() : unit + " " + exact(first) + " to " + exact(first + count - 1) + whole;
}

function whyNoValue({body, error}) {
	if (openKey() === undefined) return "Select a key to see its value.";
	if (error?.status === 404) return "This key does not exist in database " + (parameter("db") || 0) + ". It may have expired, or been deleted or evicted.";
	if (!body) return error ? refusalOf(error) : "Loading\u2026";
	if (body.withheld) return "This key may have elements above 8 MB. Reading them can delay other clients.";
	if (hasContent(body)) return "";
	if (body.cursor) return "This page is empty, but more follow.";
	return parameter("cursor") ? "The value ends before this page." : "The " + body.type + " is empty.";
}

function drawValue() {
	const body = opened.body, isShown = body && hasContent(body);
	opened.drawnAs = valueFormat();
	$("key-head").hidden = openKey() === undefined;
	$("key-facts").hidden = $("key-type").hidden = !body;
	$("key-value").hidden = !isShown;
	$("key-value").replaceChildren(...isShown ? [makeValue(body)] : []);
	$("key-value").scrollTop = 0;
	$("key-copy").hidden = !navigator.clipboard || !isShown || body.type !== "string" || !body.elements[0].value.text || Boolean(body.cursor || parameter("cursor"));
	put($("key-copy"), "Copy value");
	putPieces($("key-name"), openKey() ? piecesOf(stringOf(bytesOfUri(openKey())), UNSEEN_IN_NAME) : ["", EMPTY_NAME]);
	put($("key-note"), whyNoValue(opened));
	put($("key-extent"), [isShown && extentOf(body), body && "Read at " + clock(opened.at)].filter(Boolean).join(" \u00b7 "));
	if (!body) return;
	put(set($("key-type"), {class: "type " + body.type}), body.type);
	put($("key-size"), bytes(body.bytes));
	put($("key-counts"), LAYOUTS[body.type].counts);
	put($("key-length"), body.length === null ? NONE : exact(body.length) + (body.type === "string" ? GAP + "B" : ""));
}

function showPager(body) {
	const here = browserLink({}), next = body?.cursor ? browserLink({cursor: body.cursor}) : null, isLater = Boolean(parameter("cursor"));
	if (next) pageBefore.set(next, here);
	$("key-pager").hidden = !next && !isLater && !$("key-pager").contains(document.activeElement);
	set($("key-first"), {href: isLater ? browserLink({cursor: ""}) : null});
	set($("key-previous"), {href: pageBefore.get(here) || null});
	set($("key-next"), {href: next});
}

function showTimeLeft({body, at}) {
	const expires = body.ttl_ms !== null && body.ttl_ms >= 0, left = at + body.ttl_ms - Date.now();
	set($("key-ttl"), {title: expires ? "Expires at " + date(at + body.ttl_ms) : null});
	put($("key-ttl"), !expires ? timeLeft(body.ttl_ms) : left > 0 ? timeLeft(left) : "Elapsed");
}

/* "Read anyway" holds for all pages of that key. */
const keyAddress = () => parameter("db") + " " + openKey();

async function readValue() {
	const allowsLarge = opened.largeKey === keyAddress();
	const query = queryOf({db: parameter("db"), key: openKey(), cursor: parameter("cursor"), large: allowsLarge ? "1" : ""});
	const mine = opened = {asked: opened.asked, largeKey: allowsLarge && keyAddress()};
	drawValue();
	if (openKey() === undefined) return;
	Object.assign(mine, await browse("v1/key", query), {at: Date.now(), drawnAs: undefined});
	showView();
}

function showValue() {
	const asked = JSON.stringify([parameter("db"), openKey(), parameter("cursor")]);
	if (opened.asked !== asked) {
		opened.asked = asked;
		readValue();
	}
	if (opened.drawnAs !== valueFormat()) drawValue();
	if (opened.body) showTimeLeft(opened);
	showPager(opened.body);
	$("key-large").hidden = !opened.body?.withheld;
	set($("key-close"), {href: keyLink(undefined)});
	for (const link of $("key-formats").children) set(link, {href: browserLink({as: link.dataset.as})});
	markCurrent($("key-formats"), browserLink({as: valueFormat()}));
}

$("key-refresh").addEventListener("click", readValue);
$("key-large").addEventListener("click", () => {
	opened.largeKey = keyAddress();
	readValue();
});
$("key-copy").addEventListener("click", () => navigator.clipboard.writeText(opened.body.elements[0].value.text)
	.then(() => put($("key-copy"), "Copied"), () => put($("key-copy"), "Could not copy")));

