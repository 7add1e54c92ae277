/* state.js: judges the cluster, and shows the headline above all views. */

const EXPIRY_S = 14 * 86400;  // a certificate that expires sooner is a warning
const CROWDED = 0.9;          // so is this share of the connection limit
const BEHIND_S = 10;          // and a journal that is further behind

const begun = new Map();  // when each trouble began, in milliseconds; 0: before the page was opened

/* Notes whether TROUBLE is there, and returns that. */
function note(trouble, is, now) {
	if (!is) begun.delete(trouble);
	else if (!begun.has(trouble)) begun.set(trouble, answers.length > 1 ? now.time * 1000 : 0);
	return is;
}

/* Gives each node its condition, and a word for it. While a node is down, all others have changes for it, and a comparison with it due. */
function judge(now) {
	const whole = now.nodes.every(node => node.state !== "unreachable");
	for (const node of now.nodes) {
		const s = node.stats || {};
		node.expiry = s.ssl_cert_ends > 0 ? s.ssl_cert_ends - now.time : NaN;
		node.crowded = s.curr_connections >= CROWDED * s.max_connections;
		if (note("down " + node.name, node.state === "unreachable", now)) [node.condition, node.word] = ["bad", "down"];
		else if (s.incomplete) [node.condition, node.word] = ["bad", "incomplete"];
		else if (now.cluster && !node.owns && !node.witness) [node.condition, node.word] = ["late", "drained"];
		else if (whole && (s.lag_us > 1e6 || s.due_us > 2e6 || node.awaited)) [node.condition, node.word] = ["late", "catching up"];
		else if (s.ready === 0) [node.condition, node.word] = ["late", "not ready"];
		else [node.condition, node.word] = ["", node.witness ? "witness" : "up"];
	}
}

/* "a, b and c", or how many they are; with the verb. */
function subject(nodes, one, many) {
	const names = nodes.map(node => shorten(node.name, 40)), last = names.pop();
	return (names.length > 2 ? plural(nodes.length, "node") : names.length ? names.join(", ") + " and " + last : last) + (names.length ? many : one);
}

function adviseDown(down, now) {
	const since = Math.min(...down.map(node => begun.get("down " + node.name))), keys = sum(down, node => node.owns && node.share);
	const [it, its, name] = down.length === 1 ? ["it", "its", quoted(down[0].name)] : ["them", "their", "NODE"], when = since > 0 ? "Down since " + clock(since) + ". " : "";
	const notes = down.length > 3 ? [down.slice(0, 8).map(node => shorten(node.name, 20)).join(", ") + (down.length > 8 ? ", \u2026" : "")] : [];
	if (down.every(node => node.witness)) notes.push(when + "No keys are affected, but the cluster has fewer voters.");
	else if (keys === 0) notes.push(when + "Failover is complete: replicas serve " + its + " keys.", "Restart " + it +
		(now.cluster.durable ? ", with an empty data directory if " + its + " data is lost." : ", or remove " + it + " permanently: ringctl nodes remove " + name));
	else if (ownStats(now).voters > 0 && now.time * 1000 - since < 3000) notes.push(when + "Failover is in progress for " + percent(keys) + " of the keys.");
	else if (now.cluster.durable) notes.push(when + "Requests for " + percent(keys) + " of the keys fail.", "Restart " + it + ". If " + its + " data is gone for good: ringctl promote " + name);
	else notes.push(when + "Writes to " + percent(keys) + " of the keys fail.", "Restart " + it + ", or promote " + its + " replicas: ringctl failover " + name);
	return since > 0 ? notes : [...notes, ...lastFailover(now)];
}

/* Returns the figures of the node that is asked. */
function ownStats(now) {
	return (now.nodes.find(node => node.state === "self") || {}).stats || {};
}

/* As the node knows it that has seen the last one. */
function lastFailover(now) {
	const [s] = now.nodes.map(node => node.stats || {}).filter(stats => stats.failovers > 0).sort((a, b) => b.failover_at - a.failover_at);
	return s ? ["Last failover: " + date(s.failover_at * 1000) + ", took " + duration(Math.max(s.failover_us, 1000) * 1000) + "."] : [];
}

/* What happens when a node is lost. */
function outlook(now) {
	const isWeak = ({stats}) => stats && (stats.evicting_pools > 0 || stats.unjournaled_pools > 0);
	if (now.cluster.durable && now.nodes.some(isWeak)) return "Durability is limited, so confirmed writes can be lost; ringctl status shows why.";
	if (now.cluster.durable) return "Automatic failover and durability are on.";
	if (now.nodes.some(({stats}) => stats && stats.durable)) return "Durability is not in effect; ringctl status shows why.";
	return ownStats(now).voters > 0 ? "Automatic failover is on." : "Automatic failover is off; ringctl status shows why.";
}

const isLagging = ({stats}) => stats && stats.journal_state && (stats.journal_state !== "ok" || stats.journal_behind_seconds > BEHIND_S);

/* Returns a warning about certificates, connections or journals, in the form of stateOf, or undefined. */
function resourceWarning(now) {
	const expired = now.nodes.filter(node => node.expiry <= 0), expiring = now.nodes.filter(node => node.expiry < EXPIRY_S);
	const crowded = now.nodes.filter(node => node.crowded), renew = ["Replace the certificate files. They are reloaded automatically."];
	const of = nodes => now.cluster ? subject(nodes, "", "") : "the server";
	if (expired.length) return ["bad", "The certificate of " + of(expired) + " has expired", renew];
	if (crowded.length) return ["late", "Few connections are left on " + of(crowded), ["Raise -c, or look for leaked connections with stats conns."]];
	if (now.nodes.some(isLagging)) return ["late", "The journal is behind on " + of(now.nodes.filter(isLagging)), ["The disk is slow, full or failing. See stats journal and the log."]];
	if (expiring.length) return ["late", "The certificate of " + of(expiring) + " expires in " + age(Math.min(...expiring.map(node => node.expiry))), renew];
}

const certificateNote = ends => ends > 0 ? ["The certificate expires on " + date(ends * 1000).slice(0, 10) + "."] : [];

/* Returns the condition of the cluster, a headline, and what else there is to know. */
function stateOf(now) {
	const s = ownStats(now);
	const are = word => now.nodes.filter(node => node.word === word), down = are("down"), idle = are("drained"), behind = are("catching up");
	const warnings = [resourceWarning(now), regionWarning(now)].filter(Boolean), warning = warnings.find(([kind]) => kind === "bad") || warnings[0];
	if (!now.cluster) return warning || ["good", "The server is up", ["Uptime " + age(s.uptime) + ".", ...certificateNote(s.ssl_cert_ends)]];
	if (s.voters > 0 && s.voters_heard * 2 <= s.voters && !s.authority)
		return ["bad", shorten(now.cluster.self, 40) + " has no quorum",
			["It reaches " + s.voters_heard + " of " + s.voters + " voters. " + (now.cluster.durable ? "It serves no keys" : "Unless --minority=serve is set, it rejects writes") +
				" until it reaches a majority. Check the other nodes."]];
	if (s.authority && !s.voters_heard)
		return [down.length ? "bad" : "late", shorten(now.cluster.self, 40) + " cannot reach etcd",
			["The cluster keeps working while all nodes can reach each other, but automatic failover is suspended."]];
	if (down.length) return ["bad", subject(down, " is down", " are down"), adviseDown(down, now)];
	if (are("incomplete").length) return ["bad", subject(are("incomplete"), " is incomplete", " are incomplete"), ["The data directory is empty, old or damaged. Run ringctl status for the remedy."]];
	if (warning && warning[0] === "bad") return warning;
	if (idle.length) return ["late", subject(idle, " is drained", " are drained"),
		["After an automatic failover, a node fails back once it has caught up. To fail back manually: ringctl failover --back " + (idle.length === 1 ? quoted(idle[0].name) : "NODE")]];
	if (behind.length) return ["late", subject(behind, " is catching up", " are catching up"), ["Replicas are not up to date. Run ringctl status for details."]];
	if (are("not ready").length) return ["late", subject(are("not ready"), " is not ready", " are not ready"), ["Run ringctl status to see why."]];
	if (warning) return warning;
	if (now.cluster.job.state === "runs") return ["info", "Membership change in progress", ["Job " + now.cluster.job.id + " is running. Run ringctl jobs for details."]];
	return ["good", "The cluster is healthy", [plural(now.nodes.length, "node") + (now.nodes.length === 1 ? " is up. " : " are up. ") + outlook(now), ...lastFailover(now)]];
}

const ICON = {good: "%230b6b43", info: "%230b62a4", late: "%23d08a00", bad: "%23c8141f"};

function showState(condition, headline, notes) {
	$("state").className = condition;
	set($("icon"), {href: "data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg'><circle cx='50%' cy='50%' r='50%' fill='" + ICON[condition] + "'/></svg>"});
	fill($("notes"), notes, () => html("li"), put);
	put($("headline"), headline);
	showTitle();
}

