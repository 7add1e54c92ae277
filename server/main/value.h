/* server/main/value.h: options as people, charts and templates write them. */
#ifndef SERVER_MAIN_VALUE_H
#define SERVER_MAIN_VALUE_H

#include "server/settings/settings.h"

/* Returns what TEXT, the value that the command line has for ID, says: a part of TEXT, which is changed. Blanks and one
 * pair of quotes around a value mean nothing, nor do a '=' in front of it ("-m=64") and commas behind a number.
 *
 * Two kinds keep what they have: a file name, if there is a file of exactly this name, and the one character of a
 * delimiter. The name of a cluster keeps its quotes, because all nodes must agree on it. */
char *value_tidy(enum setting_id id, char *text);

/* Returns TEXT, which is changed, without blanks around it and without quotes around the whole. */
char *value_trim(char *text);

/* Rewrites WORD, an argument that has a long option and its value in one, as in "--port 11211", to the form that getopt
 * knows: "--port=11211". Leaves any other word as it is. */
void value_join(char *word);

#endif
