/* rates.js: the current rates of each node, from its counters. */

const RATE_S = 2;  // the time that rates are about

const answers = [];  // the last ones: rates are the difference to the first

/* Gives each node what it does in a second. One that has just started, or whose counters were reset, has no rates for a moment. */
function addRates(now) {
	while (answers.length > 1 && answers[1].time <= now.time - RATE_S) answers.shift();
	const then = answers[0];
	for (const node of now.nodes) {
		const old = then && then.time < now.time && then.nodes.find(other => other.name === node.name);
		const by = name => (node.stats[name] - old.stats[name]) / (now.time - then.time);
		if (!node.stats || !old || !old.stats) continue;
		const rates = {writes: by("cmd_set"), hits: by("get_hits"), misses: by("get_misses"), evictions: by("evictions")};
		/* Releases before 0.5.0 lack these two. */
		const failed = {errors: by("failed_requests"), refused_writes: by("refused_writes")};
		if (Object.values(rates).every(rate => rate >= 0) && !Object.values(failed).some(rate => rate < 0)) node.rates = {...rates, ...failed};
	}
	answers.push(now);
}

const requests = rates => rates && rates.writes + rates.hits + rates.misses;
const hitRatio = rates => rates && rates.hits / (rates.hits + rates.misses);

function totalRates(now) {
	const known = now.nodes.filter(node => node.rates);
	return known.length ? Object.fromEntries(Object.keys(known[0].rates).map(name => [name, knownSum(known, node => node.rates[name])])) : undefined;
}

const total = (now, name) => knownSum(now.nodes, node => node.stats?.[name]);

/* The same for what is stored. The items of a primary that has not answered are not gone, so their sum is unknown. */
const stored = (now, name) => now.nodes.some(node => node.share > 0 && !node.stats) ? NaN : total(now, name);

