/* ringctl/parsers/decode.h: strict decoders for percent-encoding and base64. Pure: any thread. */
#ifndef RINGCTL_PARSERS_DECODE_H
#define RINGCTL_PARSERS_DECODE_H

#include "base/slice.h"

/* Decodes TEXT (RFC 3986, section 2.1) into OUT, which has SIZE bytes, and points *DECODED at the
 * result. Returns false if a '%' lacks its two hex digits, or if the result does not fit. */
bool decode_percent(struct slice text, char *out, size_t size, struct slice *decoded);

/* Decodes TEXT (RFC 4648) into OUT, which has TEXT.len + 3 bytes. Accepts the standard and the
 * URL-safe alphabet, white space, and missing padding. TEXT.len must fit an int. */
bool decode_base64(struct slice text, char *out, struct slice *decoded);

#endif
