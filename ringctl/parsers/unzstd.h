/* ringctl/parsers/unzstd.h: decompresses an input that is a zstd stream, and passes on any other.
 *
 * It accepts what `zstd -d` accepts: any number of frames, including skippable ones (RFC 8878), with
 * a window of up to 128 MiB. It reads front to back, so a pipe will do.
 */
#ifndef RINGCTL_PARSERS_UNZSTD_H
#define RINGCTL_PARSERS_UNZSTD_H

#include <stdbool.h>
#include <zstd.h>

#include "base/slice.h"

#define ZSTD_MAGIC "\x28\xb5\x2f\xfd"

/* Reads SIZE bytes to TO. Returns how many it read: fewer only at the end of the input. */
typedef size_t unzstd_source(void *context, char *to, size_t size);

struct unzstd {
	bool is_compressed;
	bool is_truncated; /* the input has ended within a frame */
	const char *error; /* why zstd has refused the input, or NULL */

	/* The stream's own. */
	unzstd_source *source;
	void *context;
	ZSTD_DCtx *decoder;
	bool is_in_frame;
	char *buffer;
	struct slice unread; /* in BUFFER */
};

/* Reads the first bytes. Returns false if memory runs out. Call unzstd_fini whatever the result. */
bool unzstd_init(struct unzstd *z, unzstd_source *source, void *context);
void unzstd_fini(struct unzstd *z);

/* Reads SIZE bytes to TO. Returns how many it read: fewer only at the end or after a fault. */
size_t unzstd_read(struct unzstd *z, char *to, size_t size);

/* Writes the first SIZE bytes of the content to TO, as far as HEAD, the start of an input, has them.
 * Returns them. */
struct slice unzstd_peek(struct slice head, char *to, size_t size);

#endif
