/* regions.js: the row Regions in the view Overview, and its headline. Both exist only while a pool is shared. */

const SOURCE_STATES = ["standby", "streaming", "connecting", "down", "refused"];  // later ones are worse

const sharesPools = now => "regions:region" in (now.regions || {});

/* The statistics of each node. If v1/activity is not being read, those of this node only. */
function regionNodes(now) {
	const heard = recent.body && !document.hidden ? activity.filter(sharesPools) : [];
	return heard.length ? heard : [{name: now.cluster?.self, regions: now.regions}];
}

const extreme = (pick, list, name) => pick(...list.map(one => one[name]).filter(Number.isFinite));

/* Merges what the nodes report of one source, as `ringctl regions` does. */
function sourceOf(seen) {
	const [pool, name] = seen[0].label.split(":"), highest = field => extreme(Math.max, seen, field);
	const {state, error, on} = seen.sort((a, b) => SOURCE_STATES.indexOf(b.state) - SOURCE_STATES.indexOf(a.state))[0];
	const fails = state === "down" || state === "refused", maxStale = highest("max_stale_seconds");
	const late = maxStale > 0 && Math.max(highest("lag_ms"), highest("outage_ms")) >= maxStale * 500;
	return {pool, name, maxStale, state: state === "streaming" && highest("copying") ? "copying" : state,
		cause: error === "none" ? "" : (on ? on + ": " : "") + error, condition: late ? "bad" : fails ? "late" : "",
		lag: highest("lag_ms"), flushIn: extreme(Math.min, seen, "flush_in_ms"), gaps: highest("gaps"), flushes: highest("flushes"),
		conflicts: sum(seen, one => one.conflicts), offset: seen.map(one => one.clock_offset_ms).sort((a, b) => Math.abs(b) - Math.abs(a))[0]};
}

function regionsOf(now) {
	const nodes = regionNodes(now);
	const all = nodes.flatMap(node => [...groups(node.regions, "regions:")].map(([label, entry]) => ({...entry, label, on: node.name})));
	const [pools, sources] = ["share", "state"].map(field => [...collect(all.filter(one => field in one), one => one.label).values()]);
	return {sources: sources.map(sourceOf), heard: nodes.length, reach: extreme(Math.min, nodes.map(node => node.regions), "regions:log_reach_seconds"),
		pools: pools.map(seen => ({name: seen[0].label, share: seen[0].share, followers: sum(seen, one => one.followers)}))};
}

const timeSpan = ms => !Number.isFinite(ms) ? NONE : ms < 10000 ? (ms / 1000).toFixed(1) + GAP + "s" : age(ms / 1000);

/* Returns a warning in the form of stateOf, or undefined. */
function regionWarning(now) {
	const sources = sharesPools(now) ? regionsOf(now).sources : [];
	const worst = sources.find(one => one.condition === "bad") || sources.find(one => one.condition);
	if (!worst) return undefined;
	const effect = worst.maxStale > 0 ? " is flushed in " + timeSpan(worst.flushIn) + " unless it catches up." : " gets none of its changes.";
	return ["late", "Region " + worst.name + ({down: " is down", refused: " cannot be followed"}[worst.state] || " is not followed in time"),
		["Pool " + worst.pool + effect, "Run ringctl regions for the cause, and ringctl status for the remedy."]];
}

function showRegions(now) {
	$("regions").hidden = !sharesPools(now);
	if ($("regions").hidden) return;
	const {sources, pools, heard, reach} = regionsOf(now);
	put($("region-name"), "this is " + now.regions["regions:region"] + (heard < now.nodes.length ? ", " + heard + " of " + plural(now.nodes.length, "node") : ""));
	list($("sources"), sources.map(one => [one.pool, one.name, one.state, timeSpan(one.lag), one.maxStale > 0 ? timeSpan(one.flushIn) : "never",
		number(one.gaps), number(one.flushes), number(one.conflicts), one.offset + GAP + "ms"]));
	sources.forEach((one, i) => $("sources").children[i].children[2].className = one.condition);
	fill($("source-errors"), sources.filter(one => one.cause), () => html("p", {class: "soft"}), (p, one) => put(p, one.pool + " from " + one.name + ", " + one.cause));
	put($("as-source"), "As a source: " + pools.map(one => one.name + " shares " + one.share + " on " + plural(one.followers, "connection")).join(", ") +
		". The region log reaches back " + age(reach) + ".");
}
