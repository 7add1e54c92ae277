/* ringctl/help.h: the help texts, which follow from the tables of commands and options. */
#ifndef RINGCTL_HELP_H
#define RINGCTL_HELP_H

#include "ringctl/usage.h"

/* Prints one screen: examples, the common options and the names of the commands. */
void help_print_summary(void);

/* Prints the help for COMMAND, or for all commands if COMMAND is NULL. */
void help_print(const struct command *command);

#endif
