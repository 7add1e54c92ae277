/* server/resp/script/source.c: see source.h. */
#include "server/resp/script/source.h"

#define OPENSSL_SUPPRESS_DEPRECATED /* EVP takes three times as long for a short script */

#include <ctype.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

void
source_sha(struct slice text, char sha[SHA_LEN + 1])
{
	unsigned char digest[SHA_DIGEST_LENGTH];
	SHA_CTX context;

	(void)SHA1_Init(&context);
	(void)SHA1_Update(&context, text.ptr, text.len);
	(void)SHA1_Final(digest, &context);
	for (unsigned i = 0; i < SHA_LEN; i++)
		sha[i] = "0123456789abcdef"[digest[i / 2] >> (i % 2 ? 0 : 4) & 15];
	sha[SHA_LEN] = '\0';
}

/* ---------------------------------------------------------------- the first line */

static bool
fail(char error[SOURCE_ERROR_MAX], const char *what, struct slice word)
{
	(void)snprintf(error, SOURCE_ERROR_MAX, "%s%.*s", what,
	    word.len < 128 ? (int)word.len : 128, word.ptr);
	return false;
}

static void
skip_spaces(struct slice *text)
{
	while (text->len > 0 && isspace((unsigned char)text->ptr[0]))
		slice_advance(text, 1);
}

static struct slice
take_word(struct slice *line)
{
	struct slice word = slice_of(line->ptr, 0);

	while (word.len < line->len && !isspace((unsigned char)word.ptr[word.len]))
		word.len++;
	slice_advance(line, word.len);
	skip_spaces(line);
	return word;
}

bool
source_shebang(struct slice text, struct shebang *shebang, char error[SOURCE_ERROR_MAX])
{
	struct slice rest = text, line, word;

	*shebang = (struct shebang){0};
	if (text.len < 2 || memcmp(text.ptr, "#!", 2) != 0)
		return true;
	line = slice_take_until(&rest, '\n');
	if ((shebang->len = line.len) == text.len)
		return fail(error, "Invalid script shebang", SLICE_LITERAL(""));
	if (!slice_is(word = take_word(&line), "#!lua"))
		return fail(error, "Unexpected engine in script shebang: ", word);
	while ((word = take_word(&line)).len > 0) {
		if (!slice_take_prefix(&word, "flags="))
			return fail(error, "Unknown lua shebang option: ", word);
		while (word.len > 0) {
			const struct slice flag = slice_take_until(&word, ',');

			if (slice_is(flag, "no-writes"))
				shebang->no_writes = true;
			else if (!slice_is(flag, "allow-oom") && !slice_is(flag, "allow-stale") &&
			    !slice_is(flag, "no-cluster") &&
			    !slice_is(flag, "allow-cross-slot-keys"))
				return fail(error, "Unexpected flag in script shebang: ", flag);
		}
	}
	return true;
}

/* ---------------------------------------------------------------- tokens */

static int
byte_at(struct slice text, size_t i)
{
	return i < text.len ? (unsigned char)text.ptr[i] : 0;
}

/* The length of a bracket such as [==[ at I, or 0. */
static size_t
bracket_len(struct slice text, size_t i, char bracket)
{
	size_t n = 1;

	if (byte_at(text, i) != bracket)
		return 0;
	while (byte_at(text, i + n) == '=')
		n++;
	return byte_at(text, i + n) == bracket ? n + 1 : 0;
}

/* 0 unless TEXT begins with a long string. */
static size_t
long_string_len(struct slice text)
{
	const size_t n = bracket_len(text, 0, '[');

	for (size_t i = n; n > 0 && i < text.len; i++)
		if (bracket_len(text, i, ']') == n)
			return i + n;
	return n > 0 ? text.len : 0;
}

static bool
is_word_byte(int c)
{
	return isalnum(c) || c == '_' || c >= 128;
}

static size_t
token_len(struct slice text)
{
	const int first = byte_at(text, 0);
	size_t n = 1;

	if (first == '"' || first == '\'') {
		while (n < text.len && text.ptr[n] != first)
			n += text.ptr[n] == '\\' ? 2 : 1;
		return n + 1;
	}
	if (bracket_len(text, 0, '[') > 0)
		return long_string_len(text);
	if (strchr("=~<>", first) != NULL && byte_at(text, 1) == '=')
		return 2;
	while ((is_word_byte(first) && is_word_byte(byte_at(text, n))) ||
	    ((isdigit(first) || first == '.') && byte_at(text, n) == '.'))
		n++;
	return n;
}

struct slice
source_take_token(struct slice *text)
{
	size_t n;

	for (skip_spaces(text); slice_take_prefix(text, "--"); skip_spaces(text)) {
		if ((n = long_string_len(*text)) == 0)
			while (n < text->len && text->ptr[n] != '\n' && text->ptr[n] != '\r')
				n++;
		slice_advance(text, n);
	}
	n = token_len(*text);
	n = n < text->len ? n : text->len;
	slice_advance(text, n);
	return slice_of(text->ptr - n, n);
}

static char *
translate_token(char *to, struct slice token)
{
	const int first = byte_at(token, 0);

	for (size_t i = 0; i < token.len; i++) {
		if (token.ptr[i] == '\\' && (first == '"' || first == '\'') && i + 1 < token.len) {
			i++;
			if (token.ptr[i] != '\0' &&
			    strchr("abfnrtv\\\"'\r\n0123456789", token.ptr[i]) != NULL)
				*to++ = '\\';
		}
		*to++ =
		    (char)(isdigit(first) && strchr("iIlLuU", token.ptr[i]) ? '_' : token.ptr[i]);
	}
	return to;
}

/* LuaJIT would skip a byte order mark and a first line with '#', and see other tokens after them. */
char *
source_translate(char *to, struct slice text)
{
	if (byte_at(text, 0) == '#' || byte_at(text, 0) >= 128)
		return mempcpy(to, "?", 1);
	while (text.len > 0) {
		const char *from = text.ptr;
		const struct slice token = source_take_token(&text);

		to = translate_token(mempcpy(to, from, (size_t)(token.ptr - from)), token);
	}
	return to;
}
