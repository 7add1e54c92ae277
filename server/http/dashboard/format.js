/* format.js: numbers, times and names as text, and the statistics of a response as objects. */

const NONE = "\u2013", GAP = "\u00a0";

function scaled(n, base, units) {
	let i = 0;
	if (!Number.isFinite(n)) return NONE;
	while (n >= 999.5 && i < units.length - 1) {
		n /= base;
		i++;
	}
	return (i > 0 && n < 9.95 ? n.toFixed(1) : Math.round(n)) + (units[i] && GAP + units[i]);
}

const number = n => scaled(n, 1000, ["", "k", "M", "G"]);
const perSecond = n => n > 0 && n < 9.95 ? n.toFixed(1) : number(n);
const bytes = n => scaled(n, 1024, ["B", "KB", "MB", "GB", "TB"]);
const duration = ns => scaled(ns, 1000, ["ns", "\u00b5s", "ms", "s"]);
const lag = us => us === 0 ? "0" : duration(us * 1000);
/* Not rounded up: 100 % are all. */
const percent = part => Number.isFinite(part) ? (Math.floor(part * 1000 + 1e-6) / 10).toFixed(1) + "%" : NONE;
/* Swedish has 2026-12-31 23:59:59. */
const date = ms => new Date(ms).toLocaleString("sv");
const clock = ms => date(ms).slice(11);
const plural = (n, word) => n + " " + word + (n === 1 ? "" : "s");
const sum = (list, value) => list.reduce((all, one) => all + (value(one) || 0), 0);
/* The same, but unknown if no entry has a value. */
const knownSum = (list, value) => list.some(one => Number.isFinite(value(one))) ? sum(list, value) : NaN;

function age(seconds) {
	if (!Number.isFinite(seconds)) return NONE;
	for (const [unit, size] of [["days", 86400], ["h", 3600], ["min", 60]])
		if (seconds >= 2 * size) return Math.floor(seconds / size) + GAP + unit;
	return Math.floor(seconds) + GAP + "s";
}

/* Shortens in the middle, since names often differ at their ends. */
function shorten(text, length) {
	const kept = Math.max(length - 1, 2);
	return text.length <= length ? text : text.slice(0, Math.ceil(kept / 2)) + "\u2026" + text.slice(-Math.floor(kept / 2));
}

const address = node => (node.host.includes(":") ? "[" + node.host + "]" : node.host) + ":" + node.port;

/* Makes {"1:size": 96, "1:pages": 2} a map of "1" to {size: 96, pages: 2}. */
function groups(figures, prefix = "") {
	const all = new Map();
	for (const [name, value] of Object.entries(figures || {})) {
		const end = name.lastIndexOf(":");
		if (!name.startsWith(prefix) || end < prefix.length) continue;
		const group = name.slice(prefix.length, end);
		if (!all.has(group)) all.set(group, {});
		all.get(group)[name.slice(end + 1)] = value;
	}
	return all;
}

/* Returns a map of keyOf(entry) to the entries with that key. */
function collect(list, keyOf) {
	const all = new Map();
	for (const entry of list) all.set(keyOf(entry), [...all.get(keyOf(entry)) || [], entry]);
	return all;
}

