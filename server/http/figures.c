/* server/http/figures.c: see figures.h. */
#include "server/http/figures.h"

#include "base/assert.h"
#include "server/core/conn.h"
#include "server/core/worker.h"

/* So long a worker may take to begin with a group. */
#define PATIENCE_MS 500

/* ---------------------------------------------------------------- memory */

/* Returns COUNT new elements of SIZE bytes at the end of A; NULL where memory is out. */
static void *
append(struct figures_array *a, uint32_t count, size_t size)
{
	uint32_t capacity = a->capacity;
	void *data;

	ASSERT(a->count <= a->capacity && count < UINT32_MAX / 4);
	while (capacity - a->count < count)
		capacity = capacity == 0 ? 256 : 2 * capacity;
	if (capacity != a->capacity) {
		if ((data = realloc(a->data, capacity * size)) == NULL)
			return NULL;
		a->data = data;
		a->capacity = capacity;
	}
	a->count += count;
	return (char *)a->data + (a->count - count) * size;
}

/* Copies TEXT to the bytes of F and returns its offset there. */
static uint32_t
keep(struct figures *f, struct slice text)
{
	char *p;

	if (text.len == 0)
		return 0;
	if ((p = append(&f->bytes, (uint32_t)text.len, 1)) == NULL) {
		f->incomplete = true;
		return 0;
	}
	memcpy(p, text.ptr, text.len);
	return f->bytes.count - (uint32_t)text.len;
}

/* ---------------------------------------------------------------- the sink */

static struct family *
family_at(const struct figures *f, uint32_t index)
{
	return (struct family *)f->families.data + index;
}

static bool
is_family(const struct family *family, const char *group, const char *name)
{
	return strcmp(family->figure.name, name) == 0 && strcmp(family->group, group) == 0;
}

struct family *
figures_find(const struct figures *f, const char *group, const char *name)
{
	for (uint32_t i = 0; i < f->families.count; i++)
		if (is_family(family_at(f, i), group, name))
			return family_at(f, i);
	return NULL;
}

/* Returns the family of FIGURE, which may be new; NULL where memory is out. Groups tell the same figures in the same order for each label, so
 * the one behind the last is looked at first. */
static struct family *
family_of(struct figures *f, const struct stats_group *group, const struct stats_figure *figure)
{
	struct family *family = NULL;

	if (f->next_family < f->families.count)
		family = family_at(f, f->next_family);
	if (family == NULL || !is_family(family, group->name, figure->name))
		family = figures_find(f, group->name, figure->name);
	if (family == NULL) {
		if ((family = append(&f->families, 1, sizeof(*family))) == NULL)
			return NULL;
		*family = (struct family){
		    group->name, group->prefix, *figure, FIGURES_NONE, FIGURES_NONE, false};
	}
	f->next_family = (uint32_t)(family - (struct family *)f->families.data) + 1;
	return family;
}

static void
take_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	struct figures *f = (struct figures *)sink;
	struct family *family;
	struct sample *sample;
	uint32_t index = f->samples.count;

	if (value.len > FIGURES_TEXT_MAX)
		return;
	family = family_of(f, sink->group, figure);
	sample = family != NULL ? append(&f->samples, 1, sizeof(*sample)) : NULL;
	if (sample == NULL) {
		f->incomplete = true;
		return;
	}
	*sample = (struct sample){
	    .next = FIGURES_NONE, .value = keep(f, value), .value_len = (uint32_t)value.len};
	if (label != NULL) {
		sample->label_name = label->name;
		sample->label = keep(f, label->value);
		sample->label_len = (uint32_t)label->value.len;
	}
	if (family->first == FIGURES_NONE)
		family->first = index;
	else
		((struct sample *)f->samples.data)[family->last].next = index;
	family->last = index;
}

/* ---------------------------------------------------------------- in a worker */

/* Tells the group that F wants. */
static void
tell(struct errand *errand, struct worker *w)
{
	struct figures *f =
	    (struct figures *)(void *)((char *)errand - offsetof(struct figures, errand));
	const struct stats_group *group = stats_group_find(w, slice_of_string(f->wanted));

	f->told = group != NULL && (group->begin == NULL || group->brief);
	if (f->told)
		f->incomplete |= !stats_group_tell(w, group, &f->sink);
}

/* ---------------------------------------------------------------- for the thread of HTTP */

bool
figures_init(struct figures *f)
{
	*f = (struct figures){.sink = {.number = stats_number_as_text, .text = take_text}};
	return errand_init(&f->errand, tell);
}

void
figures_fini(struct figures *f)
{
	errand_fini(&f->errand);
	free(f->families.data);
	free(f->samples.data);
	free(f->bytes.data);
}

void
figures_clear(struct figures *f)
{
	f->families.count = f->samples.count = f->bytes.count = f->next_family = 0;
	f->incomplete = f->told = false;
}

/* Each group is an errand of its own, so that a worker is never away for long. */
bool
figures_gather(struct figures *f, struct server *server, const char *const *groups, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		f->wanted = groups[i];
		if (!errand_run(server, &f->errand, PATIENCE_MS) || f->incomplete)
			return false;
	}
	return true;
}
