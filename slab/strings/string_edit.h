/* slab/strings/string_edit.h: changes that keep most of a string, so that nobody has to repeat its value.
 *
 * Observers get such a change of a large string in store_mutation.change, with STORE_EVENT_SET or
 * STORE_EVENT_MARK. Its edits are a *patch*, which is empty if only the expiry or the marks are new:
 *
 *	patch   [front 1] span...
 *	span    [skip varint][length varint][new bytes]
 *
 * The string first grows to its new size with zeros: at the front if FRONT is 1, and else at the
 * end. Each span then overwrites some bytes, SKIP bytes behind the previous span. Offsets count the
 * tail of a long key. A varint is as in slab/tree/encoding.h.
 */
#ifndef SLAB_STRINGS_STRING_EDIT_H
#define SLAB_STRINGS_STRING_EDIT_H

#include "slab/structure.h"

#define STRING_EDIT_SIZE_MIN  512u   /* a shorter string is reported whole */
#define STRING_EDIT_BYTES_MAX 65536u /* so is one with more new bytes, or if over half are new */
#define STRING_EDIT_SPANS     64u
#define STRING_PATCH_MAX      (1 + STRING_EDIT_SPANS * 10 + STRING_EDIT_BYTES_MAX)

/* Where a new value differs from the string with the sequence number BEFORE. */
struct string_edit {
	uint64_t before; /* 0 = the change is no edit */
	bool grows_at_front;
	uint32_t bytes; /* in all spans */
	uint32_t count;
	struct string_span {
		uint32_t begin, end;
	} spans[STRING_EDIT_SPANS + 1]; /* in order, and apart */
};

/* Adds zeros to the string of ENTRY in place, up to SIZE bytes. That begins a change as
 * store_entry_patch does. To get memory, the call may leave ENTRY and enter it again, so anything but
 * the size may be new. After any other result than STORE_OK nothing is changed: STORE_NOT_STORED if
 * the string must be copied, STORE_EXISTS if the key has another size or type by now, or as
 * store_alloc. */
enum store_result string_grow(struct store_entry *entry, size_t size);

/* Whether a write of N bytes should patch the item of ENTRY, instead of copying it. string_written
 * ends such a write like store_entry_patched, and leaves the item with MARKS, as a new one. */
bool string_may_write(const struct store_entry *entry, size_t n);
void string_written(struct store_entry *entry, uint8_t marks);

/* store_put of BYTES with STORE_APPEND. *SIZE is the new size, or the one that was refused. */
enum store_result string_append(
    struct store *st, const struct store_key *key, struct slice bytes, size_t *size);

/* Compares the complete PENDING with the string under KEY. The caller holds no entry. */
void string_edit_find(struct store *st, const struct store_key *key,
    const struct store_pending *pending, struct string_edit *edit);

/* store_entry_put. Observers get EDIT if ENTRY still has the string that it builds on. */
bool string_edit_put(struct store_entry *entry, struct store_pending *pending,
    const struct string_edit *edit, uint64_t version, uint8_t marks);

/* Writes a patch with one span at TO, which has STRING_PATCH_MAX bytes. */
struct slice string_patch_of(char *to, bool grows_at_front, uint32_t offset, struct slice bytes);

/* Repeats CHANGE, which may be malformed, so that the item is as HEAD and FORMER say. Observers get
 * CHANGE too. NEWER is the condition for another node's change, or NULL for a change from a
 * file. Returns STORE_NOT_FOUND if the key has no string that CHANGE fits, and STORE_EXISTS if
 * NEWER refuses it; else as store_alloc. After an error the item is unchanged. A copy adds to
 * *EFFORT, as in struct structure. */
enum store_result string_edit_restore(struct store *st, const struct store_key *key,
    const struct structure_change *change, const struct store_head *head,
    const struct store_former *former, const struct store_newer *newer, uint64_t *effort);

#endif
