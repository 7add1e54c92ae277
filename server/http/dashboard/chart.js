/* chart.js: axes, and curves over time. */

const AXIS = 48;  // pixels left of a chart, for the labels of its value axis

/* Returns the end of an axis for values up to MOST: a round number, in units of BASE, whose half is round too. */
function axisEnd(most, base) {
	const unit = base ** Math.max(Math.floor(Math.log(most || 1) / Math.log(base)), 0);
	return unit * ([2, 4, 6, 8, 10, 16, 20, 30, 40, 60, 80, 100, 160, 200, 300, 400, 600, 800].find(step => step * unit >= most) || base);
}

function makeLevel() {
	const level = svg("g");
	level.append(svg("line", {class: "grid", x1: AXIS, x2: "100%"}), svg("text", {x: AXIS - 6, "text-anchor": "end"}));
	return level;
}

/* Draws a value axis from 0 to END with its grid lines. Returns the function that maps a value to its y. */
function drawAxis(group, end, bottom, write) {
	const yOf = value => bottom - (bottom - 10) * value / end;
	fill(group, [0, end / 2, end], makeLevel, (level, value) => {
		set(level.firstChild, {y1: yOf(value), y2: yOf(value)});
		put(set(level.lastChild, {y: yOf(value) + 4}), value ? write(value).replace(".0", "") : 0);
	});
	return yOf;
}

const TIME_AXIS = 20;  // pixels below a chart
const TICKS_S = [15, 30, 60, 120, 300, 600, 900, 1800], TICK_WIDTH = 64;

/* Labels round times of the local clock between FROM and TO. */
function drawTimes(group, from, to, xOf, bottom) {
	const each = TICKS_S.find(seconds => xOf(from + seconds) - xOf(from) >= TICK_WIDTH) || TICKS_S.at(-1), times = [];
	const zone = new Date(to * 1000).getTimezoneOffset() * 60;
	for (let time = Math.ceil((from - zone) / each) * each + zone; time <= to; time += each) times.push(time);
	const make = () => {
		const tick = svg("g");
		tick.append(svg("line", {class: "grid"}), svg("text"));
		return tick;
	};
	fill(group, times, make, (tick, time) => {
		const x = xOf(time).toFixed(1);
		set(tick.firstChild, {x1: x, x2: x, y1: bottom, y2: bottom + 4});
		put(set(tick.lastChild, {x, y: bottom + 16, "text-anchor": xOf(to) - x < 24 ? "end" : "middle"}), clock(time * 1000).slice(0, each < 60 ? 8 : 5));
	});
}

/* Splits POINTS into the runs for which IS_IN holds. */
function runsOf(points, isIn) {
	const runs = [];
	points.forEach((point, i) => {
		if (!isIn(point)) return;
		if (i === 0 || !isIn(points[i - 1])) runs.push([]);
		runs.at(-1).push(point);
	});
	return runs;
}

/* Returns the paths of a curve and of the area below it. Both have a gap wherever VALUE has no number. */
function pathsOf(points, value, xOf, yOf) {
	const runs = runsOf(points, point => Number.isFinite(value(point)));
	const lines = runs.map(run => "M" + run.map(point => xOf(point.time).toFixed(1) + " " + yOf(value(point)).toFixed(1)).join("L") + "h0");
	return {line: lines.join(""), area: lines.map((line, i) => line + "V" + yOf(0) + "H" + xOf(runs[i][0].time).toFixed(1) + "Z").join("")};
}

function makeChart() {
	const chart = svg("svg", {tabindex: 0, role: "img"}), cursor = svg("g", {class: "cursor"});
	cursor.append(svg("line"), svg("circle", {r: 4}), svg("text", {y: 10}));
	chart.append(svg("g"), svg("g"), ...["outage", "area", "second", "line", "marks"].map(name => svg("path", {class: name})), cursor);
	return chart;
}

function drawCursor(cursor, point, value, xOf, yOf, wide) {
	const [line, dot, label] = cursor.children;
	set(cursor, {display: point ? null : "none"});
	if (!point) return;
	const x = xOf(point.time), isLeft = x < wide - 64, isKnown = Number.isFinite(value(point));
	set(line, {x1: x, x2: x, y1: 2, y2: yOf(0)});
	set(dot, {cx: x, cy: isKnown ? yOf(value(point)) : 0, display: isKnown ? null : "none"});
	put(set(label, {x: x + (isLeft ? 5 : -5), "text-anchor": isLeft ? "start" : "end"}), clock(point.time * 1000));
}

/* Draws FIGURE (see overview.js) for a PERIOD: its POINTS and EVENTS between FROM and TO. CHOSEN is the point under the cursor, if any. */
function drawChart(chart, {of, second, write, end}, {from, to, step, points, events}, chosen) {
	const [levels, times, outage, area, secondLine, line, marks, cursor] = chart.children, wide = chart.clientWidth, bottom = chart.clientHeight - TIME_AXIS;
	const most = Math.max(0, ...points.map(of).filter(Number.isFinite));
	const xOf = time => AXIS + Math.max(wide - AXIS - 4, 1) * Math.max(time - from, 0) / (to - from);
	const yOf = drawAxis(levels, end || axisEnd(most, write === bytes ? 1024 : 1000), bottom, write), paths = pathsOf(points, of, xOf, yOf);
	drawTimes(times, from, to, xOf, bottom);
	set(line, {d: paths.line});
	set(area, {d: paths.area});
	set(secondLine, {d: second ? pathsOf(points, second, xOf, yOf).line : ""});
	set(outage, {d: runsOf(points, point => point.nodes_down > 0).map(run => `M${xOf(run[0].time - step)} 10V${bottom}H${xOf(run.at(-1).time)}V10Z`).join("")});
	set(marks, {d: events.map(event => `M${xOf(event.time).toFixed(1)} ${bottom - 5}l3 5h-6Z`).join("")});
	drawCursor(cursor, chosen, of, xOf, yOf, wide);
}

