/* t/fuzz/fuzz_users_record.c: any bytes as the bodies of USERS frames and as the saved users. The bytes
 * also overwrite a valid report and a valid file, whose checksum is then repaired. */
#include "auth/users.h"
#include "server/users/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Every accepted state can be merged and voted on. */
static void
vote_on(const struct users_state *theirs)
{
	struct users_state s = {.is_voter = true};
	const struct users_vote vote = users_vote_of(theirs);

	(void)users_state_merge(&s, theirs);
	ASSERT(users_state_covers(&s, &vote) && !users_state_merge(&s, theirs));
	ASSERT(pools_ballot_compare(users_state_promise(&s, 1), vote.promised) > 0);
	users_state_write(&s, 7, ~s.record.digest);
	users_state_agree(&s, &s.record);
	ASSERT(users_fate_of(&s.agreed, 7, s.agreed.version) == USERS_EDIT_PRESENT);
}

static void
decode(struct slice bytes)
{
	struct buffer text = {0}, again = {0};
	struct users_report report;
	struct users_answer answer;
	struct users_file file;

	if (users_report_decode(&report, bytes))
		vote_on(&report.state);
	(void)users_answer_decode(&answer, bytes);
	if (users_file_decode(&file, bytes)) {
		vote_on(&file.state);
		users_file_encode(&file, &again);
		ASSERT(again.len == bytes.len && users_file_decode(&file, buffer_bytes(&again)));
	}
	while (bytes.len > 0)
		(void)users_piece_decode(&text, slice_take_until(&bytes, '\n'));
	ASSERT(text.len <= USERS_TEXT_MAX);
	buffer_fini(&text);
	buffer_fini(&again);
}

/* Each three bytes of DATA are a position and a value. */
static void
decode_patched(struct buffer *valid, const uint8_t *data, size_t size)
{
	for (size_t i = 0; i + 2 < size; i += 3)
		valid->data[((size_t)data[i] << 8 | data[i + 1]) % valid->len] = (char)data[i + 2];
	valid->len -= sizeof(uint64_t);
	pools_append_checksum(valid);
	decode(buffer_bytes(valid));
	buffer_fini(valid);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct users_file file = {
	    .record_text = SLICE_LITERAL("ops all\n"), .agreed_text = SLICE_LITERAL("")};
	struct buffer valid = {0};

	decode(slice_of((const char *)data, size));
	users_state_write(&file.state, 1, users_digest(file.record_text));
	users_file_encode(&file, &valid);
	decode_patched(&valid, data, size);
	users_report_encode(&(struct users_report){.state = file.state}, &valid);
	decode_patched(&valid, data, size);
	return 0;
}
