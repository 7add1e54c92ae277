/* clients.js: the view Clients, and the clients of hot keys. The nodes measure only while a page asks. */

const CLIENT_ROWS = 50;
const CLIENTS_PER_KEY = 3;
const CLIENT_NAMES = ["host", "protocol", "name", "user", "library", "library_version"];
const CLIENT_LOADS = ["request_rate", "byte_rate_in", "byte_rate_out", "close_rate", "connections", "blocked", "slow", "unsent_bytes"];

const callers = source(() => "v1/clients", 1200);
const measured = () => callers.body?.nodes.filter(node => node.ready) || [];

/* The order of `ringctl clients`. */
const clientWeight = one => one.request_rate + (one.byte_rate_in + one.byte_rate_out + one.unsent_bytes) / 1024 + one.blocked + one.close_rate;

/* Adds up the entries that several nodes have for one client. The port is that of its busiest node. */
function mergeClients(entries) {
	return [...collect(entries, one => JSON.stringify(CLIENT_NAMES.map(name => one[name]))).values()].map(seen => ({
		...seen.sort((a, b) => b.request_rate - a.request_rate)[0],
		...Object.fromEntries(CLIENT_LOADS.map(name => [name, sum(seen, one => one[name])])),
	})).sort((a, b) => clientWeight(b) - clientWeight(a));
}

const clientAddress = one => one.port ? address(one) : one.host;
const clientLibrary = one => one.library ? [one.library, one.library_version].join(" ").trim() : "(" + (one.protocol || "no request") + ")";

/* Says why no node has clients to show; "" if one has. */
function clientsAbsence() {
	return absence(callers) || (!measured().length && callers.body.nodes.some(node => !node.error) ? "Measuring\u2026" : "");
}

function clientOmissions() {
	const why = node => node.error || (node.ready ? "" : measured().length ? "still measuring" : "");
	const nodes = callers.body?.nodes || [], stuck = sum(measured(), node => node.workers_missing);
	return [omissions({not_asked: nodes.filter(why).map(node => ({name: node.name, why: why(node)}))}),
		stuck ? plural(stuck, "worker thread") + " did not report in time." : ""].join(" ").trim();
}

/* KEYS are the hot keys, from v1/activity. */
function showSenders(keys) {
	const uses = measured().flatMap(node => node.keys.map(use => {
		const client = node.clients[use.client - 1];
		return {...Object.fromEntries(CLIENT_NAMES.map(name => [name, client[name]])), ...use};
	}));
	const describe = one => [clientAddress(one), one.name, one.user && "user " + one.user, clientLibrary(one)].filter(Boolean).join(", ");
	$("hot-clients").hidden = !keys.length;
	list($("senders"), keys.flatMap(key => mergeClients(uses.filter(use => use.key === key.key)).slice(0, CLIENTS_PER_KEY)
		.map(one => [key.key_text, describe(one), number(one.request_rate)])));
	put($("senders-note"), clientsAbsence() || clientOmissions() || ($("senders").children.length ? "" : "No client sent these keys in the last second."));
}

function showFailedLogins(nodes) {
	const failures = seen => sum(seen, one => one.failures);
	const all = [...collect(nodes.flatMap(node => node.failed_logins), one => JSON.stringify([one.host, one.user])).values()].sort((a, b) => failures(b) - failures(a));
	$("failed-logins").hidden = !all.length;
	list($("login-rows"), all.slice(0, CLIENT_ROWS).map(seen => {
		const [last] = seen.sort((a, b) => a.age - b.age);
		return [clientAddress(last), last.user ?? NONE, number(failures(seen)), age(last.age) + " ago"];
	}));
}

VIEWS.set("clients", {needs: [callers], show: () => {
	const nodes = measured(), clients = mergeClients(nodes.flatMap(node => node.clients));
	const total = name => sum(clients, one => one[name]) + sum(nodes, node => node.others[name]);
	list($("client-rows"), clients.slice(0, CLIENT_ROWS).map(one => [clientAddress(one), one.name ?? NONE, one.user ?? NONE, clientLibrary(one),
		number(one.request_rate), bytes(one.byte_rate_in), bytes(one.byte_rate_out), ...["connections", "close_rate", "blocked", "slow"].map(name => number(one[name]))]));
	put($("clients-total"), nodes.length ? "last second: " + number(total("request_rate")) + " req/s on " + plural(total("connections"), "connection") : "");
	showFailedLogins(nodes);
	put($("clients-note"), clientOmissions());
	put($("client-rows-note"), clientsAbsence() || (!nodes.length ? "" : !clients.length ? "No client is connected."
		: nodes.every(node => node.shows_users) ? "" : "User names require the permission administer."));
}});
