/* cluster/topology.c: see topology.h.
 *
 * A topology is made by parsing its own text, which is also the text that nodes send each other. All its strings point
 * into that text. So each node uses exactly what it sends.
 */
#include "cluster/topology.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/host_port.h"
#include "base/key_name.h"
#include "base/number.h"
#include "cluster/layout.h"
#include "cluster/pins.h"
#include "cluster/topology_impl.h"

#define MAGIC   "ringcache-topology 1 "
#define DURABLE "durable/"

const char *
topology_status_text(enum topology_status status)
{
	static const char *const texts[] = {
#define TOPOLOGY_STATUS(symbol, text) text,
#include "cluster/tbl/topology_statuses.h"
#undef TOPOLOGY_STATUS
	};

	return texts[status];
}

/* ---------------------------------------------------------------- reading text */

/* Takes everything in front of the first C, and the C, off REST; all of REST where it has no C. */
static struct slice
cut_at(struct slice *rest, char c)
{
	const char *at = rest->len == 0 ? NULL : memchr(rest->ptr, c, rest->len);
	struct slice word = {rest->ptr, at == NULL ? rest->len : (size_t)(at - rest->ptr)};
	size_t used = word.len + (at != NULL);

	*rest = slice_of(rest->ptr + used, rest->len - used);
	return word;
}

/* Takes the last C, and everything behind it, off TEXT; *TAIL gets what was behind it. False where TEXT has no C. */
static bool
cut_tail(struct slice *text, char c, struct slice *tail)
{
	const char *at = text->len == 0 ? NULL : memrchr(text->ptr, c, text->len);

	if (at == NULL)
		return false;
	*tail = slice_of(at + 1, text->len - (size_t)(at - text->ptr) - 1);
	text->len = (size_t)(at - text->ptr);
	return true;
}

static bool
parse_id(struct slice text, uint64_t *id)
{
	*id = 0;
	for (size_t i = 0; i < text.len; i++) {
		char c = text.ptr[i];

		if (!(c >= '0' && c <= '9') && !(c >= 'a' && c <= 'f'))
			return false;
		*id = *id << 4 | (uint64_t)(c <= '9' ? c - '0' : c - 'a' + 10);
	}
	return text.len == 16;
}

/* Whether NAME has only printable characters, and none that separates parts of lists, rings or protocol lines. */
static bool
good_name(struct slice name, size_t max)
{
	for (size_t i = 0; i < name.len; i++)
		if (name.ptr[i] <= ' ' || name.ptr[i] > '~' ||
		    strchr(",=*#~|", name.ptr[i]) != NULL)
			return false;
	return name.len <= max;
}

static bool
good_host(struct slice host)
{
	return host.len > 0 && good_name(host, TOPOLOGY_NAME_MAX) &&
	    memchr(host.ptr, '/', host.len) == NULL && memchr(host.ptr, '[', host.len) == NULL;
}

bool
topology_is_zone_name(struct slice name)
{
	for (size_t i = 0; i < name.len; i++)
		if (strchr("/:@", name.ptr[i]) != NULL)
			return false;
	return name.len > 0 && good_name(name, TOPOLOGY_ZONE_MAX);
}

bool
topology_is_cluster_name(struct slice name)
{
	return name.len > 0 && good_name(name, TOPOLOGY_CLUSTER_MAX);
}

/* Takes "@zone" off the end of TEXT, which is an address. Names and hosts may have that character, too: a zone stands behind
 * the last colon. */
static enum topology_status
parse_zone(struct slice *text, struct slice *zone)
{
	struct slice rest = *text, tail;

	*zone = SLICE_LITERAL("");
	if (!cut_tail(&rest, '@', &tail) || memchr(tail.ptr, ':', tail.len) != NULL)
		return TOPOLOGY_OK;
	*text = rest;
	*zone = tail;
	return topology_is_zone_name(tail) ? TOPOLOGY_OK : TOPOLOGY_BAD_ZONE;
}

/* Reads "host:port[/peer-port]". */
static enum topology_status
parse_address(struct slice text, struct topology_node *node)
{
	struct slice peer;
	const bool peer_given = cut_tail(&text, '/', &peer);
	const struct host_port parts = host_port_split(text);

	if (peer_given && !host_port_number(peer, &node->peer_port))
		return TOPOLOGY_BAD_PORT;
	if (!parts.has_port || (parts.host.len == 0 && parts.form == HOST_PLAIN))
		return TOPOLOGY_BAD_NODE;
	if (!host_port_number(parts.port, &node->port) ||
	    (!peer_given && node->port > UINT16_MAX - TOPOLOGY_PEER_PORT))
		return TOPOLOGY_BAD_PORT;
	if (!peer_given)
		node->peer_port = (uint16_t)(node->port + TOPOLOGY_PEER_PORT);
	if (parts.form == HOST_AMBIGUOUS)
		return TOPOLOGY_BAD_NODE;
	node->host = parts.host;
	return good_host(parts.host) ? TOPOLOGY_OK : TOPOLOGY_BAD_NAME;
}

/* Returns the id of a node that the list gives none. */
static uint64_t
node_id(struct slice cluster, struct slice name)
{
	char bytes[TOPOLOGY_CLUSTER_MAX + 1 + TOPOLOGY_NAME_MAX + 8];
	size_t n = cluster.len;

	memcpy(bytes, cluster.ptr, n);
	bytes[n++] = '\n';
	memcpy(bytes + n, name.ptr, name.len);
	return XXH3_64bits(bytes, n + name.len);
}

/* Takes MARK off the end of TEXT; false where it is not there. */
static bool
cut_mark(struct slice *text, char mark)
{
	bool marked = text->len > 0 && text->ptr[text->len - 1] == mark;

	text->len -= marked;
	return marked;
}

static enum topology_status
parse_node(struct slice text, struct topology_node *node)
{
	struct slice tail, name = {NULL, 0};
	enum topology_status status;
	const char *equals;
	uint32_t weight = 1;

	*node = (struct topology_node){.eligible = !cut_mark(&text, '~')};
	node->awaited = text.len > 1 && text.ptr[text.len - 2] == '+' && cut_mark(&text, '?');
	node->replaced = cut_mark(&text, '+');
	node->witness = cut_mark(&text, '!');
	if (cut_tail(&text, '#', &tail) && (!parse_id(tail, &node->id) || node->id == 0))
		return TOPOLOGY_BAD_NODE;
	if (cut_tail(&text, '*', &tail) &&
	    (!number_parse_u32(tail, &weight) || weight == 0 || weight > RING_WEIGHT_MAX))
		return memchr(tail.ptr, '@', tail.len) != NULL ? TOPOLOGY_BAD_NODE
							       : TOPOLOGY_BAD_WEIGHT;
	node->weight = weight;
	equals = text.len == 0 ? NULL : memchr(text.ptr, '=', text.len);
	if (equals != NULL) {
		name = slice_of(text.ptr, (size_t)(equals - text.ptr));
		text = slice_of(equals + 1, text.len - name.len - 1);
		if (name.len == 0)
			return TOPOLOGY_BAD_NAME;
	}
	node->name = name;
	if (!good_name(name, TOPOLOGY_NAME_MAX))
		return TOPOLOGY_BAD_NAME;
	status = parse_zone(&text, &node->zone);
	return status == TOPOLOGY_OK ? parse_address(text, node) : status;
}

/* ---------------------------------------------------------------- making one */

/* Returns an empty topology, or NULL. Clearing all of its text would take longer than parsing it. */
static struct topology *
topology_new(void)
{
	struct topology *t = malloc(sizeof(*t));

	if (t != NULL)
		memset(t, 0, offsetof(struct topology, text) + 1);
	return t;
}

/* Bytes of "[host]:port" and the terminator. */
#define LABEL_MAX (TOPOLOGY_NAME_MAX + 2 + 1 + 5 + 1)

static void
name_node(struct topology *t, size_t i)
{
	struct topology_node *node = &t->nodes[i];
	char *label = t->labels + i * LABEL_MAX;
	bool v6 = memchr(node->host.ptr, ':', node->host.len) != NULL;
	int n;

	t->names[i] = node->name;
	if (node->name.len == 0) {
		n = snprintf(label, LABEL_MAX, "%s%.*s%s:%u", v6 ? "[" : "", (int)node->host.len,
		    node->host.ptr, v6 ? "]" : "", node->port);
		t->names[i] = slice_of(label, (size_t)n);
	}
	if (node->id == 0)
		node->id = node_id(t->options.cluster, t->names[i]);
}

static bool
same_node(const struct topology *t, size_t i, size_t j)
{
	const struct topology_node *a = &t->nodes[i], *b = &t->nodes[j];

	return a->id == b->id || slice_equal(t->names[i], t->names[j]) ||
	    (slice_equal(a->host, b->host) &&
		(a->port == b->port || a->peer_port == b->peer_port || a->port == b->peer_port ||
		    a->peer_port == b->port));
}

/* Gives the node I the number of its zone: that of an earlier node in it, or the next one. */
static void
find_zone(struct topology *t, size_t i)
{
	t->nodes[i].zone_index = (uint16_t)t->zones;
	for (size_t j = 0; j < i; j++)
		if (slice_equal(t->nodes[j].zone, t->nodes[i].zone)) {
			t->nodes[i].zone_index = t->nodes[j].zone_index;
			return;
		}
	t->zones++;
}

/* CHECKED says that LIST was parsed before, and has no duplicates. */
static enum topology_status
parse_nodes(struct topology *t, struct slice list, bool checked)
{
	size_t listed = 1;

	ASSERT(t->nodes == NULL && t->count == 0);
	for (size_t i = 0; i < list.len; i++)
		listed += list.ptr[i] == ',';
	if (list.len == 0)
		return TOPOLOGY_NO_NODES;
	if (listed > TOPOLOGY_NODES_MAX)
		return TOPOLOGY_MANY_NODES;
	t->nodes = calloc(listed, sizeof(*t->nodes));
	t->names = calloc(listed, sizeof(*t->names));
	t->labels = calloc(listed, LABEL_MAX);
	if (t->nodes == NULL || t->names == NULL || t->labels == NULL)
		return TOPOLOGY_NO_MEMORY;
	for (; t->count < listed; t->count++) {
		enum topology_status status = parse_node(cut_at(&list, ','), &t->nodes[t->count]);

		if (status != TOPOLOGY_OK)
			return status;
		find_zone(t, t->count);
		t->replaced += t->nodes[t->count].replaced;
		t->awaited += t->nodes[t->count].awaited;
		if (t->replaced > TOPOLOGY_REPLACED_MAX)
			return TOPOLOGY_MANY_REPLACED;
		name_node(t, t->count);
		for (size_t i = 0; !checked && i < t->count; i++)
			if (same_node(t, i, t->count))
				return TOPOLOGY_DUPLICATE;
	}
	return TOPOLOGY_OK;
}

/* Appends to the text of T; false where it would be longer than TOPOLOGY_TEXT_MAX allows. */
static bool __attribute__((format(printf, 2, 3)))
add_text(struct topology *t, const char *format, ...)
{
	va_list arguments;
	int n;

	va_start(arguments, format);
	n = vsnprintf(t->text + t->text_len, sizeof(t->text) - t->text_len, format, arguments);
	va_end(arguments);
	if (n < 0 || (size_t)n >= sizeof(t->text) - t->text_len)
		return false;
	t->text_len += (size_t)n;
	return true;
}

static bool
add_node(struct topology *t, size_t i)
{
	const struct topology_node *node = &t->nodes[i];
	bool v6 = memchr(node->host.ptr, ':', node->host.len) != NULL;

	return add_text(t, "%s%.*s%s%s%.*s%s:%u/%u%s%.*s*%u#%016llx%s%s%s", i > 0 ? "," : "",
	    (int)node->name.len, node->name.ptr, node->name.len > 0 ? "=" : "", v6 ? "[" : "",
	    (int)node->host.len, node->host.ptr, v6 ? "]" : "", node->port, node->peer_port,
	    node->zone.len > 0 ? "@" : "", (int)node->zone.len, node->zone.ptr, node->weight,
	    (unsigned long long)node->id, node->witness ? "!" : "", node->replaced ? "+" : "",
	    !node->eligible                       ? "~"
		: node->awaited && node->replaced ? "?"
						  : "");
}

/* A pin ends with its node. */
static bool
add_pins(struct topology *t)
{
	struct slice rest = t->options.pins;
	struct pin pin;
	unsigned index;

	for (struct slice from = rest; pin_take(&rest, &pin); from = rest)
		if (topology_find_id(t, pin.node, &index) && !t->nodes[index].witness &&
		    !add_text(t, "%.*s", (int)(from.len - rest.len), from.ptr))
			return false;
	return true;
}

/* Writes the text of T, whose nodes point into the list that it was made of. Equal topologies have equal texts. False
 * where it is too long. */
static bool
write_text(struct topology *t)
{
	const struct topology_options *o = &t->options;
	size_t begin;
	bool fits;

	t->text_len = 0;
	fits = add_text(t, MAGIC "%llu ", (unsigned long long)o->epoch);
	begin = t->text_len;
	fits = fits &&
	    add_text(t, "%.*s %s%s", (int)o->cluster.len, o->cluster.ptr, o->durable ? DURABLE : "",
		ring_kind_name(o->kind)) &&
	    ((o->grouped | o->paused) == 0 || add_text(t, ":%u:%u", o->grouped, o->paused)) &&
	    ((o->kept & o->grouped) == 0 || add_text(t, ":%u", o->kept & o->grouped)) &&
	    add_pins(t) && add_text(t, " %u %u ", o->points, o->replicas);
	for (size_t i = 0; fits && i < t->count; i++)
		fits = add_node(t, i);
	t->digest = XXH3_64bits(t->text + begin, t->text_len - begin);
	return fits;
}

static enum topology_status
check_options(const struct topology_options *o)
{
	if (!topology_is_cluster_name(o->cluster))
		return TOPOLOGY_BAD_CLUSTER;
	if (o->epoch == 0 || o->epoch > TOPOLOGY_EPOCH_MAX)
		return TOPOLOGY_BAD_EPOCH;
	if ((o->grouped | o->paused) >> KEY_LOW_DATABASES != 0 || (o->paused & 1))
		return TOPOLOGY_BAD_RING;
	if ((o->grouped & 1) && !((o->kept & 1) && (o->kind & RING_HASH_TAGS)))
		return TOPOLOGY_BAD_RING;
	if (o->pins.len > 0 &&
	    !(ring_kind_is_weighted(o->kind) &&
		pins_are_valid(o->pins, ring_kind_base(o->kind) == RING_SLOTS)))
		return TOPOLOGY_BAD_RING;
	return o->replicas > TOPOLOGY_REPLICAS_MAX ? TOPOLOGY_BAD_REPLICAS : TOPOLOGY_OK;
}

/* Makes a draft of T, whose strings point into OPTIONS and LIST. */
static enum topology_status
make_draft(struct topology *t, const struct topology_options *options, struct slice list)
{
	enum topology_status status = check_options(options);

	t->options = *options;
	if (status == TOPOLOGY_OK)
		status = parse_nodes(t, list, false);
	if (status == TOPOLOGY_OK && !write_text(t))
		status = TOPOLOGY_MANY_NODES;
	return status;
}

static bool
read_masks(struct slice text, struct topology_options *options)
{
	if (!number_parse_u32(cut_at(&text, ':'), &options->grouped))
		return false;
	if (number_parse_u32(text, &options->paused))
		return true;
	if (!number_parse_u32(cut_at(&text, ':'), &options->paused) ||
	    !number_parse_u32(text, &options->kept))
		return false;
	return options->kept != 0 && (options->kept & ~options->grouped) == 0;
}

static bool
read_ring(struct slice text, struct topology_options *options)
{
	struct slice masks = text, head = cut_at(&masks, '|'), kind;

	options->pins = slice_of(text.ptr + head.len, text.len - head.len);
	options->durable = slice_take_prefix(&head, DURABLE);
	options->grouped = options->paused = options->kept = 0;
	masks = head;
	kind = cut_at(&masks, ':');
	if (kind.len < head.len && !read_masks(masks, options))
		return false;
	return ring_kind_find(kind, &options->kind);
}

/* Splits the text of a topology. */
static enum topology_status
read_text(struct slice text, struct topology_options *options, struct slice *list)
{
	struct slice epoch, ring, points, replicas;

	if (text.len >= TOPOLOGY_TEXT_MAX || text.len < sizeof(MAGIC) - 1 ||
	    memcmp(text.ptr, MAGIC, sizeof(MAGIC) - 1) != 0)
		return TOPOLOGY_BAD_BYTES;
	text = slice_of(text.ptr + sizeof(MAGIC) - 1, text.len - (sizeof(MAGIC) - 1));
	epoch = cut_at(&text, ' ');
	options->cluster = cut_at(&text, ' ');
	ring = cut_at(&text, ' ');
	points = cut_at(&text, ' ');
	replicas = cut_at(&text, ' ');
	*list = text;
	if (!number_parse_u64(epoch, &options->epoch) ||
	    !number_parse_u32(points, &options->points) ||
	    !number_parse_u32(replicas, &options->replicas))
		return TOPOLOGY_BAD_BYTES;
	return read_ring(ring, options) ? TOPOLOGY_OK : TOPOLOGY_BAD_RING;
}

static enum topology_status
make_cluster_id(struct topology *t)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	struct slice name = t->options.cluster;

	if (EVP_Digest(name.ptr, name.len, digest, NULL, EVP_sha256(), NULL) != 1)
		return TOPOLOGY_NO_MEMORY;
	memcpy(t->cluster_id, digest, sizeof(t->cluster_id));
	return TOPOLOGY_OK;
}

/* Makes *OUT of TEXT, which write_text has made with DIGEST, so that it points to nothing but its own text. */
static enum topology_status
finish(struct topology **out, struct slice text, uint64_t digest)
{
	struct topology *t = topology_new();
	struct topology_options options;
	enum topology_status status;
	struct slice list;

	*out = t;
	if (t == NULL)
		return TOPOLOGY_NO_MEMORY;
	memcpy(t->text, text.ptr, text.len);
	t->text[text.len] = '\0';
	t->digest = digest;
	status = read_text(slice_of(t->text, text.len), &options, &list);
	if (status != TOPOLOGY_OK)
		return status;
	t->options = options;
	t->text_len = text.len;
	status = parse_nodes(t, list, true);
	if (status == TOPOLOGY_OK)
		status = make_cluster_id(t);
	if (status == TOPOLOGY_OK)
		status = layout_hold(&t->layout, t, topology_build_layout, t);
	if (status != TOPOLOGY_OK)
		return status;
	t->ring = t->layout->ring;
	t->holders = t->layout->holders;
	topology_find_reporters(t);
	return TOPOLOGY_OK;
}

enum topology_status
topology_parse(struct topology **out, const struct topology_options *options, struct slice list)
{
	struct topology *draft = topology_new();
	enum topology_status status = TOPOLOGY_NO_MEMORY;

	*out = NULL;
	if (draft != NULL)
		status = make_draft(draft, options, list);
	if (status == TOPOLOGY_OK)
		status = finish(out, topology_encode(draft), draft->digest);
	topology_free(&draft);
	if (status != TOPOLOGY_OK)
		topology_free(out);
	return status;
}

/* A thread gets the same text from many peers in a row. Text that it has just written itself needs
 * no draft. */
enum topology_status
topology_decode(struct topology **t, struct slice bytes)
{
	static _Thread_local struct {
		XXH128_hash_t hash;
		uint64_t digest;
	} last;
	struct topology_options options;
	enum topology_status status;
	struct slice list;

	*t = NULL;
	if ((status = read_text(bytes, &options, &list)) != TOPOLOGY_OK)
		return status;
	if (XXH128_isEqual(XXH3_128bits(bytes.ptr, bytes.len), last.hash)) {
		if ((status = finish(t, bytes, last.digest)) != TOPOLOGY_OK)
			topology_free(t);
		return status;
	}
	if ((status = topology_parse(t, &options, list)) == TOPOLOGY_OK) {
		last.hash = XXH3_128bits((*t)->text, (*t)->text_len);
		last.digest = (*t)->digest;
	}
	return status;
}

enum topology_status
topology_renew(struct topology **t, const struct topology *of, uint64_t epoch)
{
	struct topology_options options;
	enum topology_status status;
	struct slice list;

	*t = NULL;
	status = read_text(topology_encode(of), &options, &list);
	options.epoch = epoch;
	return status == TOPOLOGY_OK ? topology_parse(t, &options, list) : status;
}

/* Makes a draft of NODES; NULL where memory is out or the text is too long. Free it alone. */
static struct topology *
draft_of(const struct topology_options *options, const struct topology_node *nodes, size_t count)
{
	struct topology *draft = topology_new();

	if (draft == NULL)
		return NULL;
	draft->options = *options;
	draft->count = count;
	draft->nodes = (struct topology_node *)(uintptr_t)nodes;
	if (write_text(draft))
		return draft;
	free(draft);
	return NULL;
}

enum topology_status
topology_of_nodes(struct topology **t, const struct topology_options *options,
    const struct topology_node *nodes, size_t count)
{
	struct topology *draft = draft_of(options, nodes, count);
	enum topology_status status = TOPOLOGY_MANY_NODES;

	*t = NULL;
	if (draft != NULL)
		status = topology_decode(t, topology_encode(draft));
	free(draft);
	return status;
}

size_t
topology_write_plain(const struct topology *t, uint64_t epoch, char *text)
{
	struct topology_options options = t->options;
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *draft;
	size_t len = 0;

	for (size_t i = 0; i < t->count; i++) {
		nodes[i] = t->nodes[i];
		nodes[i].zone = SLICE_LITERAL("");
		nodes[i].replaced = nodes[i].witness = false;
	}
	options.epoch = epoch;
	if ((draft = draft_of(&options, nodes, t->count)) != NULL) {
		len = draft->text_len;
		memcpy(text, draft->text, len);
	}
	free(draft);
	return len;
}

void
topology_free(struct topology **out)
{
	struct topology *t = *out;

	*out = NULL;
	if (t == NULL)
		return;
	layout_release(&t->layout);
	free(t->nodes);
	free(t->names);
	free(t->labels);
	free(t);
}

/* ---------------------------------------------------------------- reading one */

struct slice
topology_encode(const struct topology *t)
{
	return slice_of(t->text, t->text_len);
}

/* Whether A and B are the same host: the case of letters and a dot at the end of a name mean nothing. */
static bool
same_host(struct slice a, struct slice b)
{
	if (a.len > 1 && a.ptr[a.len - 1] == '.')
		a.len--;
	if (b.len > 1 && b.ptr[b.len - 1] == '.')
		b.len--;
	return a.len == b.len && strncasecmp(a.ptr, b.ptr, a.len) == 0;
}

/* Whether NAME is "host:port" of NODE. */
static bool
is_address(const struct topology_node *node, struct slice name)
{
	const struct host_port parts = host_port_split(name);
	uint16_t port;

	return host_port_number(parts.port, &port) && port == node->port &&
	    same_host(parts.host, node->host);
}

bool
topology_find(const struct topology *t, struct slice name, unsigned *index)
{
	for (unsigned i = 0; i < t->count; i++)
		if (slice_equal(t->names[i], name) || is_address(&t->nodes[i], name)) {
			*index = i;
			return true;
		}
	return false;
}
