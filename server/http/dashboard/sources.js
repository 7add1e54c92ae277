/* sources.js: the routes of the server. A source is a route that is read only while a visible view needs it. */

const GIVE_UP_MS = 15000;
const RETRY_MS = 3000;
const NODES_PER_PAUSE = 16;  // in a larger cluster, sources are read less often

/* A proxy may serve the page at /cache as well as at /cache/. */
const ROOT = location.origin + location.pathname.replace(/\/?$/, "/");

/* With a FORM, the request is a POST. */
function get(path, form) {
	const login = sessionStorage.getItem("login");
	const headers = {"X-Requested-With": "page", ...login && {Authorization: login}, ...form && {"Content-Type": "application/x-www-form-urlencoded"}};
	/* Under the page's own referrer policy, a browser may send a POST with "Origin: null", which the server refuses. */
	const post = form && {method: "POST", body: form, referrerPolicy: "same-origin"};
	return fetch(ROOT + path, {cache: "no-store", signal: AbortSignal.timeout(GIVE_UP_MS), headers, ...post});
}

/*
 * PATH() returns what to ask for, and LOADED(body) is called after each response. A source has a BODY or an ERROR, or neither while it loads:
 * data that could not be renewed is not shown.
 */
const source = (path, pauseMs, loaded = () => {}) => ({path, pauseMs, loaded, due: 0});

function forget(from) {
	Object.assign(from, {asked: undefined, body: undefined, error: undefined, due: 0});
	from.loaded();
}

async function read(path, form) {
	try {
		const answer = await get(path, form), body = await answer.json(), status = answer.status;
		return answer.ok ? {body} : {error: {status, refused: status === 401 || status === 403, text: body.error, option: answer.headers.get("Ringcache-Option")}};
	} catch (error) {
		return {error: {text: error.message}};
	}
}

/* Reads FROM if that is due, and then calls DONE. It runs beside the requests for the state, so that it never delays the headline. */
async function refresh(from, nodes, done) {
	const path = from.path(), pause = from.pauseMs * Math.ceil(nodes / NODES_PER_PAUSE);
	if (from.asked !== path || performance.now() > from.due + Math.max(pause, GIVE_UP_MS)) forget(from);
	if (performance.now() < from.due) return;
	const ticket = from.ticket = {};
	Object.assign(from, {asked: path, due: Infinity});
	const {body, error} = await read(path);
	if (from.ticket !== ticket) return;
	Object.assign(from, {body, error, due: performance.now() + (!error ? pause : error.refused ? 20 * RETRY_MS : RETRY_MS)});
	from.loaded(body);
	done();
}

/* Says why FROM has no data; "" if it has. */
function absence(from, loading = "Loading\u2026") {
	if (from.body) return "";
	if (!from.error) return loading;
	return from.error.refused ? "Not shown (" + from.error.text + ")." : "Could not be loaded (" + from.error.text + "). Retrying.";
}

/* Says which nodes a response lacks; "" if none. */
function omissions(body) {
	return [...collect(body?.not_asked || [], node => node.why)].map(([why, nodes]) => subject(nodes, " is", " are") + " not included: " + why + ".").join(" ");
}

const past = source(() => "v1/history", 2500);

let activity = [];  // the nodes of the last v1/activity
const recent = source(() => "v1/activity", 800, body => activity = body?.nodes || []);

/* Returns the entries of one statistics group of all nodes, each with its label and its node. */
function entries(group, prefix) {
	return activity.flatMap(node => [...groups(node[group], prefix)].map(([label, entry]) => ({...entry, label, on: node.name})));
}

/* Says which nodes the lists of v1/activity cover: a node that is down reports nothing. */
function showScope(now) {
	const heard = activity.filter(node => "key_rate" in node.hotkeys).length;
	const scope = !now.cluster || !recent.body ? "" : heard === now.nodes.length ? "all nodes" : heard + " of " + plural(now.nodes.length, "node");
	document.querySelectorAll(".scope").forEach(span => put(span, scope));
}

