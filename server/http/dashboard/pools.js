/* pools.js: the table of pools in the view Memory. "Used by items" is the measure of the tile in Overview; a quota applies to "Allocated". */

const EVICTIONS = {evictions_max: "at maximum", evictions_memory: "node full", evictions_rebalance: "rebalanced", evictions_peer: "by a peer"};

/* Adds up what the nodes report of one pool. Latency is that of the slowest node. */
function poolOf(seen) {
	const totals = Object.fromEntries(Object.keys(seen[0]).map(name => [name, sum(seen, pool => Number(pool[name]))]));
	const [{label, prefix, eviction, latency_p50, latency_p99}] = seen.sort((a, b) => b.latency_p99 - a.latency_p99);
	return {...totals, label, prefix, eviction, latency_p50, latency_p99, eviction_age: sum(seen, pool => pool.eviction_age * pool.evictions) / totals.evictions};
}

/* A title, the value, and a remark below it. */
const POOL_COLUMNS = [
	["Pool", pool => pool.label, pool => (pool.prefix ? pool.prefix + "*" : "other keys") + ", " + pool.eviction],
	["Used by items", pool => bytes(pool.bytes), pool => number(pool.items) + " items"],
	["Allocated", pool => bytes(pool.memory) + " of " + bytes(pool.max_bytes), pool => pool.min_bytes > 0 && "minimum " + bytes(pool.min_bytes)],
	["Hit ratio", pool => percent(hitRatio(pool)), pool => number(pool.hits) + " hits, " + number(pool.misses) + " misses"],
	["Read p99, 1 min", pool => duration(pool.latency_p99 || NaN), pool => pool.latency_p50 > 0 && "p50 " + duration(pool.latency_p50)],
	["Evictions", pool => number(pool.evictions),
		pool => Object.entries(EVICTIONS).filter(([name]) => pool[name] > 0).map(([name, reason]) => number(pool[name]) + " " + reason).join("\n")],
	["Age at eviction", pool => Number.isFinite(pool.eviction_age) ? age(pool.eviction_age) : NONE],
	["Refused writes", pool => number(pool.refused_writes)],
	["Compression", pool => pool.compressed_items ? (pool.compressed_plain_bytes / pool.compressed_bytes).toFixed(1) + "\u00d7" : pool.compress ? NONE : "off",
		pool => pool.compressed_items > 0 && number(pool.compressed_items) + " items"],
];

function makePool() {
	const row = html("tr"), bar = html("div", {class: "bar"});
	POOL_COLUMNS.forEach(() => row.appendChild(html("td")).append(html("span"), html("small")));
	bar.append(html("i"));
	row.children[2].firstChild.after(bar);
	return row;
}

function showPool(row, pool) {
	POOL_COLUMNS.forEach(([, value, remark], i) => {
		put(row.children[i].firstChild, value(pool));
		put(row.children[i].lastChild, remark && remark(pool) || "");
	});
	row.querySelector("i").style.width = 100 * pool.memory / pool.max_bytes + "%";
	row.children[7].className = pool.refused_writes > 0 ? "late" : "";
}

/* Hidden unless there is a named pool, or compression. */
function showPools() {
	const pools = [...collect(entries("pools", "pools:"), pool => pool.label).values()].map(poolOf);
	$("pools").hidden = !pools.some(pool => pool.prefix || pool.compress || pool.compressed_items);
	fill($("pool-titles"), POOL_COLUMNS, () => html("th"), (th, [title]) => put(th, title));
	fill($("pool-rows"), pools.sort((a, b) => !a.prefix - !b.prefix || a.label.localeCompare(b.label)), makePool, showPool);
	tabulate($("pool-total"), [POOL_COLUMNS.map((_, i) => ["All pools", bytes(sum(pools, pool => pool.bytes)), bytes(sum(pools, pool => pool.memory))][i] || "")]);
	$("no-pools").hidden = !recent.error;
	put($("pools-note"), absence(recent));
}

