/* ringctl/commands/config.h: between the files of `ringctl config`. */
#ifndef RINGCTL_COMMANDS_CONFIG_H
#define RINGCTL_COMMANDS_CONFIG_H

#include "ringctl/commands/commands.h"

/* ---------------------------------------------------------------- config.c */

/* Whether the setting identifies a node or its machine, so that nodes are meant to differ in it. */
bool config_is_per_node(const char *name);

/* ---------------------------------------------------------------- config_get.c */

/* Asks all nodes for the settings that NAMES specify, separated by spaces; "" means all. Returns
 * {"settings": {NAME: {"value", "cluster_value", "change", "unit", "nodes": [...]}}, "not_saved": [NODE],
 * "not_asked": [...]}. Dies if a name is unknown, or no node answers. */
json_t *config_survey(const struct options *o, const char *names);

/* Adds what the node NAME at A reports to the array PENDING: the settings that wait for a restart, or
 * that it ignores. The object DERIVED gets the settings whose values only follow from the memory limit. */
void config_add_pending(json_t *pending, json_t *derived, const struct options *o,
    const struct address *a, json_t *name);

/* Prints the strings of NAMES with commas between them. */
void config_print_names(json_t *names);

/* Prints the rows of `config get` for one element of "settings". */
void config_print_setting(const char *name, json_t *setting);

command_run run_config_get, run_config_diff;
command_print print_config_get, print_config_diff;

/* ---------------------------------------------------------------- config_set.c */

/* Returns the names in A as one text for config_survey, which the caller frees. Dies on bad ones. */
char *config_names(const struct arguments *a);

/* Keeps getopt from taking a value such as -1 behind `config set` for an option. */
void config_protect_negatives(int argc, char **argv);

command_run run_config_set, run_config_unset;
command_print print_config_change;

#endif
