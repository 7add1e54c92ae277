/* state.js: shows the server's diagnosis (cluster/health) as the headline above all views. */

const EXPIRY_S = 14 * 86400;  // a certificate that expires sooner is highlighted

/* For the table of nodes. Any other cause is shown by its name. */
const CAUSE_WORDS = {primary_down: "down", node_down: "down", data_incomplete: "incomplete", replica_incomplete: "incomplete"};

/* These have a column or a table of their own, or apply to the whole cluster. */
const SHOWN_ELSEWHERE = /^(certificate_|few_connections|journal_|flash_|durability_)/;

const downSince = new Map();  // by name, in milliseconds; 0: before the page was opened

const conditionOf = problem => problem.severity === "failing" ? "bad" : "late";

/* Gives each node its condition, and a word for it. */
function judge(now) {
	for (const node of now.nodes) {
		const problems = now.problems.filter(problem => !now.cluster || problem.nodes.includes(node.name));
		const worst = problems.find(problem => !SHOWN_ELSEWHERE.test(problem.cause));
		node.causes = problems.map(problem => problem.cause);
		node.expiry = node.stats?.ssl_cert_ends > 0 ? node.stats.ssl_cert_ends - now.time : NaN;
		node.crowded = node.causes.includes("few_connections") || node.causes.includes("connection_limit");
		node.condition = worst ? conditionOf(worst) : node.stats ? "" : "late";
		node.word = worst ? CAUSE_WORDS[worst.cause] || worst.cause.replaceAll("_", " ") : !node.stats ? "no answer" : node.witness ? "witness" : "up";
		if (node.state !== "unreachable") downSince.delete(node.name);
		else if (!downSince.has(node.name)) downSince.set(node.name, answers.length > 1 ? now.time * 1000 : 0);
	}
}

/* "a, b and c", or how many they are; with the verb. */
function subject(nodes, one, many) {
	const names = nodes.map(node => shorten(node.name, 40)), last = names.pop();
	return (names.length > 2 ? plural(nodes.length, "node") : names.length ? names.join(", ") + " and " + last : last) + (names.length ? many : one);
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
	if (now.cluster.durable) return "Automatic failover and durability are on.";
	return now.nodes.some(node => node.stats?.voters > 0) ? "Automatic failover is on." : "Automatic failover is off; ringctl status shows why.";
}

const capacityOf = now => now.capacity?.text ?? "unknown (no node with keys has answered)";

/* Nodes forget it when they restart, and older releases do not report it. */
function lastBackup(now) {
	const at = Math.max(peak(now, "last_backup_timestamp"), now.stats.last_backup_timestamp ?? 0);
	if (at > 0) return date(at * 1000) + ", " + age(Math.max(now.time - at, 0)) + " ago";
	if (!Number.isFinite(peak(now, "last_backup_timestamp"))) return "unknown";
	return "none recorded since the " + (now.cluster ? "nodes" : "server") + " started, " + age(peak(now, "uptime")) + " ago";
}

const isLagging = node => node.causes.some(cause => /^(disk|journal)_/.test(cause));

const certificateNote = ends => ends > 0 ? ["The certificate expires on " + date(ends * 1000).slice(0, 10) + "."] : [];

/* The first problem is the headline. Advice can end with a command, so it gets no period. */
function problemState(now) {
	const [first, ...others] = now.problems, since = Math.min(...first.nodes.map(name => downSince.get(name) ?? Infinity));
	const notes = [first.detail + ". Cause: " + first.cause + ".", first.advice];
	if (first.nodes.length > 3) notes.unshift(first.nodes.slice(0, 8).map(name => shorten(name, 20)).join(", ") + (first.nodes.length > 8 ? ", \u2026" : ""));
	if (Number.isFinite(since)) notes.push(...since > 0 ? ["Down since " + clock(since) + "."] : lastFailover(now));
	for (const problem of others)
		notes.push("Also: " + problem.summary + " (" + problem.cause + ")" + (notes.some(note => note.endsWith(problem.advice)) ? "." : " \u2013 " + problem.advice));
	return [conditionOf(first), first.summary, notes];
}

/* A node that is not known to be down, but whose statistics did not come in time. */
function silenceWarning(now) {
	const silent = now.nodes.filter(node => node.word === "no answer");
	return silent.length ? ["late", subject(silent, " has", " have") + " not answered", ["The totals are incomplete. If this lasts, check the load and the network."]] : undefined;
}

/* The first line of `ringctl status`. */
function verdictOf(now, condition) {
	const up = now.nodes.filter(node => node.stats).length, count = now.nodes.length;
	const effect = {bad: "Failing: some requests fail or wait", late: "Warning: requests succeed"}[condition];
	if (!now.problems.length || !effect) return "";
	return effect + (up < count ? "; " + up + " of " + count + " nodes " + (up === 1 ? "is" : "are") + " up" : "");
}

/* Returns the condition of the cluster, a headline, what else there is to know, and with problems the verdict. */
function stateOf(now) {
	const s = ownStats(now), warnings = [now.problems.length && problemState(now), regionWarning(now), silenceWarning(now)].filter(Boolean);
	if (warnings.length) {
		const [[condition, headline, notes], ...others] = warnings;
		return [condition, headline, [...notes, ...others.map(([, text]) => "Also: " + text + ".")], verdictOf(now, condition)];
	}
	if (!now.cluster) return ["good", "The server is up", ["Uptime " + age(s.uptime) + ".", ...certificateNote(s.ssl_cert_ends)]];
	if (now.cluster.job.state === "runs") return ["info", "Membership change in progress", ["Job " + now.cluster.job.id + " is running. Run ringctl jobs for details."]];
	return ["good", "The cluster is healthy", [plural(now.nodes.length, "node") + (now.nodes.length === 1 ? " is up. " : " are up. ") + outlook(now), ...lastFailover(now)]];
}

const ICON = {good: "%230b6b43", info: "%230b62a4", late: "%23d08a00", bad: "%23c8141f"};

function showState(condition, headline, notes, verdict = "") {
	put($("verdict"), verdict);
	$("state").className = condition;
	set($("icon"), {href: "data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg'><circle cx='50%' cy='50%' r='50%' fill='" + ICON[condition] + "'/></svg>"});
	fill($("notes"), notes, () => html("li"), put);
	put($("headline"), headline);
	showTitle();
}

