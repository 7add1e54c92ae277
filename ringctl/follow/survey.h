/* ringctl/follow/survey.h: asks the source who its primaries are, and for their offsets.
 *
 * Each primary speaks only for itself: another node's view of it may be old. For the main thread.
 */
#ifndef RINGCTL_FOLLOW_SURVEY_H
#define RINGCTL_FOLLOW_SURVEY_H

#include "ringctl/follow/shard.h"
#include "ringctl/upstream/redis_client.h"

#define CANDIDATES_MAX 64u

struct primary {
	struct primary_state state;
	struct slots slots;
	bool answers; /* as a primary, in the last survey */
	bool is_migrating;
	struct replid previous; /* the history that its own continues */
	struct upstream upstream;
	bool is_open;
};

enum survey_result {
	SURVEY_SETTLED, /* every slot has exactly one primary, which has answered */
	SURVEY_RESHARDING,
	SURVEY_FAILED,
};

struct survey {
	struct upstream_settings settings;
	struct primary *primaries;
	unsigned count;
	uint64_t asked_ms;  /* monotonic, before the last survey */
	enum status status; /* of its first failure */
	char error[UPSTREAM_ERROR_MAX + URL_HOST_MAX + 16];
	uint64_t bytes[KEY_DATABASES]; /* of the source's data, at the start */

	struct redis_cluster cluster; /* empty for a single server */
	struct slots covered;         /* slots that have had a primary */
	unsigned refreshes;
	bool must_refresh;

	/* The servers that may be the primary of a single server's data. */
	struct candidate {
		struct url_server server;
		bool is_trusted; /* the user or a replica has specified it as a primary */
	} candidates[CANDIDATES_MAX];
	unsigned candidate_count;
	struct replid replid;
};

/* Finds the primaries, or dies. SOURCE must outlive the survey. */
struct survey *survey_new(const struct options *o, const struct upstream_settings *source);
void survey_free(struct survey **s);

/* Asks all primaries, and looks for new ones if the last call did not find the source settled. */
enum survey_result survey_run(struct survey *s);

#endif
