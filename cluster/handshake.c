/* cluster/handshake.c: see handshake.h. */
#include "cluster/handshake.h"

#include <assert.h>
#include <endian.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/frame.h"
#include "cluster/sidecar_secret.h"

#define MAGIC "ringpeer"

static const char knows_sidecars[] = {'s', 'i', 'd', 'e'};
static const char knows_0_4[sizeof(knows_sidecars)] = {'0', '.', '4', '+'};
#define KNOWS_AT (HANDSHAKE_NONCE - sizeof(knows_sidecars))

static const char accepts[] = {'t', 'a', 'k', 'e', 's', FRAME_VERSION_ACCEPTED};
#define ACCEPTS_AT (KNOWS_AT - sizeof(accepts))

struct wire_hello {
	unsigned char cluster[TOPOLOGY_CLUSTER_ID];
	uint64_t node_id, incarnation, epoch, digest, version, flushed;
	uint8_t role, refusal;
	uint16_t worker;
	uint32_t started;
	uint64_t identity;
	uint8_t is_binding, has_quorum, unused[6];
};

static_assert(sizeof(struct wire_hello) == HANDSHAKE_HELLO, "layout");
static_assert(offsetof(struct wire_hello, node_id) == 16, "layout");
static_assert(offsetof(struct wire_hello, incarnation) == 24, "layout");
static_assert(offsetof(struct wire_hello, epoch) == 32, "layout");
static_assert(offsetof(struct wire_hello, digest) == 40, "layout");
static_assert(offsetof(struct wire_hello, version) == 48, "layout");
static_assert(offsetof(struct wire_hello, flushed) == 56, "layout");
static_assert(offsetof(struct wire_hello, role) == 64, "layout");
static_assert(offsetof(struct wire_hello, worker) == 66, "layout");
static_assert(offsetof(struct wire_hello, started) == 68, "layout");
static_assert(offsetof(struct wire_hello, identity) == HANDSHAKE_HELLO_0_4, "layout");

struct wire_greet {
	char magic[8];
	uint32_t version; /* the same of all that understand each other */
	uint32_t highest; /* version of frames that the sender speaks; 0 = the same */
	unsigned char nonce[HANDSHAKE_NONCE];
};

static_assert(sizeof(struct wire_greet) == HANDSHAKE_GREET, "layout");

/* What a side waits for. */
enum { STEP_GREET, STEP_PROVE, STEP_CLOSE, STEP_OVER };

const char *
refusal_text(enum refusal refusal)
{
	static const char *const texts[] = {
#define REFUSAL(symbol, text) text,
#include "cluster/tbl/refusals.h"
#undef REFUSAL
	};

	return refusal < REFUSALS ? texts[refusal]
				  : "rejected the connection for an unknown reason";
}

static size_t
hello_size(const struct handshake *h)
{
	return h->lacks_identity ? HANDSHAKE_HELLO_0_4 : HANDSHAKE_HELLO;
}

static size_t
prove_size(const struct handshake *h)
{
	return hello_size(h) + HANDSHAKE_MAC;
}

/* ---------------------------------------------------------------- proofs */

/* Makes the HMAC of LABEL, the transcript, and the N bytes at MORE. False where memory is out. The labels are part of
 * the protocol. */
static bool
proof(const struct handshake *h, const char *label, const unsigned char *more, size_t n,
    unsigned char mac[HANDSHAKE_MAC])
{
	unsigned char text[32 + sizeof(h->transcript) + HANDSHAKE_HELLO];
	size_t len = strlen(label) + 1;
	char derived[SIDECAR_SECRET_LEN] = {0};
	const struct slice key = h->for_sidecar ? slice_of(derived, sizeof(derived)) : h->secret;
	unsigned size = 0;

	if (h->for_sidecar && !sidecar_secret_derive(h->secret, derived))
		return false;
	ASSERT(len <= 32 && n <= HANDSHAKE_HELLO);
	memcpy(text, label, len);
	memcpy(text + len, h->transcript, h->transcript_len);
	len += h->transcript_len;
	if (n > 0)
		memcpy(text + len, more, n);
	return HMAC(EVP_sha256(), key.ptr, (int)key.len, text, len + n, mac, &size) != NULL &&
	    size == HANDSHAKE_MAC;
}

/* Whether CLAIMED is that HMAC. Where it is not, *REFUSAL is WRONG, or REFUSAL_MEMORY where memory is out. */
static bool
proof_holds(const struct handshake *h, const char *label, const unsigned char *more, size_t n,
    const unsigned char *claimed, enum refusal wrong, enum refusal *refusal)
{
	unsigned char mac[HANDSHAKE_MAC];
	bool made = proof(h, label, more, n, mac);

	*refusal = made ? wrong : REFUSAL_MEMORY;
	return made && CRYPTO_memcmp(mac, claimed, HANDSHAKE_MAC) == 0;
}

static void
transcript_add(struct handshake *h, const void *bytes, size_t n)
{
	ASSERT(n <= sizeof(h->transcript) - h->transcript_len);
	memcpy(h->transcript + h->transcript_len, bytes, n);
	h->transcript_len += n;
}

static bool
frame_key(const struct handshake *h, const char *label, uint64_t *key)
{
	unsigned char mac[HANDSHAKE_MAC];

	if (!proof(h, label, NULL, 0, mac))
		return false;
	memcpy(key, mac, sizeof(*key));
	*key = le64toh(*key);
	return true;
}

/* ---------------------------------------------------------------- sending */

static unsigned char *
output_reserve(struct handshake *h, size_t n)
{
	unsigned char *p = h->out + h->out_len;

	ASSERT(n <= sizeof(h->out) - h->out_len);
	h->out_len += n;
	return p;
}

/* The highest version of frames that this end speaks. */
static uint32_t
highest(const struct handshake *h)
{
	return h->highest != 0 ? h->highest : FRAME_VERSION_MAX;
}

static void
send_greet(struct handshake *h, const unsigned char *nonce)
{
	struct wire_greet greet = {.magic = {MAGIC[0], MAGIC[1], MAGIC[2], MAGIC[3], MAGIC[4],
				       MAGIC[5], MAGIC[6], MAGIC[7]},
	    .version = htole32(FRAME_VERSION),
	    .highest = htole32(highest(h))};

	memcpy(greet.nonce, nonce, HANDSHAKE_NONCE);
	memcpy(
	    greet.nonce + KNOWS_AT, h->asks ? knows_0_4 : knows_sidecars, sizeof(knows_sidecars));
	memcpy(greet.nonce + ACCEPTS_AT, accepts, sizeof(accepts));
	memcpy(output_reserve(h, sizeof(greet)), &greet, sizeof(greet));
	transcript_add(h, &greet, sizeof(greet));
}

static uint32_t
accepted_in(const unsigned char *nonce)
{
	if (memcmp(nonce + ACCEPTS_AT, accepts, sizeof(accepts) - 1) == 0)
		return nonce[KNOWS_AT - 1];
	return memcmp(nonce + KNOWS_AT, knows_0_4, sizeof(knows_0_4)) == 0 ? FRAME_VERSION_0_4 : 0;
}

/* Adds a PROVE to the output. False where memory is out: the output stays as it was. */
static bool
send_prove(struct handshake *h)
{
	const struct hello *m = &h->mine;
	struct wire_hello hello = {
	    .node_id = htole64(m->node_id),
	    .incarnation = htole64(m->incarnation),
	    .epoch = htole64(m->epoch),
	    .digest = htole64(m->digest),
	    .version = htole64(m->version),
	    .flushed = htole64(m->flushed),
	    .role = m->role,
	    .refusal = m->refusal,
	    .worker = htole16(m->worker),
	    .started = htole32(m->started),
	    .identity = htole64(m->identity.number),
	    .is_binding = m->identity.is_binding,
	    .has_quorum = m->identity.has_quorum,
	};
	unsigned char bytes[HANDSHAKE_PROVE];

	memcpy(hello.cluster, m->cluster, sizeof(hello.cluster));
	memcpy(bytes, &hello, sizeof(hello));
	if (!proof(h, h->asks ? "asker" : "answerer", bytes, hello_size(h), bytes + hello_size(h)))
		return false;
	memcpy(output_reserve(h, prove_size(h)), bytes, prove_size(h));
	transcript_add(h, bytes, prove_size(h));
	return true;
}

/* Adds a CLOSE to the output. False as of send_prove. */
static bool
send_close(struct handshake *h, enum refusal refusal)
{
	unsigned char bytes[HANDSHAKE_CLOSE] = {(unsigned char)refusal};

	if (!proof(h, "close", bytes, 8, bytes + 8))
		return false;
	memcpy(output_reserve(h, HANDSHAKE_CLOSE), bytes, sizeof(bytes));
	return true;
}

/* ---------------------------------------------------------------- ends */

static void
fail(struct handshake *h, enum refusal refusal, bool by_them)
{
	h->state = HANDSHAKE_FAILED;
	h->refusal = refusal;
	h->by_them = by_them;
	h->step = STEP_OVER;
}

static void
done(struct handshake *h)
{
	uint64_t to_answerer, to_asker;

	ASSERT(h->transcript_len == 2 * (HANDSHAKE_GREET + prove_size(h)));
	if (!frame_key(h, "to answerer", &to_answerer) || !frame_key(h, "to asker", &to_asker)) {
		fail(h, REFUSAL_MEMORY, false);
		return;
	}
	h->key_out = h->asks ? to_answerer : to_asker;
	h->key_in = h->asks ? to_asker : to_answerer;
	h->state = HANDSHAKE_DONE;
	h->step = STEP_OVER;
}

/* ---------------------------------------------------------------- receiving */

/* The version of the frames on a link to a node that speaks up to THEIRS. */
static uint32_t
common_version(const struct handshake *h, uint32_t theirs)
{
	if (theirs < FRAME_VERSION)
		return FRAME_VERSION;
	return theirs < highest(h) ? theirs : highest(h);
}

static void
take_greet(struct handshake *h, const unsigned char *bytes)
{
	struct wire_greet greet;

	memcpy(&greet, bytes, sizeof(greet));
	if (memcmp(greet.magic, MAGIC, sizeof(greet.magic)) != 0) {
		h->out_len = 0;
		fail(h, REFUSAL_NOT_A_NODE, false);
		return;
	}
	if (h->asks) {
		transcript_add(h, &greet, sizeof(greet));
	} else {
		/* The asker's GREET is the first of the transcript, but ours is there already. */
		memmove(h->transcript + sizeof(greet), h->transcript, sizeof(greet));
		memcpy(h->transcript, &greet, sizeof(greet));
		h->transcript_len += sizeof(greet);
	}
	if (le32toh(greet.version) != FRAME_VERSION) {
		fail(h, REFUSAL_PROTOCOL, false);
		return;
	}
	if (h->for_sidecar &&
	    memcmp(greet.nonce + KNOWS_AT, knows_sidecars, sizeof(knows_sidecars)) != 0) {
		fail(h, REFUSAL_TOO_OLD, true);
		return;
	}
	h->asker_accepts = accepted_in(greet.nonce);
	h->lacks_identity = accepted_in(greet.nonce) < FRAME_VERSION_0_5;
	h->version = common_version(h, le32toh(greet.highest));
	h->peer_has_keeper = le32toh(greet.highest) >= FRAME_VERSION_VOTES;
	h->step = STEP_PROVE;
	if (h->asks && !send_prove(h))
		fail(h, REFUSAL_MEMORY, false);
}

static void
hello_read(struct hello *hello, const unsigned char *bytes, size_t size)
{
	struct wire_hello wire = {0};

	memcpy(&wire, bytes, size);
	memcpy(hello->cluster, wire.cluster, sizeof(wire.cluster));
	hello->node_id = le64toh(wire.node_id);
	hello->incarnation = le64toh(wire.incarnation);
	hello->epoch = le64toh(wire.epoch);
	hello->digest = le64toh(wire.digest);
	hello->version = le64toh(wire.version);
	hello->flushed = le64toh(wire.flushed);
	hello->role = wire.role;
	hello->refusal = wire.refusal;
	hello->worker = le16toh(wire.worker);
	hello->started = le32toh(wire.started);
	hello->identity = (struct identity_claim){
	    le64toh(wire.identity), wire.is_binding != 0, wire.has_quorum != 0};
}

/* The answerer turns to that one of its other secrets which the asker has proved with BYTES, if any. */
static void
choose_secret(struct handshake *h, const unsigned char *bytes)
{
	struct slice secret = h->secret;
	enum refusal refusal;

	for (unsigned i = 0; i < h->other_count && !h->asks; i++) {
		h->secret = h->others[i];
		if (proof_holds(h, "asker", bytes, hello_size(h), bytes + hello_size(h),
			REFUSAL_SECRET, &refusal))
			return;
	}
	h->secret = secret;
}

static void
take_prove(struct handshake *h, const unsigned char *bytes)
{
	enum refusal refusal;
	bool sent;

	if (!h->asks)
		h->for_sidecar = bytes[offsetof(struct wire_hello, role)] == HANDSHAKE_SIDECAR;
	choose_secret(h, bytes);
	if (!proof_holds(h, h->asks ? "answerer" : "asker", bytes, hello_size(h),
		bytes + hello_size(h), REFUSAL_SECRET, &refusal)) {
		fail(h, refusal, false);
		return;
	}
	transcript_add(h, bytes, prove_size(h));
	hello_read(&h->theirs, bytes, hello_size(h));
	if (h->theirs.refusal != REFUSAL_NONE) {
		fail(h, (enum refusal)h->theirs.refusal, true);
		return;
	}
	refusal = memcmp(h->theirs.cluster, h->mine.cluster, TOPOLOGY_CLUSTER_ID) != 0
	    ? REFUSAL_CLUSTER
	    : h->judge(h->context, &h->theirs);
	h->mine.refusal = (uint8_t)refusal;
	h->step = STEP_CLOSE;
	sent = h->asks ? send_close(h, refusal) : send_prove(h);
	if (refusal != REFUSAL_NONE || !sent)
		fail(h, sent ? refusal : REFUSAL_MEMORY, false);
	else if (h->asks)
		done(h);
}

static void
take_close(struct handshake *h, const unsigned char *bytes)
{
	enum refusal refusal;

	if (!proof_holds(h, "close", bytes, 8, bytes + 8, REFUSAL_BYTES, &refusal))
		fail(h, refusal, false);
	else if (bytes[0] != REFUSAL_NONE)
		fail(h, (enum refusal)bytes[0], true);
	else
		done(h);
}

/* ---------------------------------------------------------------- the machine */

void
handshake_begin(struct handshake *h, const unsigned char *nonce)
{
	ASSERT(h->secret.len >= HANDSHAKE_SECRET_MIN && h->secret.len <= HANDSHAKE_SECRET_MAX);
	h->state = HANDSHAKE_GOING;
	h->refusal = REFUSAL_NONE;
	h->by_them = false;
	h->transcript_len = h->out_len = 0;
	h->step = STEP_GREET;
	h->for_sidecar = h->asks && h->mine.role == HANDSHAKE_SIDECAR;
	h->mine.refusal = REFUSAL_NONE;
	send_greet(h, nonce);
}

size_t
handshake_wants(const struct handshake *h)
{
	const size_t sizes[] = {
	    [STEP_GREET] = HANDSHAKE_GREET,
	    [STEP_PROVE] = prove_size(h),
	    [STEP_CLOSE] = HANDSHAKE_CLOSE,
	    [STEP_OVER] = 0,
	};

	return sizes[h->step];
}

void
handshake_take(struct handshake *h, const unsigned char *bytes)
{
	switch (h->step) {
	case STEP_GREET:
		take_greet(h, bytes);
		return;
	case STEP_PROVE:
		take_prove(h, bytes);
		return;
	case STEP_CLOSE:
		take_close(h, bytes);
		return;
	default:
		panic("a handshake that is over was given more");
	}
}

void
handshake_closed(struct handshake *h)
{
	if (h->state != HANDSHAKE_GOING)
		return;
	if (h->asks && h->step == STEP_PROVE)
		fail(h, REFUSAL_SECRET, true);
	else
		fail(h, h->step == STEP_GREET ? REFUSAL_NOT_A_NODE : REFUSAL_BYTES, false);
}

struct slice
handshake_output(struct handshake *h)
{
	struct slice out = {(const char *)h->out, h->out_len};

	/* The answerer greets only after the asker. */
	if (!h->asks && h->step == STEP_GREET)
		return slice_of(NULL, 0);
	h->out_len = 0;
	return out;
}
