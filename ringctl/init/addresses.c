/* ringctl/init/addresses.c: see addresses.h. */
#include "ringctl/init/addresses.h"

#include "ringctl/buffer.h"

/* A witness is a sentinel like any other node, but the slot map leaves it out. */
uint16_t
addresses_port(const struct cluster_setup *s, const struct setup_node *node)
{
	if (s->kind->is_redis_cluster)
		return node->is_witness ? 0 : node->port;
	return node->further_ports[FURTHER_SENTINEL];
}

/* "name", "sentinels", "host" and "port" are the names of the options of ioredis and redis-rb. */
json_t *
addresses_json(const struct cluster_setup *s)
{
	json_t *list = allocated(json_array());

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++)
		if (addresses_port(s, node) != 0)
			(void)json_array_append_new(list,
			    allocated(json_pack("{s:s, s:i}", "host", node->host, "port",
				addresses_port(s, node))));
	if (s->kind->is_redis_cluster)
		return allocated(json_pack("{s:o}", "nodes", list));
	return allocated(
	    json_pack("{s:s, s:o}", "name", setup_master_name(s).text, "sentinels", list));
}

char *
addresses_text(const struct cluster_setup *s)
{
	struct buffer list = {0};

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++)
		if (addresses_port(s, node) != 0)
			buffer_printf(&list, "%s%s:%u", list.len > 0 ? "," : "", node->url_host,
			    addresses_port(s, node));
	buffer_put(&list, "", 1);
	return list.data;
}
