/* keys.js: the view Keys: the biggest, the hottest, why keys were missed, and near caches. */

const HOT = 0.01;  // of the requests

function showBiggest() {
	const body = sample.body, keys = body?.keys || [];
	const caveat = () => body.keys_complete_above > 0 ? "From a sample: keys below " + bytes(body.keys_complete_above) + " may be missing." : "";
	list($("biggest"), keys.map(key => [(key.database ? "db" + GAP + key.database + " \u203a " : "") + key.key_text, key.type, bytes(key.bytes), key.node]));
	put($("biggest-note"), absence(sample, SAMPLING) || (!body.names ? NO_NAMES : keys.length ? caveat() : noKeys(body)));
}

function showHottest() {
	const all = sum(activity, node => node.hotkeys.key_rate), rate = seen => sum(seen, key => key.rate);
	const hot = [...collect(entries("hotkeys", "hotkeys:"), key => key.key).values()].filter(seen => rate(seen) >= HOT * all).sort((a, b) => rate(b) - rate(a));
	list($("hottest"), hot.slice(0, 10).map(seen => [seen[0].key_text ?? NONE, number(rate(seen)), percent(Math.min(rate(seen) / all, 1)), seen.map(key => key.on).join(", ")]));
	showSenders(hot.slice(0, 10).map(seen => seen[0]));
	put($("cold"), absence(recent) || (hot.length ? "" : sample.body?.names === false ? NO_NAMES : "No key receives 1% or more of the requests."));
}

/* A holder reports the same counters of reads to every primary, so the largest is the latest. */
function showNear() {
	const total = name => sum(activity, node => node.holders[name]), latest = (seen, name) => Math.max(...seen.map(holder => holder[name] || 0));
	const holders = [...collect(entries("holders", "holders:"), holder => holder.name).values()].sort((a, b) => latest(b, "hits") - latest(a, "hits"));
	const cached = entries("hotkeys", "hotkeys:").filter(key => key.held_by).sort((a, b) => b.rate - a.rate).slice(0, 10);
	$("near").hidden = !holders.length && !total("write_waits");
	tabulate($("holders"), holders.slice(0, ROWS).map(seen => [seen[0].name, seen[0].kind, number(sum(seen, holder => holder.keys)), number(latest(seen, "hits")),
		percent(latest(seen, "hits") / (latest(seen, "hits") + latest(seen, "misses")))]));
	put($("waits"), plural(holders.length, "holder") + ". Writes that waited for invalidation: " + number(total("write_waits")) + ", mean " +
		lag(total("write_wait_us") / total("write_waits") || 0) + ". Lease timeouts: " + total("lease_timeouts") + ".");
	$("cached").parentElement.hidden = !cached.length;
	tabulate($("cached"), cached.map(key => [key.key_text, key.holders + ": " + key.held_by.split(",").sort().join(", ")]));
}

const REASONS = {after_eviction: "Evicted", after_expiry: "Expired", after_delete: "Deleted", after_flush: "Flushed", never_there: "Never stored",
	repeated: "Missed again, not refilled"};

function showReasons() {
	const reasons = Object.entries(REASONS).map(([name, title]) => [title, sum(activity, node => node.misses[name])]), all = sum(reasons, ([, count]) => count);
	listShares($("reasons"), all > 0 ? reasons.map(([label, count]) => ({label, cells: [number(count)], share: count / all})) : []);
	put($("reasons-note"), absence(recent) || (all > 0 ? "" : "No read has missed."));
}

VIEWS.set("keys", {needs: [sample, recent, callers], show: now => {
	put($("keys-note"), omissions(sample.body));
	showScope(now);
	showBiggest();
	showHottest();
	showReasons();
	showNear();
}});

