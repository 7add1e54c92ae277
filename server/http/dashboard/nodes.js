/* nodes.js: the view Nodes. */

const ROWS = 16;  // nodes that the table has at first; those in trouble are always there

const COLUMNS = [
	["Node and role"], ["State"],
	["Key share", node => percent(node.share)],
	["Req/s", node => number(requests(node.rates))],
	["Hit ratio", node => percent(hitRatio(node.rates))],
	["Forwarded", node => percent(node.stats && node.stats.client_forwards_10s / node.stats.client_requests_10s)],
	["Lag", node => isIsolated(answers.at(-1)) ? NONE : lag(node.stats?.lag_us)],
	["Memory"],
	["Items", node => number(node.stats && node.stats.own_items)],
	["Replicas", node => number(node.stats && node.stats.copy_items)],
	["Connections", node => node.stats ? number(node.stats.curr_connections) + (node.stats.max_connections ? " of " + number(node.stats.max_connections) : "") : NONE],
	["Cert. expires", node => node.expiry <= 0 ? "expired" : node.expiry > 0 ? "in " + age(node.expiry) : NONE],
];
let showsAll = false;

/* The server reports the role in the topology, also for a node that cannot play it. */
function roleOf(node) {
	if (!node.stats) return "";
	if (node.owns === false && !node.witness) return "drained";
	return node.role === "primary" && node.replica_share > 0 ? "primary and replica" : node.role || "standalone";
}

function dutyOf(node) {
	if (roleOf(node) === "drained") return "The primary of no key until it fails back";
	if (node.role === "witness") return "Votes, and stores no keys";
	if (node.role === "spare") return "Stores no keys until it takes the place of a failed node";
	return node.role ? "Primary of " + percent(node.share) + " of the keys, and replica of " + percent(node.replica_share) : null;
}

function makeRow() {
	const row = html("tr", {role: "row"});
	for (const [title] of COLUMNS) row.append(html("td", {role: "cell", "data-title": title}));
	row.children[0].append(html("b"), html("span"), html("small"));
	row.children[1].append(html("span"), html("small"));
	row.children[7].append(html("span"), html("div", {class: "bar"}));
	row.children[7].lastChild.append(html("i"), html("i"));
	return row;
}

function showNode(row, node, i) {
	const s = node.stats, [name, role, place] = row.children[0].children, [word, up] = row.children[1].children, [memory, bar] = row.children[7].children;
	row.className = node.condition;
	row.hidden = !showsAll && !node.condition && !node.crowded && !(node.expiry < EXPIRY_S) && i >= ROWS;
	row.children[10].className = node.crowded ? "late" : "";
	row.children[11].className = node.expiry <= 0 ? "bad" : node.expiry < EXPIRY_S ? "late" : "";
	put(name, node.name || "This server");
	put(set(role, {class: "role " + (node.role || ""), title: dutyOf(node)}), roleOf(node));
	put(place, [node.host && address(node), node.zone, node.weight > 1 && "weight " + node.weight, s?.release !== answers.at(-1).release && s?.release].filter(Boolean).join(", "));
	put(word, node.word);
	put(up, s ? "uptime " + age(s.uptime) : "");
	put(memory, s ? bytes(s.bytes) + " of " + bytes(s.limit_maxbytes) : NONE);
	["own_bytes", "copy_bytes"].forEach((part, i) => bar.children[i].style.width = (100 * s?.[part] / s?.limit_maxbytes || 0) + "%");
	COLUMNS.forEach(([, write], column) => write && put(row.children[column], write(node)));
}

function showNodes(nodes) {
	fill($("titles"), COLUMNS, () => html("th", {role: "columnheader"}), (th, [title]) => put(th, title));
	fill($("rows"), nodes, makeRow, showNode);
	put($("count"), nodes.filter(node => node.stats).length + " of " + nodes.length + " up");
	$("all").hidden = nodes.length <= ROWS;
	put($("all"), showsAll ? "Show fewer nodes" : "Show all " + nodes.length + " nodes");
}

$("all").addEventListener("click", () => {
	showsAll = !showsAll;
	showNodes(answers.at(-1).nodes);
});

/* Hidden unless a node has a journal. Nodes in trouble come first. */
function showPersistence(now) {
	const nodes = now.nodes.filter(node => node.stats && node.stats.journal_state).sort((a, b) => isLagging(b) - isLagging(a));
	$("persistence").hidden = !nodes.length;
	tabulate($("journals"), nodes.slice(0, ROWS).map(({name, stats: s}) =>
		[s.journal_state, name, age(s.journal_behind_seconds), bytes(s.journal_bytes)]));
}

/* Hidden unless a node has a flash file. Nodes in trouble come first. */
function showFlash(now) {
	const isWell = node => node.stats.flash_state === "ok";
	const nodes = now.nodes.filter(node => node.stats && node.stats.flash_state).sort((a, b) => isWell(a) - isWell(b));
	$("flash").hidden = !nodes.length;
	tabulate($("flash-files"), nodes.slice(0, ROWS).map(({name, stats: s}) =>
		[s.flash_state, name, bytes(s.flash_live_bytes) + " of " + bytes(s.flash_size_bytes), number(s.flash_items), number(s.flash_hits)]));
}

VIEWS.set("nodes", {needs: [past], show: now => {
	showNodes(now.nodes);
	showPersistence(now);
	showFlash(now);
	showLatest("node-events", "nodes", LATEST_EVENTS);
}});

