/* auth/absent.c: see absent.h. Remove a name when the server gets its command. */
#include "auth/absent.h"

#include "auth/selector.h"

/* clang-format off */
static const char *const lists[] = {
	/* Categories */
	"@array @bloom @cms @cuckoo @json @pathhash @ratelimit @search @tdigest @timeseries "
	"@topk ",
	/* Redis 8.0 to 8.12 */
	"arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen "
	"armget armset arnext arop arring arscan arseek arset backup backup|abort "
	"backup|cleanup backup|help backup|list backup|seal backup|start backup|status "
	"bitconvert bitrangeintarray bitroarop bless bless|clear bless|get bless|scan bless|set "
	"blmovem bzmove delex digest gcra himport himport|discard "
	"himport|discardall himport|prepare himport|set hotkeys hotkeys|get hotkeys|help "
	"hotkeys|reset hotkeys|start hotkeys|stop increx lmovem saddex sdiffcard sexpire "
	"sexpireat sexpiretime sflush spersist spexpire spexpireat spexpiretime spttl sttl "
	"sunioncard trimslots xackdel xcfgset xdelex xidmprecord xnack zmove zmovemember ",
	/* Valkey 9.2 */
	"acl|delrole acl|digest acl|getrole acl|roles acl|setrole config|info phdel phget "
	"phgetall phmget phmset phpathcount phpathdel phpathexists phpathscan phprefixes phscan "
	"phset ",
	/* Vector sets */
	"vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr "
	"vsim ",
	/* Probabilistic types */
	"bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists "
	"bf.reserve bf.scandump cf.add cf.addnx cf.compact cf.count cf.debug cf.del cf.exists "
	"cf.info cf.insert cf.insertnx cf.loadchunk cf.mexists cf.reserve cf.scandump "
	"cms.incrby cms.info cms.initbydim cms.initbyprob cms.merge cms.query tdigest.add "
	"tdigest.byrank tdigest.byrevrank tdigest.cdf tdigest.create tdigest.info tdigest.max "
	"tdigest.merge tdigest.min tdigest.quantile tdigest.rank tdigest.reset tdigest.revrank "
	"tdigest.trimmed_mean topk.add topk.count topk.incrby topk.info topk.list topk.query "
	"topk.reserve ",
	/* JSON */
	"json.arrappend json.arrindex json.arrinsert json.arrlen json.arrpop json.arrtrim "
	"json.clear json.debug json.debug|help json.debug|memory json.del json.forget json.get "
	"json.merge json.mget json.mset json.numincrby json.nummultby json.numpowby "
	"json.objkeys json.objlen json.resp json.set json.strappend json.strlen json.toggle "
	"json.type ",
	/* Time series */
	"timeseries.clusterset timeseries.refreshcluster ts.add ts.alter ts.create "
	"ts.createrule ts.decrby ts.del ts.deleterule ts.get ts.incrby ts.info ts.madd ts.mget "
	"ts.mrange ts.mrevrange ts.nrange ts.nrevrange ts.queryindex ts.querylabels ts.range "
	"ts.read ts.revrange ",
	/* Search */
	"_ft.config _ft.debug ft._aliasaddifnx ft._aliasdelifx ft._alterifnx ft._createifnx "
	"ft._dropifx ft._dropindexifx ft._list ft._restoreifnx ft.add ft.aggregate ft.aliasadd "
	"ft.aliasdel ft.aliaslist ft.aliasupdate ft.alter ft.config ft.config|get "
	"ft.config|help ft.config|set ft.create ft.cursor ft.cursor|del ft.cursor|gc "
	"ft.cursor|profile ft.cursor|read ft.del ft.dictadd ft.dictdel ft.dictdump ft.drop "
	"ft.dropindex ft.explain ft.explaincli ft.get ft.hybrid ft.info ft.mget ft.profile "
	"ft.safeadd ft.search ft.spellcheck ft.sugadd ft.sugdel ft.sugget ft.suglen ft.synadd "
	"ft.syndump ft.synupdate ft.tagvals search.clusterinfo search.clusterrefresh "
	"search.clusterset ",
};
/* clang-format on */

/* Whether a list has a word that begins with NAME, followed by the byte NEXT. */
static bool
has_word(struct slice name, char next)
{
	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
		for (struct slice rest = slice_of_string(lists[i]); rest.len > 0;) {
			const struct slice word = slice_take_until(&rest, ' ');

			if (word.len >= name.len && word.ptr[name.len] == next &&
			    slice_equal(slice_of(word.ptr, name.len), name))
				return true;
		}
	}
	return false;
}

bool
absent_has(struct slice name)
{
	return has_word(name, ' ');
}

bool
absent_is_plain(struct slice name)
{
	return !slice_has_prefix(name, "@") && absent_has(name) && !has_word(name, '|');
}

static bool
is_absent_rule(struct slice rule)
{
	if (!slice_take_prefix(&rule, "+") && !slice_take_prefix(&rule, "-"))
		return false;
	return absent_has(rule) || absent_has(slice_take_until(&rule, '|'));
}

void
absent_append_rules(const struct users *users, const struct user *user, struct buffer *text)
{
	struct selector s = selector_root(user);

	if (!user_has_selectors(user) && s.rules.len >= users->hidden.len)
		s.rules.len -= users->hidden.len;
	do {
		while (s.rules.len > 0) {
			const struct slice rule = slice_take_until(&s.rules, s.separator);

			if (is_absent_rule(rule))
				buffer_printf(text, " %.*s", (int)rule.len, rule.ptr);
		}
	} while (selector_next(&s));
}
