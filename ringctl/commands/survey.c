/* ringctl/commands/survey.c: see survey.h. */
#include "ringctl/commands/survey.h"

#define TIMEOUT_MS 500

static json_t *
ask_at(const struct survey *s, struct address a)
{
	const char *why;

	return client_group_at(&s->o, &a, s->group, s->figure, &why);
}

static void
ask(void *survey, unsigned i)
{
	struct survey *s = survey;
	struct slice list = slice_of_string(s->o.server);
	struct address a;

	if (s->t != NULL) {
		const struct slice name = topology_node_name(s->t, i);

		if (node_figure(s->cluster_stats, name, "release") == NULL)
			return;
		s->answers[i] = ask_at(s, address_of(topology_node(s->t, i)));
		/* Through a tunnel, only the node in --server may be reachable. */
		if (!slice_is(name, string_in(s->cluster_stats, "self")))
			return;
	}
	while (s->answers[i] == NULL && address_next(&list, &a))
		s->answers[i] = ask_at(s, a);
}

void
survey_ask(struct survey *s, const struct options *o)
{
	s->o = *o;
	s->count = s->t != NULL ? (unsigned)topology_count(s->t) : 1;
	if (!o->check && s->o.timeout > TIMEOUT_MS)
		s->o.timeout = TIMEOUT_MS;
	in_parallel(s->count, ask, s);
}

struct slice
survey_name(const struct survey *s, unsigned i)
{
	return s->t != NULL ? topology_node_name(s->t, i) : slice_of_string(s->o.server);
}
