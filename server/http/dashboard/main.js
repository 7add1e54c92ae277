/* main.js: asks for the state of the cluster twice a second, whichever view is shown. */

const EACH_MS = 500, HIDDEN_MS = 5000;  // from one question to the next
const AGAIN_MS = 200;                   // the same after an answer that tells nothing
const LATE_MS = 2000;                   // a node that takes longer is said not to answer

function show(now) {
	const s = now.stats, headline = $("headline").textContent;
	if (!now.cluster) now.nodes[0].stats ||= {...s, own_items: s.curr_items, own_bytes: s.bytes, journal_behind_seconds: now.journal.behind_seconds, journal_bytes: now.journal.disk_bytes,
		...Object.fromEntries(Object.entries(now.flash).map(([name, value]) => ["flash_" + name, value]))};
	addRates(now);
	now.rates = totalRates(now);
	judge(now);
	if (sharesPools(now) && !document.hidden) refresh(recent, now.nodes.length, showView);
	$("main").hidden = $("views").hidden = false;
	$("login").hidden = true;
	$("logout").hidden = !sessionStorage.getItem("login");
	document.body.className = now.cluster ? "" : "alone";
	showState(...stateOf(now));
	/* What the views show was true of another set of nodes. */
	if (headline !== $("headline").textContent) for (const from of [past, sample]) if (from.due !== Infinity) from.due = Math.min(from.due, performance.now());
	put($("cluster"), now.cluster && now.cluster.id !== "ringcache" ? now.cluster.id : "");
	put($("from"), (now.cluster ? "seen from " + (now.cluster.self || "a node outside the topology") + ", " + plural(now.cluster.replicas, "replica") + ", epoch " + now.cluster.epoch + ", " : "") +
		"release " + now.release);
	put($("clock"), clock(now.time * 1000));
	showView();
}

let fault = null;  // why the node has failed the last request, if it is known

/* These two routes need neither a login nor a worker, so they work while the others fail. */
async function readFault() {
	const ready = await get("readyz");
	if (ready.status !== 503) return null;
	const {error} = await ready.json(), metrics = await (await get("metrics")).text();
	const causes = [...metrics.matchAll(/^ringcache_problem.cause="(\w+)",severity="failing". 1$/gm)].map(match => match[1]);
	return "Reason: " + error + "." + (causes.length ? " Cause: " + causes.join(", ") + "." : "");
}

/* The node says nothing, or something else than it should: WHY. */
function showSilence(why) {
	const last = answers.at(-1), others = last ? last.nodes.filter(node => node.state === "linked").slice(0, 3) : [];
	const notes = [(last ? "Last response at " + clock(last.time * 1000) : "No response yet") + " (" + why + "). Retrying."];
	if (others.length) notes.push("Check the other nodes: ringctl -s " + others.map(address).join(",") + " status");
	document.body.classList.add("silent");
	showState("bad", (last && last.cluster ? shorten(last.cluster.self, 40) : "The server") + (fault ? " is not ready" : " is not responding"), fault ? [fault, ...notes] : notes);
}

let lacksDump = false;  // v1/overview has hot keys, and has refused this user

/* Returns a response like that of v1/overview, made of routes that any user may read. */
async function getWithoutKeys() {
	const answer = await get("v1/cluster"), group = async name => (await read("v1/stats" + name)).body || {};
	if (!answer.ok) return answer;
	const time = Date.now() / 1000, now = await answer.json(), stats = await group("");
	const [regions, journal, flash, slabs, items] = await Promise.all([group("/regions"),
		stats.journal_state ? group("/journal") : {}, stats.flash_state ? group("/flash") : {},
		...viewName() === "memory" ? [group("/slabs"), group("/items")] : []]);
	if (!stats.time) throw new Error("no statistics");
	/* The node's time has whole seconds, which are too coarse for rates. */
	if (!(Math.abs(time + skew - stats.time) < 3)) skew = stats.time - time;
	return Response.json({...now, time: time + skew, release: stats.release, stats, regions, journal, flash, slabs, items});
}

let skew;  // seconds by which the node's clock is ahead of the browser's

async function getState() {
	const answer = lacksDump ? null : await get("v1/overview");
	lacksDump = !answer || (answer.status === 403 && answer.headers.has("WWW-Authenticate"));
	return lacksDump ? getWithoutKeys() : answer;
}

/* Asks once. Returns in how many milliseconds to ask again; 0: when somebody has logged in. */
async function ask() {
	const login = sessionStorage.getItem("login"), late = setTimeout(showSilence, LATE_MS, "no response within 2 seconds");
	try {
		const answer = await getState();
		if (answer.headers.has("WWW-Authenticate")) {
			await askLogin(answer, login);
			return 0;
		}
		const now = await answer.json();
		if (answer.status === 403) {
			$("main").hidden = $("views").hidden = true;
			showState("late", "Access denied", [now.error]);
			return HIDDEN_MS;
		}
		if (!answer.ok) throw new Error(now.error);
		/* Where the list of nodes changes while they are asked, the answer has their names only. */
		if (now.cluster && now.nodes.some(node => node.name === now.cluster.self && node.state !== "self")) return AGAIN_MS;
		show(now);
		failures = 0;
		fault = null;
		return document.hidden ? HIDDEN_MS : EACH_MS;
	} catch (error) {
		readFault().catch(() => null).then(found => { fault = failures > 0 ? found : null; });
		if (++failures > 1) showSilence(error.message);
		return failures > 1 ? EACH_MS : AGAIN_MS;
	} finally {
		clearTimeout(late);
	}
}

let failures = 0, asks = false, timer;

async function turn() {
	const start = Date.now();
	if (asks) return;
	asks = true;
	clearTimeout(timer);
	const pause = await ask();
	asks = false;
	if (pause > 0) timer = setTimeout(turn, Math.max(pause - (Date.now() - start), AGAIN_MS));
}

document.addEventListener("visibilitychange", () => {
	if (!document.hidden && $("login").hidden) turn();
});
turn();
