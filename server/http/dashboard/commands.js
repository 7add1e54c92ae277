/* commands.js: the view Commands: the busiest, their latency, and the slow log. */

const COMMAND_ROWS = 15;
const COMMAND_SPAN_MS = 10000;  // the time that rates are about

const commandName = row => row.protocol + " " + row.command;
let tallies = [];  // the last responses of v1/commands: rates are the difference to the first

/* Counters can be compared only while the same nodes report them, and none has restarted. */
function addTally(body) {
	if (!body) return void (tallies = []);
	const tally = {at: performance.now(), lacks: omissions(body), rows: new Map(body.commands.map(row => [commandName(row), row]))}, last = tallies.at(-1);
	if (last && (last.lacks !== tally.lacks || [...last.rows].some(([name, row]) => !(tally.rows.get(name)?.calls >= row.calls)))) tallies = [];
	while (tallies.length > 1 && tallies[1].at <= tally.at - COMMAND_SPAN_MS) tallies.shift();
	tallies.push(tally);
}

const counts = source(() => "v1/commands", 1500, addTally);

/* Until there are two responses, and while there are no requests, the shares are those since the start. */
function showBusiest() {
	const first = tallies[0], seconds = first ? (tallies.at(-1).at - first.at) / 1000 : 0;
	const rows = (counts.body?.commands || []).map(row => {
		const old = first.rows.get(commandName(row)) || {calls: 0, usec: 0};
		return {...row, recent: row.calls - old.calls, recentUsec: row.usec - old.usec};
	}).sort((a, b) => b.recent - a.recent || b.calls - a.calls);
	const measure = rows.some(row => row.recent > 0) ? row => row.recent : row => row.calls, all = sum(rows, measure);
	const mean = row => 1000 * (row.recent > 0 ? row.recentUsec / row.recent : row.usec / row.calls);
	listShares($("busiest"), rows.slice(0, COMMAND_ROWS).map(row => ({label: row.protocol === "redis" ? row.command.toUpperCase() : row.command,
		remark: row.protocol === "redis" ? "" : row.protocol, share: measure(row) / all, cells: [perSecond(row.recent / seconds), duration(mean(row) || NaN), number(row.calls)]})));
	put($("busy-span"), !rows.length ? "" : rows[0].recent > 0 ? "last " + Math.round(seconds) + " s" : "since start");
	put($("busiest-note"), absence(counts) || (rows.length ? "" : "No commands since the start."));
	put($("commands-note"), omissions(counts.body));
}

function showKinds() {
	list($("kinds"), [...collect(entries("latency").filter(kind => kind.count_10s > 0), kind => kind.label)].sort().map(([name, seen]) => {
		const [worst] = seen.sort((a, b) => b.p99_10s - a.p99_10s);
		return [name.replace(/[:_]/g, " ").replace("change", "write"), perSecond(sum(seen, kind => kind.count_10s) / 10),
			duration(worst.p50_10s), duration(worst.p99_10s), duration(worst.p999_10s), worst.on];
	}));
	put($("kinds-note"), absence(recent) || ($("kinds").children.length ? "" : "No requests in the last 10 seconds."));
}

/* Returns where a slow request spent most of its time, in the words of `ringctl slow`. */
function cause(request) {
	const places = {execute_us: "executed", others_us: "queued", node_us: "waited for " + (request.node || "a node"), copies_us: "waited for replicas",
		memory_us: "waited for memory", client_us: "waited for the client"};
	return places[Object.keys(places).sort((a, b) => request[b] - request[a])[0]];
}

function showSlow(now) {
	const slow = entries("slow", "slow:").sort((a, b) => b.time - a.time).slice(0, 10), when = time => (now.time - time < 86400 ? clock : date)(time * 1000);
	list($("slow"), slow.map(request => [when(request.time), request.on, request.command, request.key_text ?? NONE, lag(request.duration_us), cause(request)]));
	put($("fast"), absence(recent) || (slow.length ? "" : "No request has exceeded --slow-threshold."));
}

VIEWS.set("commands", {needs: [counts, recent], show: now => {
	showScope(now);
	showBusiest();
	showKinds();
	showSlow(now);
}});

