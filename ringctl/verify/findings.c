/* ringctl/verify/findings.c: the differences that verify reports; see verify.h. */
#include "ringctl/verify/verify.h"

#define SHOWN_MAX 20u /* keys of each kind */

static const char *const names[] = {
#define DIFFERENCE(symbol, name, text) name,
#include "ringctl/tbl/differences.h"
#undef DIFFERENCE
};

void
findings_init(struct findings *f, const struct options *o)
{
	*f = (struct findings){
	    .keys = allocated(json_array()), .redelivered_keys = allocated(json_array())};
	key_list_init(&f->list, option_text(o, OPTION_DIFFERENCES), "--differences");
}

void
findings_add(struct findings *f, enum difference kind, const struct pair *pair, uint64_t now_ms)
{
	const unsigned database = pair->database == LEDGER_LIBRARIES ? 0 : pair->database;
	char source[FINGERPRINT_TEXT_MAX], cluster[FINGERPRINT_TEXT_MAX];
	json_t *line;

	ASSERT(kind < DIFFERENCE_COUNT);
	if (++f->counts[kind] > SHOWN_MAX && f->list.file == NULL)
		return;
	line = allocated(json_pack("{s:s, s:s, s:s}", "difference", names[kind], "source",
	    fingerprint_describe(source, &pair->sides[SIDE_SOURCE], kind, now_ms), "cluster",
	    fingerprint_describe(cluster, &pair->sides[SIDE_CLUSTER], kind, now_ms)));
	if (pair->database == LEDGER_LIBRARIES)
		(void)json_object_set_new(line, "library", json_of(pair->key));
	else
		skips_describe_key(line, database, pair->key);
	key_list_add(&f->list, line);
	if (f->counts[kind] <= SHOWN_MAX) {
		(void)json_object_del(line, "key_base64");
		(void)json_object_del(line, "key");
		(void)json_object_set_new(line, "key", skips_key_text(0, pair->key));
		(void)json_array_append(f->keys, line);
	}
	json_decref(line);
}

/* Redis does not replicate it if a consumer reads its pending entries again. */
void
findings_add_equal(struct findings *f, const struct pair *pair)
{
	const struct fingerprint *source = &pair->sides[SIDE_SOURCE],
				 *cluster = &pair->sides[SIDE_CLUSTER];

	if (source->type != cluster->type || source->deliveries == cluster->deliveries)
		return;
	if (++f->redelivered <= SHOWN_MAX)
		(void)json_array_append_new(
		    f->redelivered_keys, skips_key_text(pair->database, pair->key));
}

int
findings_report(struct findings *f, json_t *result)
{
	json_t *counts = allocated(json_object());
	uint64_t total = 0;

	for (size_t i = 0; i < DIFFERENCE_COUNT; i++) {
		(void)json_object_set_new(counts, names[i], json_integer((json_int_t)f->counts[i]));
		total += f->counts[i];
	}
	(void)json_object_set_new(result, "differences", json_integer((json_int_t)total));
	(void)json_object_set_new(result, "counts", counts);
	(void)json_object_set_new(result, "keys", f->keys);
	(void)json_object_set_new(
	    result, "delivery_counts", json_integer((json_int_t)f->redelivered));
	(void)json_object_set_new(result, "delivery_count_keys", f->redelivered_keys);
	return key_list_fini(&f->list);
}
