/* server/users/texts.c: keeps the texts that records refer to, and moves them between processes. A node
 * fetches each new text from one peer, because sending it with every report would cost its size for
 * each pair of nodes and each step. */
#include "server/users/impl.h"

#define FETCH_MS 1000u /* without a piece */

static const struct users_text *
find(const struct cluster_users *u, uint64_t digest)
{
	static const struct users_text empty;

	if (digest == 0)
		return &empty;
	for (unsigned i = 0; i < USERS_TEXTS; i++)
		if (u->texts[i].digest == digest)
			return &u->texts[i];
	return NULL;
}

bool
users_has_text(const struct cluster_users *u, uint64_t digest)
{
	return find(u, digest) != NULL;
}

struct slice
users_text(const struct cluster_users *u, uint64_t digest)
{
	const struct users_text *text = find(u, digest);

	if (text == NULL)
		panic("a record of the users has lost its text");
	return buffer_bytes(&text->bytes);
}

static bool
is_needed(const struct cluster_users *u, const struct users_text *text)
{
	const struct users_state *s = &u->own.state;

	return text->digest != 0 &&
	    (text->digest == s->record.digest || text->digest == s->agreed.digest);
}

uint64_t
users_add_text(struct cluster_users *u, struct buffer *bytes)
{
	const uint64_t digest = users_digest(buffer_bytes(bytes));
	struct users_text *oldest = NULL;
	uint64_t serial = 0;

	ASSERT(!bytes->failed);
	if (users_has_text(u, digest)) {
		buffer_fini(bytes);
		return digest;
	}
	for (struct users_text *t = u->texts; t < u->texts + USERS_TEXTS; t++) {
		if (t->serial > serial)
			serial = t->serial;
		if (!is_needed(u, t) && (oldest == NULL || t->serial < oldest->serial))
			oldest = t;
	}
	if (oldest == NULL)
		panic("two records of the users need %u texts", USERS_TEXTS);
	buffer_fini(&oldest->bytes);
	*oldest = (struct users_text){digest, serial + 1, *bytes};
	*bytes = (struct buffer){0};
	return digest;
}

bool
users_fetch(struct cluster_users *u, struct link *l, uint64_t id)
{
	const uint64_t now = logins_clock();

	if (now < u->fetch.deadline ||
	    !link_write(l, FRAME_USERS, USERS_FETCH, id, SLICE_LITERAL("")))
		return false;
	buffer_fini(&u->fetch.bytes);
	u->fetch =
	    (struct users_fetch){.node = link_node_id(l), .id = id, .deadline = now + FETCH_MS};
	return true;
}

/* If L has no room, the other side asks again. */
void
users_send_text(struct link *l, uint64_t id, struct slice text)
{
	struct buffer piece = {0};
	size_t offset = 0;

	do
		offset = users_piece_encode(text, offset, &piece);
	while (users_write(l, USERS_PIECE, id, &piece) && offset < text.len);
}

enum users_piece
users_on_piece(struct cluster_users *u, const struct link *l, const struct frame *frame)
{
	struct users_fetch *f = &u->fetch;
	enum users_piece piece;

	if (f->deadline == 0 || f->node != link_node_id(l) || f->id != frame->id)
		return USERS_PIECE_MORE;
	f->deadline = 0;
	if (frame->flags == USERS_NO_TEXT)
		return USERS_PIECE_MORE;
	piece = users_piece_decode(&f->bytes, frame->body);
	if (piece == USERS_PIECE_MORE)
		f->deadline = logins_clock() + FETCH_MS;
	return piece;
}
