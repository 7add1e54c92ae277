/* t/resp/test_replica_room.c: a durable primary refuses a write as soon as its replica reports that it
 * is full, and not only from its next tick on. */
#include "server/replicate/reserve.h"
#include "server/replicate/state.h"
#include "t/resp/dialogue.h"

Test(replica_room, a_report_stops_writes_at_once)
{
	struct talk *t = talk_new_replicated(2, 1);
	struct speaker *client = talk_client(t, 0);
	struct worker *w = node_worker(&t->ns, 0);
	struct replica_session *replica;
	char key[64];

	talk_ask(client, "SET %s 1", talk_key_of(t, 0, "a", key));
	HEAR(client, "+OK\r\n");
	talk_machine(t, 0)->settings.durable = w->gates_writes = true;
	replica = w->cluster->replicate->outgoing[1];
	replica->report = (struct room_report){.room = POOL_ROOM_FULL, .pools = POOL_SET_ALL};
	reserve_note_report(replica);
	talk_ask(client, "APPEND %s 2", key);
	HEAR(client, "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
	talk_free(t);
}
