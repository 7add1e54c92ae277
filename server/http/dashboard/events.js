/* events.js: the view Events, and the sentences for the events of v1/history. */

const LATEST_EVENTS = 5;  // in other views

const who = event => event.node ? shorten(event.node, 40) : "The server";
const change = detail => detail.replace(/_bytes: (\d+) -> (\d+)$/, (_, from, to) => ": " + bytes(+from) + " -> " + bytes(+to)).replace(" -> ", " \u2192 ");
const ACTORS = new Map([["(operator)", "an operator with the cluster secret"], ["(token)", "a client with a bearer token"]]);
const byUser = event => event.user ? " by " + (ACTORS.get(event.user) || shorten(event.user, 40)) : "";
const sentTo = event => (event.count > 1 ? number(event.count) + " times. " : "") + (event.node && "Sent to " + who(event) + ".");

/* A node of an older release reports no detail, and a reader who may not list keys gets no prefix. */
function flushedPart(event) {
	if (!event.detail) return "A prefix or a database";
	if (!event.detail.startsWith("prefix")) return event.detail.replace("database", "Database");
	return (event.prefix ? "The prefix " + shorten(event.prefix, 60) : "A prefix") + event.detail.slice("prefix".length).replace(/ in database 0$/, "");
}

/* By kind: its topic, its tone, its sentence, and optionally a remark. */
const EVENTS = {
	start: ["nodes", "", e => who(e) + " started", () => "Its history begins here."],
	down: ["nodes", "late", e => who(e) + " went down", () => "It stopped responding to this node."],
	up: ["nodes", "good", e => who(e) + " is up"],
	restart: ["nodes", "late", e => who(e) + " restarted"],
	failover: ["nodes", "late", e => who(e) + " failed over", () => "Replicas serve its keys."],
	drain: ["nodes", "late", e => who(e) + " was drained", () => "Other nodes serve its keys."],
	failback: ["nodes", "good", e => who(e) + " failed back", () => "It serves its keys again."],
	join: ["nodes", "", e => who(e) + " joined the cluster"],
	serve: ["nodes", "good", e => who(e) + " began to serve keys"],
	leave: ["nodes", "", e => who(e) + " left the cluster"],
	weight: ["nodes", "", e => who(e) + " has a new weight", e => change(e.detail)],
	quorum_lost: ["nodes", "bad", e => who(e) + " lost quorum", () => "It could not reach a majority of the voters."],
	quorum_regained: ["nodes", "good", e => who(e) + " has quorum"],
	clock_step: ["nodes", "", e => "The clock was set " + e.detail + (e.amount ? " by " + age(e.amount) : "")],
	flush: ["data", "late", e => (e.amount ? "A flush of all keys was scheduled" : "All keys were flushed") + byUser(e),
		e => (e.amount ? "The delay is " + age(e.amount) + ". " : "") + sentTo(e)],
	flush_prefix: ["data", "late", e => flushedPart(e) + " was flushed" + byUser(e), sentTo],
	pause: ["data", "late", e => (e.detail.startsWith("writes") ? "Writes" : "All commands") + " were paused" + byUser(e),
		e => e.detail.endsWith("backup") ? "For a consistent backup or export." : "For " + (e.amount < 1000 ? e.amount + GAP + "ms" : age(Math.round(e.amount / 1000))) + "."],
	unpause: ["data", "good", e => "Clients were unpaused" + byUser(e)],
	backup: ["data", "good", e => "A backup was completed" + byUser(e)],
	restore_begin: ["data", "late", e => "A restore was started" + byUser(e), e => e.detail === "replace" ? "It replaces existing keys." : "It adds missing keys."],
	restore: ["data", "", e => "A restore" + byUser(e) + (e.detail === "complete" ? " was completed" : " ended with errors")],
	user: ["settings", "", e => "User " + e.detail, e => e.user ? "Changed" + byUser(e) + "." : e.node && "On " + who(e) + "."],
	loss: ["data", "bad", e => who(e) + " lost " + (e.amount ? plural(e.amount, "item") : "an unknown number of items"), () => "See stats losses and the log."],
	reset: ["data", "", e => "Statistics were reset" + (e.node && " on " + who(e))],
	setting: ["settings", "", e => "A setting changed" + (e.node && " on " + who(e)), e => change(e.detail) + (e.user ? "," + byUser(e) : "")],
	pool: ["settings", "", () => "A pool changed", e => change(e.detail)],
};

/* Behind a load balancer, a newer release may send kinds that this page does not know. */
const kindOf = event => EVENTS[event.kind] || ["", "", e => who(e) + ": " + e.kind, e => e.detail];
const sentenceOf = event => kindOf(event)[2](event);

function makeEvent() {
	const item = html("li"), text = html("span");
	text.append(html("b"), " ", html("span"));
	item.append(html("time"), html("i"), text, html("small"));
	return item;
}

function listEvents(parent, events) {
	fill(parent, events, makeEvent, (item, event) => {
		const [time, , text, ago] = item.children, [, tone, , remark] = kindOf(event), seconds = past.body.time - event.time;
		item.className = tone;
		put(set(time, {datetime: new Date(event.time * 1000).toISOString()}), clock(event.time * 1000));
		put(text.firstChild, sentenceOf(event));
		put(text.lastChild, remark ? remark(event) : "");
		put(ago, seconds < 60 ? "just now" : Math.floor(seconds / 60) + GAP + "min ago");
	});
}

/* Returns the events about a topic, or all, latest first. */
const latestEvents = about => (past.body?.events || []).filter(event => !about || kindOf(event)[0] === about).reverse();

/* Fills a list, and the note below it. */
function showLatest(id, about, most) {
	const events = latestEvents(about).slice(0, most);
	listEvents($(id), events);
	put($(id + "-note"), absence(past) || (events.length ? "" : about ? "No events of this kind in the last hour." : "No events in the last hour."));
}

/* A sidecar does not survey the nodes. */
const isPartial = now => now.cluster && past.body?.scope === "server";

/* Says what the history does not cover; "" if nothing. */
function blindSpots(now) {
	const older = now.cluster ? now.nodes.filter(node => node.stats && !("lost_items" in node.stats)) : [];
	if (isPartial(now)) return "This sidecar records only its own charts and events. For those of the cluster, open the dashboard of a node.";
	return older.length ? subject(older, " runs an older release, and reports", " run an older release, and report") + " no latency, flushes or lost items here." : "";
}

function showEvents(now) {
	const about = parameter("about");
	markCurrent($("topics"), "#events" + (about && "?about=" + about));
	put($("events-span"), "the last hour" + (now.cluster?.self ? ", as seen from " + shorten(now.cluster.self, 40) : ""));
	put($("events-note"), past.body?.events_dropped ? "There were too many events in the last hour. Of the most frequent kinds, only the latest are kept." : blindSpots(now));
	showLatest("seen", about);
}

VIEWS.set("events", {needs: [past], show: showEvents});

