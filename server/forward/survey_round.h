/* server/forward/survey_round.h: one round of a survey in a cluster, for survey.c. */
#ifndef SERVER_FORWARD_SURVEY_ROUND_H
#define SERVER_FORWARD_SURVEY_ROUND_H

#include "server/forward/survey.h"

/* survey_ask in a cluster. S->round is set until the round has ended, which may be at once. */
void survey_round_begin(struct survey *s, const struct survey_topic *topic, struct slice question,
    unsigned node, enum survey_mode mode);

/* Ends the round of S without a reply. */
void survey_round_cancel(struct survey *s);

#endif
