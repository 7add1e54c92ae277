/* ringctl/import/sink.h: where the items of any source go.
 *
 * The sink applies --max-ttl, --rate and --dry-run, hands items to ringctl/writer.h, and keeps the
 * counts and errors that become the command's result, with the target's evictions.
 * Any thread may call any function, except
 * that one thread at a time uses a lane.
 */
#ifndef RINGCTL_IMPORT_SINK_H
#define RINGCTL_IMPORT_SINK_H

#include "ringctl/parsers/item.h"
#include "ringctl/ringctl.h"
#include "ringctl/skips.h"
#include "ringctl/writer.h"

struct sink;

/* One thread's way into the sink. */
struct sink_lane {
	struct sink *sink;
	struct writer_lane *writer; /* NULL in a dry run */
	struct rivals *rivals;      /* NULL unless --strict or a dry run needs them */
	uint64_t items, bytes;      /* since the last flush */
	bool shows_bytes;           /* clear it to report other bytes to the progress display */
};

/* Contacts the target, and dies if that fails, except in a dry run. O must outlive the sink. */
struct sink *sink_new(const struct options *o);
void sink_free(struct sink **s);

/* Takes the place of the target, for verify. It gets the items as they were read, expired or not. */
struct sink_diversion {
	void (*put)(void *context, const struct import_item *item);
	void (*put_libraries)(void *context, struct slice payload);
	void *context;
};

/* Returns a sink that contacts no server. DIVERSION must outlive it. */
struct sink *sink_new_diverted(const struct options *o, const struct sink_diversion *diversion);

/* Returns the label for the progress display. */
const char *sink_label(const struct sink *s);

/* Warns if a source of about BYTES, in all or by database, will not fit into the target's free
 * memory. Without one of these calls, the warning comes once so much has been put. A dry run warns
 * only in sink_result, when it knows the whole source. */
void sink_expect(struct sink *s, uint64_t bytes);
void sink_expect_databases(struct sink *s, const uint64_t bytes[KEY_DATABASES]);

void sink_lane_init(struct sink_lane *lane, struct sink *s);
void sink_lane_fini(struct sink_lane *lane);

/* Queues ITEM, which is stored unless the target has its key. Returns false, and counts a skip, if
 * it has expired, no command could name its key, or a dry run predicts a refusal. RECEIPT is as in
 * struct writer_item. */
bool sink_put(
    struct sink_lane *lane, const struct import_item *item, struct writer_receipt *receipt);

/* Queues the deletion of ITEM, which was put with RECEIPT and flushed, if the target has stored it.
 * If that is unknown, the key stays, and the import fails with its name. */
void sink_take_back(
    struct sink_lane *lane, const struct import_item *item, const struct writer_receipt *receipt);

/* Loads the libraries of PAYLOAD, which is that of FUNCTION DUMP. A refusal fails the import. */
void sink_put_libraries(struct sink *s, struct slice payload);

/* Returns when the target has applied all that was queued. */
void sink_flush(struct sink_lane *lane);

/* Counts a key that has no name, such as an invalid line. */
void sink_skip(struct sink *s, enum skip why);

/* Counts KEY of the source's DATABASE. */
void sink_skip_key(struct sink *s, enum skip why, unsigned database, struct slice key);

/* Whether the target has answered. Only a dry run goes on without it. */
bool sink_has_target(const struct sink *s);

/* Returns the Unix time in milliseconds after which an expiry counts as shortened: never, if --max-ttl
 * ends earlier. */
uint64_t sink_distant_ms(const struct sink *s);

/* Returns the skips that become part of the result. */
struct skips *sink_skips(struct sink *s);

/* Returns how many keys, at most MOST, to read between two calls of sink_pace. */
size_t sink_step(const struct sink *s, size_t most);

/* Waits until --rate allows COUNT more keys. Returns false if the import has been interrupted. */
bool sink_pace(struct sink *s, size_t count);

/* Reports an error on standard error and in the result. The first STATUS is the exit status. */
void sink_fail(struct sink *s, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Whether the target has acknowledged any item. */
bool sink_has_stored(struct sink *s);

/* Returns how many of the stored items its replicas have not confirmed in time. */
uint64_t sink_unconfirmed(struct sink *s);

/* Returns the result of the command, after all lanes have ended. */
json_t *sink_result(struct sink *s, enum status *status);

#endif
