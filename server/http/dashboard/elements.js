/* elements.js: makes and updates elements. The scripts share one scope, in the order of Makefile.inc. */
"use strict";

const $ = id => document.getElementById(id);

/* An element that has its text already is not touched: what somebody marks stays marked, and nothing is read aloud twice. */
function put(element, text) {
	if (element.textContent !== String(text)) element.textContent = text;
}

/* An attribute of null is taken away. */
function set(element, attributes) {
	for (const [name, value] of Object.entries(attributes)) {
		if (value === null) element.removeAttribute(name);
		else if (element.getAttribute(name) !== String(value)) element.setAttribute(name, value);
	}
	return element;
}

const html = (tag, attributes = {}) => set(document.createElement(tag), attributes);
const svg = (tag, attributes = {}) => set(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes);

function worded(tag, text, attributes) {
	const element = html(tag, attributes);
	put(element, text);
	return element;
}

/* Gives PARENT one child for each of LIST: create() makes it, update(child, one, index) fills it. */
function fill(parent, list, create, update) {
	while (parent.children.length > list.length) parent.lastElementChild.remove();
	while (parent.children.length < list.length) parent.append(create());
	list.forEach((one, i) => update(parent.children[i], one, i));
}

/* Fills a table with rows of texts. */
function tabulate(body, rows) {
	fill(body, rows, () => html("tr"), (row, texts) => fill(row, texts, () => html("td"), put));
}

/* The same for a table that is hidden while it is empty. */
function list(body, rows) {
	tabulate(body, rows);
	body.parentElement.hidden = !rows.length;
}

function makeShareRow(cells) {
	const row = html("tr"), share = html("div", {class: "share"});
	for (let i = 0; i < cells + 2; i++) row.append(html("td"));
	row.firstChild.append(html("a"), html("small"));
	share.append(html("div", {class: "bar"}), html("span"));
	share.firstChild.append(html("i"));
	row.lastChild.append(share);
	return row;
}

/* Fills a table whose rows have a label, CELLS and a bar for SHARE. Optional: a LINK and a REMARK for the label, a HINT and a class KIND for the row. */
function listShares(body, rows) {
	fill(body, rows, () => makeShareRow(rows[0].cells.length), (row, {label, link, remark, cells, share, hint, kind}) => {
		set(row, {class: kind || null, title: hint || null});
		put(set(row.firstChild.firstChild, {href: link || null}), label);
		put(row.firstChild.lastChild, remark || "");
		cells.forEach((text, i) => put(row.children[i + 1], text));
		row.querySelector("i").style.width = (100 * share || 0) + "%";
		put(row.querySelector(".share span"), percent(share));
	});
	body.parentElement.hidden = !rows.length;
}

