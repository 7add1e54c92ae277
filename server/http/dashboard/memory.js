/* memory.js: the view Memory. Each response of v1/memory costs the nodes a sample of their keys, so it is read rarely. */

const PREFIX_ROWS = 20;
const NO_NAMES = "Key names and prefixes are hidden. They need the dump permission, and a server that runs without -X.";
const SAMPLING = "Sampling keys\u2026";

const chosenPrefix = () => viewName() === "memory" ? parameter("prefix") : "";
const sample = source(() => "v1/memory" + (chosenPrefix() && "?prefix=" + chosenPrefix()), 15000);
const prefixLink = prefix => "#memory" + (prefix && "?prefix=" + prefix);

function noKeys(body) {
	if (body.not_asked.length) return "The nodes that answered are the primaries of no " + (body.prefix ? "such " : "") + "keys.";
	return body.prefix ? "No keys have this prefix." : "There are no keys.";
}

function makePart() {
	const part = html("div");
	part.append(html("dt"), html("dd"));
	part.lastChild.append(html("span"));
	return part;
}

/* The parts add up to the limit. They come from the current statistics, like the tile in Overview; only the pages come from the sample. */
function showUsage(now) {
	const used = stored(now, "bytes"), limit = total(now, "limit_maxbytes"), replicas = stored(now, "copy_bytes");
	const pages = sample.body && !sample.body.not_asked.length ? Math.max(sample.body.memory_used, used) : undefined;
	const parts = [[now.cluster ? "Primaries" : "Items", "primaries", used - replicas], ["Replicas", "replicas", now.cluster ? replicas : undefined],
		["Allocated, unused", "spare", pages - used], ["Not allocated", "free", Math.max(limit - pages, 0)]].filter(([, , size]) => Number.isFinite(size));
	fill($("parts"), [["Memory used by items", "", used], ...parts], makePart, (part, [title, kind, size]) => {
		part.className = kind;
		put(part.firstChild, title);
		put(part.lastChild.firstChild, Number.isFinite(size) ? bytes(size) : "unknown");
	});
	put($("room"), "Capacity: " + capacityOf(now));
	fill($("stack"), parts, () => html("i"), (bar, [, kind, size]) => {
		bar.className = kind;
		bar.style.width = 100 * size / limit + "%";
	});
}

/* An estimate is marked if its error could change the digits that are shown. */
const estimate = (value, error, write) => (error > value / 100 ? "\u2248" + GAP : "") + write(value);

function shareOf(row, label, whole) {
	const hint = row.bytes_error > 0 && "Estimated: \u00b1 " + number(row.items_error) + " keys, \u00b1 " + bytes(row.bytes_error) + " (95% interval)";
	return {label, hint, share: Math.min(row.bytes / whole.bytes, 1), cells: [estimate(row.items, row.items_error, number), estimate(row.bytes, row.bytes_error, bytes)]};
}

/* Links to the levels above PREFIX, which ends with its delimiter. Only printable ASCII is decoded here; the server's TEXT names the last level. */
function showPath(prefix, text) {
	const signs = prefix.match(/%[0-9a-f]{2}|./gi) || [], readable = part => part.replace(/%(2[1-9a-f]|[3-6][0-9a-f]|7[0-9a-e])/gi, decodeURIComponent);
	const above = signs.slice(0, -1).flatMap((sign, i) => sign === signs.at(-1) ? [signs.slice(0, i + 1).join("")] : []);
	const levels = [["", "All keys"], ...above.map(one => [one, readable(one)]), ...prefix ? [[prefix, text || readable(prefix)]] : []];
	fill($("path"), levels, () => html("a"), (link, [to, label], i) => {
		const isLast = i === levels.length - 1;
		put(set(link, {href: isLast ? null : prefixLink(to), "aria-current": isLast ? "location" : null}), shorten(label, 60));
	});
}

function showPrefixes(body) {
	const shown = (body?.prefixes || []).slice(0, PREFIX_ROWS), rest = (body?.prefixes || []).slice(PREFIX_ROWS);
	const rows = shown.map(row => ({...shareOf(row, shorten(row.prefix_text, 160), body), link: row.has_more && row.prefix !== chosenPrefix() && prefixLink(row.prefix)}));
	if (rest.length) rows.push({...shareOf({items: sum(rest, row => row.items), bytes: sum(rest, row => row.bytes)}, rest.length + " more", body), kind: "rest"});
	showPath(chosenPrefix(), body?.prefix_text);
	listShares($("prefixes"), rows);
	put($("prefixes-note"), absence(sample, SAMPLING) || (!body.items ? noKeys(body) : body.names ? "" : NO_NAMES));
}

function showFacets(body) {
	$("facets").hidden = !body?.items;
	if (!body) return;
	document.querySelectorAll(".within").forEach(span => put(span, body.prefix ? "within " + shorten(body.prefix_text, 32) : ""));
	listShares($("types"), body.types.map(row => shareOf(row, row.type, body)));
	listShares($("ttls"), body.ttls.map(row => shareOf(row, row.ttl_text, body)));
	listShares($("databases"), body.databases.map(row => shareOf(row, row.database, body)));
}

function makeBar() {
	const bar = svg("g");
	bar.append(svg("rect", {class: "taken"}), svg("rect", {class: "used"}), svg("text"));
	return bar;
}

/* A bar has the memory that a size class has taken, and the part of it that items use. */
function showSizes(now) {
	const items = groups(now.items, "items:"), classes = [...groups(now.slabs)].map(([id, slab]) => ({...slab, ...items.get(id)}));
	const memory = size => size.chunk_size * size.total_chunks, end = axisEnd(Math.max(0, ...classes.map(memory)), 1024);
	$("by-size").hidden = !classes.length;
	const wide = $("sizes").clientWidth, high = $("sizes").clientHeight - 42, width = Math.min(Math.max((wide - AXIS) / classes.length, 3), 56), each = Math.ceil(52 / width);
	const yOf = drawAxis($("levels"), end, high, bytes);
	fill($("bars"), classes, makeBar, (bar, size, i) => {
		const [taken, used, text] = bar.children, x = AXIS + i * width, height = high - yOf(memory(size)), filled = height * size.used_chunks / size.total_chunks || 0;
		set(taken, {x, width: width - 2, y: high - height, height});
		set(used, {x, width: width - 2, y: high - filled, height: filled});
		set(text, {x, y: high + 17});
		put(text, i % each === 0 && x + 48 < wide ? bytes(size.chunk_size) : "");
	});
	tabulate($("classes"), classes.map(size => [size.chunk_size, bytes(memory(size)), percent(size.used_chunks / size.total_chunks), number(size.number),
		number(size.evicted), age(size.age || 0)]));
}

function showMemory(now) {
	const body = sample.body;
	const isComplete = Number.isFinite(stored(now, "own_items"));
	put($("sampled"), !body ? "" : !isComplete ? "The number of keys is unknown" : number(body.items) + (body.items === 1 ? " key" : " keys") + (body.prefix && " with this prefix") + (body.exact ? ", all counted" : ", estimated from a sample of " + number(body.sampled)));
	put($("memory-note"), omissions(body));
	put($("here"), now.cluster ? "on " + shorten(now.cluster.self || "this node", 24) : "");
	showUsage(now);
	showPrefixes(body);
	showFacets(body);
	showScope(now);
	showPools();
	showSizes(now);
}

VIEWS.set("memory", {needs: [sample, recent], show: showMemory});

