/* overview.js: the view Overview. Numbers are current, or those of the point under the cursor; curves come from v1/history. */

const SPANS_MIN = [1, 2, 5, 10, 15, 30, 60];  // a young server gets the shortest time axis that has all its points

/* Not finite if no node reports NAME. */
const peak = (now, name) => Math.max(...now.nodes.map(node => node.stats?.[name] ?? -Infinity));

/* A node that reaches no other has no lag to measure. */
const isIsolated = now => now.nodes.length > 1 && now.nodes.filter(node => node.stats).length < 2;

/* Returns the state NOW in the form of a point. A standalone server has its p99 only in the history. */
function pointOf(now, last) {
	return {...now.rates, bytes: stored(now, "bytes"), items: stored(now, "own_items"),
		replicas: now.cluster ? stored(now, "copy_items") : undefined, connections: total(now, "curr_connections"), max_connections: total(now, "max_connections"),
		p99_ns: now.cluster ? peak(now, "latency_p99_10s") || NaN : last?.p99_ns, lag_us: isIsolated(now) ? NaN : peak(now, "lag_us")};
}

const remark = (value, text) => Number.isFinite(value) ? text : "";

/* A figure has a title, its value OF a point and how to WRITE that. Optional: a remark BESIDE it, a SECOND curve, a fixed END of the axis, and where ONLY.
 * With IS_FAILURE, a curve that leaves zero is red. With IS_STORED, a current value that is missing is called unknown. */
const FIGURES = [
	{title: "Requests per second", of: requests, second: p => p.writes, write: number, beside: p => remark(p.writes, number(p.writes) + " writes")},
	{title: "Hit ratio", of: hitRatio, write: percent, end: 1, beside: p => remark(p.misses, number(p.misses) + " misses per second")},
	{title: "p99 latency", of: p => p.p99_ns, write: duration, beside: (p, now) => now.cluster ? remark(p.p99_ns, "on the slowest node") : ""},
	{title: "Memory used by items", of: p => p.bytes, write: bytes, isStored: true, beside: p => p.replicas > 0 && "with replicas"},
	{title: "Items", of: p => p.items, write: number, isStored: true, beside: p => remark(p.replicas, "and " + number(p.replicas) + " replicas")},
	{title: "Errors per second", of: p => p.errors, write: perSecond, isFailure: true, beside: p => remark(p.errors, "including refused writes")},
	{title: "Refused writes per second", of: p => p.refused_writes, write: perSecond, isFailure: true},
	{title: "Evictions per second", of: p => p.evictions, write: perSecond},
	{title: "Connections", of: p => p.connections, write: number, beside: p => remark(p.max_connections, "of " + number(p.max_connections))},
	{title: "Replication lag", of: p => p.lag_us, write: lag, only: "cluster"},
	{title: "Writes per second", of: p => p.writes, write: number, only: "standalone"},
];

let period;      // what the charts show
let cursorTime;  // undefined: the numbers are current

function periodOf(body, minutes) {
	const columns = Object.entries(body.points), to = body.time;
	const all = body.points.time.map((_, i) => Object.fromEntries(columns.map(([name, values]) => [name, values[i] ?? NaN])));
	const from = to - 60 * Math.min(minutes, SPANS_MIN.find(span => !all.length || to - all[0].time <= 60 * span) || 60);
	return {body, minutes, from, to, step: body.step, points: all.filter(point => point.time >= from), events: body.events.filter(event => event.time >= from)};
}

const nearest = time => period.points.reduce((best, point) => !best || Math.abs(point.time - time) < Math.abs(best.time - time) ? point : best, undefined);

/* Says what the cursor points at. An event counts if its mark is within a few pixels. */
function readout(point) {
	const reach = Math.max(period.step, (period.to - period.from) / 120), events = period.events.filter(event => Math.abs(event.time - point.time) <= reach);
	const down = point.nodes_down > 0 ? [point.nodes_down + " of " + plural(point.nodes, "node") + " down"] : [];
	return [clock(point.time * 1000), ...down, ...new Set(events.map(sentenceOf))].join(" \u00b7 ");
}

function legend() {
	if (!period.points.length) return past.body ? "The first point takes " + period.step + " seconds." : "";
	return [period.points.some(point => point.nodes_down > 0) && "Shaded: a node was down", period.events.length && "\u25b4 event"].filter(Boolean).join(" \u00b7 ");
}

function moveCursor(time) {
	cursorTime = time;
	showView();
}

function onChartKey(event) {
	const last = period.points.length - 1, at = cursorTime === undefined ? last + 1 : period.points.indexOf(nearest(cursorTime));
	const to = {ArrowLeft: at - 1, ArrowRight: at + 1, PageUp: at - 12, PageDown: at + 12, Home: 0, End: last}[event.key];
	if (event.key === "Escape") moveCursor();
	if (to === undefined || last < 0 || event.altKey || event.metaKey) return;
	event.preventDefault();
	moveCursor(period.points[Math.min(Math.max(to, 0), last)].time);
	put($("spoken"), event.currentTarget.previousSibling.firstChild.textContent + " at " + $("readout").textContent);
}

function makeFigure() {
	const box = html("figure"), value = html("p"), chart = makeChart();
	const follow = event => moveCursor(period.from + (period.to - period.from) * (event.clientX - chart.getBoundingClientRect().left - AXIS) / (chart.clientWidth - AXIS - 4));
	chart.addEventListener("pointerdown", follow);
	chart.addEventListener("pointermove", follow);
	chart.addEventListener("pointerleave", event => event.pointerType === "touch" || moveCursor());
	chart.addEventListener("blur", () => moveCursor());
	chart.addEventListener("keydown", onChartKey);
	value.append(html("span"), html("small"));
	box.append(html("h3"), value, chart);
	return box;
}

function showFigure(box, figure, point, chosen, now) {
	const [title, value, chart] = box.children, values = period.points.map(figure.of).filter(Number.isFinite);
	const range = values.length ? "from " + figure.write(Math.min(...values)) + " to " + figure.write(Math.max(...values)) : "no data";
	put(title, figure.title);
	if (figure.isFailure) box.className = values.some(one => one > 0) ? "failures occurred" : "failures";
	put(value.firstChild, figure.isStored && !chosen && !isPartial(now) && Number.isNaN(figure.of(point)) ? "unknown" : figure.write(figure.of(point)));
	put(value.lastChild, chosen && !Number.isFinite(figure.of(point)) ? "no data" : figure.beside?.(point, now) || "");
	value.lastChild.className = figure.second && Number.isFinite(figure.second(point)) ? "legend" : "";
	set(chart, {"aria-label": figure.title + " in the last " + age(period.to - period.from) + ": " + range + ". The arrow keys read single values."});
	drawChart(chart, figure, period, chosen);
}

/* After a failover, the other nodes have all requests. Until then, a part is not counted. */
function uncounted(now) {
	const missing = now.nodes.filter(node => node.share > 0 && !node.stats);
	return missing.length ? "The rates and connections do not include " + subject(missing, ".", ".") : "";
}

/* "a: primary; b, c: replica", or counts if there are many nodes. */
function rolesOf(now) {
	const roles = [...collect(now.nodes, node => node.stats ? roleOf(node) : node.word)];
	return roles.map(([role, nodes]) => (nodes.length > 5 ? plural(nodes.length, "node") : nodes.map(node => shorten(node.name, 24)).join(", ")) + ": " + role).join("; ");
}

/* The lines of `ringctl status` about the whole cluster. */
function showSummary(now) {
	put($("roles"), now.cluster ? rolesOf(now) : "");
	put($("capacity"), capacityOf(now));
	put($("loss"), now.loss?.text.replace(/^A/, "a") ?? "unknown");
	put($("last-backup"), lastBackup(now));
}

function showOverview(now) {
	const minutes = [5, 15].find(one => parameter("minutes") === String(one)) || 60;
	const body = past.body || {time: now.time, points: {time: []}, events: []};
	if (period?.body !== body || period.minutes !== minutes) period = periodOf(body, minutes);
	const chosen = cursorTime === undefined ? undefined : nearest(cursorTime), last = period.points.at(-1);
	const point = chosen || (isPartial(now) ? last || {} : pointOf(now, last));
	markCurrent($("ranges"), "#overview" + (minutes < 60 ? "?minutes=" + minutes : ""));
	put($("readout"), chosen ? readout(chosen) : legend());
	put($("history-note"), past.error ? "The last hour: " + absence(past) : blindSpots(now) || uncounted(now));
	showSummary(now);
	fill($("figures"), FIGURES.filter(figure => figure.only !== (now.cluster ? "standalone" : "cluster")), makeFigure,
		(box, figure) => showFigure(box, figure, point, chosen, now));
	showRegions(now);
	showLatest("latest", "", LATEST_EVENTS);
}

VIEWS.set("overview", {needs: [past], show: showOverview});

