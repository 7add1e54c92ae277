/* proto/resp/double.c: see double.h.
 *
 * The digits come from Florian Loitsch's algorithm Grisu2, as in Redis 7.2. An algorithm that always
 * finds the shortest text would print a few numbers differently.
 */
#include "proto/resp/double.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "base/number.h"
#include "proto/resp/number.h"

#define PLAIN_DIGITS_MAX 19u /* they fit 64 bits */
#define FRACTION_BITS    52
#define EXPONENT_BIAS    1023
#define HIDDEN_BIT       ((uint64_t)1 << FRACTION_BITS)

__extension__ typedef unsigned __int128 uint128;

/* ---------------------------------------------------------------- parsing */

/* A / B, correctly rounded. */
static double
divide(uint64_t a, uint64_t b)
{
	uint64_t quotient, bits;
	uint128 shifted;
	double scale;
	int shift;

	/* B is a power of ten, and exact as a double. */
	if (a <= 2 * HIDDEN_BIT)
		return (double)a / (double)b;

	/* The quotient has 62 or 63 bits. Its lowest bit stands for any remainder. */
	shift = 62 + __builtin_clzll(a) - __builtin_clzll(b);
	shifted = (uint128)a << shift;
	quotient = (uint64_t)(shifted / b);
	quotient |= (uint128)quotient * b != shifted;
	bits = (uint64_t)(EXPONENT_BIAS - shift) << FRACTION_BITS;
	memcpy(&scale, &bits, sizeof(scale));
	return (double)quotient * scale;
}

/* The usual case: a few digits, perhaps with a minus sign and a point. */
static ALWAYS_INLINE bool
parse_plain(struct slice s, double *out)
{
	const bool is_negative = s.len > 0 && s.ptr[0] == '-';
	uint64_t digits = 0, divisor = 1;
	size_t i = is_negative;
	double v;

	if (s.len - i > PLAIN_DIGITS_MAX + 1)
		return false;
	for (; i < s.len && s.ptr[i] >= '0' && s.ptr[i] <= '9'; i++)
		digits = 10 * digits + (uint64_t)(s.ptr[i] - '0');
	if (i == is_negative || i - is_negative > PLAIN_DIGITS_MAX)
		return false;
	if (i < s.len && s.ptr[i] == '.')
		for (i++; i < s.len && s.ptr[i] >= '0' && s.ptr[i] <= '9'; i++, divisor *= 10)
			digits = 10 * digits + (uint64_t)(s.ptr[i] - '0');
	if (i < s.len)
		return false;
	v = divisor == 1 ? (double)digits : divide(digits, divisor);
	*out = is_negative ? -v : v;
	return true;
}

static __attribute__((noinline)) bool
parse_any(struct slice s, bool is_lenient, double *out)
{
	char text[RESP_FLOAT_MAX], *end;

	if (slice_is(s, "-inf") || slice_is(s, "+inf")) {
		*out = s.ptr[0] == '-' ? -HUGE_VAL : HUGE_VAL;
		return true;
	}
	if (s.len >= sizeof(text))
		return false;
	bytes_copy(text, s.ptr, s.len);
	text[s.len] = '\0';
	errno = 0;
	*out = strtod(text, &end);
	if (*end != '\0' || isnan(*out))
		return false;
	if (is_lenient)
		return true;
	if (errno == ERANGE && (isinf(*out) || fpclassify(*out) == FP_ZERO))
		return false;
	return s.len > 0 && end == text + s.len && !byte_is_space(text[0]);
}

bool
resp_parse_double(struct slice s, double *out)
{
	return parse_plain(s, out) || parse_any(s, false, out);
}

bool
resp_parse_double_bound(struct slice s, double *out)
{
	return parse_plain(s, out) || parse_any(s, true, out);
}

/* ---------------------------------------------------------------- finding the digits */

#define POWER_FIRST (-300)
#define POWER_STEP  8
#define POINT_MAX   60 /* bits after the binary point, so that ten times the fraction fits */

/* The first 64 bits of 10^-300, 10^-292 and so on, rounded. */
static const uint64_t powers[] = {0xab70fe17c79ac6ca, 0xff77b1fcbebcdc4f, 0xbe5691ef416bd60c,
    0x8dd01fad907ffc3c, 0xd3515c2831559a83, 0x9d71ac8fada6c9b5, 0xea9c227723ee8bcb,
    0xaecc49914078536d, 0x823c12795db6ce57, 0xc21094364dfb5637, 0x9096ea6f3848984f,
    0xd77485cb25823ac7, 0xa086cfcd97bf97f4, 0xef340a98172aace5, 0xb23867fb2a35b28e,
    0x84c8d4dfd2c63f3b, 0xc5dd44271ad3cdba, 0x936b9fcebb25c996, 0xdbac6c247d62a584,
    0xa3ab66580d5fdaf6, 0xf3e2f893dec3f126, 0xb5b5ada8aaff80b8, 0x87625f056c7c4a8b,
    0xc9bcff6034c13053, 0x964e858c91ba2655, 0xdff9772470297ebd, 0xa6dfbd9fb8e5b88f,
    0xf8a95fcf88747d94, 0xb94470938fa89bcf, 0x8a08f0f8bf0f156b, 0xcdb02555653131b6,
    0x993fe2c6d07b7fac, 0xe45c10c42a2b3b06, 0xaa242499697392d3, 0xfd87b5f28300ca0e,
    0xbce5086492111aeb, 0x8cbccc096f5088cc, 0xd1b71758e219652c, 0x9c40000000000000,
    0xe8d4a51000000000, 0xad78ebc5ac620000, 0x813f3978f8940984, 0xc097ce7bc90715b3,
    0x8f7e32ce7bea5c70, 0xd5d238a4abe98068, 0x9f4f2726179a2245, 0xed63a231d4c4fb27,
    0xb0de65388cc8ada8, 0x83c7088e1aab65db, 0xc45d1df942711d9a, 0x924d692ca61be758,
    0xda01ee641a708dea, 0xa26da3999aef774a, 0xf209787bb47d6b85, 0xb454e4a179dd1877,
    0x865b86925b9bc5c2, 0xc83553c5c8965d3d, 0x952ab45cfa97a0b3, 0xde469fbd99a05fe3,
    0xa59bc234db398c25, 0xf6c69a72a3989f5c, 0xb7dcbf5354e9bece, 0x88fcf317f22241e2,
    0xcc20ce9bd35c78a5, 0x98165af37b2153df, 0xe2a0b5dc971f303a, 0xa8d9d1535ce3b396,
    0xfb9b7cd9a4a7443c, 0xbb764c4ca7a44410, 0x8bab8eefb6409c1a, 0xd01fef10a657842c,
    0x9b10a4e5e9913129, 0xe7109bfba19c0c9d, 0xac2820d9623bf429, 0x80444b5e7aa7cf85,
    0xbf21e44003acdd2d, 0x8e679c2f5e44ff8f, 0xd433179d9c8cb841, 0x9e19db92b4e31ba9};

/* DIGITS * 10^EXPONENT. */
struct decimal {
	uint64_t digits;
	int exponent;
};

/* The numbers that parse as one double, times 10^POWER, with POINT bits after the binary point. */
struct interval {
	uint64_t top, width;
	uint64_t depth; /* of the double itself, below TOP */
	int point, power;
};

static inline uint64_t
times(uint64_t a, uint64_t b)
{
	return (uint64_t)(((uint128)a * b + ((uint64_t)1 << 63)) >> 64);
}

/* The bits after the point in the product of 10^POWER and a word whose unit is 2^EXPONENT. */
static inline int
point_of(int exponent, int power)
{
	const int log2_of_power = (power * 1741647) >> 19;

	return -exponent - log2_of_power - 1;
}

/* V is positive and finite. */
static struct interval
interval_of(double v)
{
	uint64_t bits, mantissa, half, factor;
	struct interval in;
	int exponent, shift;

	memcpy(&bits, &v, sizeof(bits));
	exponent = (int)(bits >> FRACTION_BITS);
	mantissa = bits % HIDDEN_BIT + (exponent > 0 ? HIDDEN_BIT : 0);
	shift = __builtin_clzll(mantissa);
	exponent = (exponent > 0 ? exponent : 1) - EXPONENT_BIAS - FRACTION_BITS - shift;
	half = (uint64_t)1 << (shift - 1);

	/* The smallest power that will do, from an estimate that is never too high. */
	in.power = (-exponent - POINT_MAX) * 301 / 1000;
	in.power = POWER_FIRST + (in.power - POWER_FIRST) / POWER_STEP * POWER_STEP;
	while ((in.point = point_of(exponent, in.power)) > POINT_MAX)
		in.power += POWER_STEP;
	factor = powers[(in.power - POWER_FIRST) / POWER_STEP];

	/* Each end moves inwards by its rounding error. Below a power of two, doubles are denser. */
	in.top = times((mantissa << shift) + half, factor) - 1;
	half >>= mantissa == HIDDEN_BIT;
	in.width = in.top - (times((mantissa << shift) - half, factor) + 1);
	in.depth = in.top - times(mantissa << shift, factor);
	return in;
}

/* Cuts the top of the interval to as few digits as stay inside, then steps down towards V. */
static struct decimal
decimal_of(double v)
{
	struct interval in = interval_of(v);
	struct decimal d = {in.top >> in.point, -in.power};
	uint64_t unit = (uint64_t)1 << in.point, cut = in.top & (unit - 1);

	if (cut <= in.width) {
		for (; d.digits >= 10 && cut + d.digits % 10 * unit <= in.width; d.exponent++) {
			cut += d.digits % 10 * unit;
			d.digits /= 10;
			unit *= 10;
		}
	} else {
		for (; cut >= in.width; d.exponent--) {
			d.digits = 10 * d.digits + (10 * cut >> in.point);
			cut = 10 * cut & (unit - 1);
			in.width *= 10;
			in.depth *= 10;
		}
	}
	for (; cut < in.depth && in.depth - cut > unit / 2 && in.width - cut >= unit; cut += unit)
		d.digits--;
	return d;
}

/* ---------------------------------------------------------------- writing */

static char *
put(char *p, const char *from, int n)
{
	memcpy(p, from, (size_t)n);
	return p + n;
}

static char *
put_zeros(char *p, int n)
{
	for (int i = 0; i < n; i++)
		*p++ = '0';
	return p;
}

/* Writes N DIGITS, of which WHOLE come before the point. WHOLE may be outside of 1 to N. */
static char *
put_fixed(char *p, const char *digits, int n, int whole)
{
	if (whole >= n)
		return put_zeros(put(p, digits, n), whole - n);
	if (whole <= 0)
		return put(put_zeros(put(p, "0.", 2), -whole), digits, n);
	p = put(p, digits, whole);
	*p++ = '.';
	return put(p, digits + whole, n - whole);
}

static char *
put_decimal(char *p, struct decimal d)
{
	char digits[RESP_DOUBLE_MAX];
	const int n = (int)(number_format_u64(digits, d.digits) - digits);
	const int magnitude = d.exponent + n - 1;

	if ((d.exponent >= -6 && d.exponent <= 7) || abs(magnitude) <= 3)
		return put_fixed(p, digits, n, magnitude + 1);
	p = put(put_fixed(p, digits, n, 1), magnitude < 0 ? "e-" : "e+", 2);
	return number_format_u64(p, (uint64_t)abs(magnitude));
}

char *
resp_format_double(char *p, double v)
{
	if (isnan(v))
		return put(p, "nan", 3);
	if (signbit(v)) {
		*p++ = '-';
		v = -v;
	}
	if (v <= 0x1p62 && (double)(int64_t)v >= v)
		return number_format_u64(p, (uint64_t)(int64_t)v);
	return isinf(v) ? put(p, "inf", 3) : put_decimal(p, decimal_of(v));
}
