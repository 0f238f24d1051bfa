/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ip - IPv4 and IPv6 addresses, prefixes and ranges: parsing, formatting, ordering and counting. Pure: no
 * I/O, clock or logging. */
#include "common/base/base.h"
#include "common/base/err.h"

enum ip_family : uint8_t { IP_NONE = 0, IP_V4 = 4, IP_V6 = 6 };

/* An address in network byte order. An IPv4 address occupies b[0..3] and the other bytes are zero, so
 * memcmp() and struct assignment are safe. An IPv4-mapped address (::ffff:1.2.3.4) parses as IPv4, as in
 * MetalLB. */
struct ip {
        enum ip_family family;
        uint8_t b[16];
};

struct ip_range {
        struct ip first, last; /* Inclusive bounds of the same family, with first <= last. */
};

struct ip_prefix {
        struct ip ip; /* Network address; the host bits are zero. */
        uint8_t len; /* Prefix length: 0..32 or 0..128. */
};

/* A 128-bit unsigned integer for address arithmetic. 32-bit ARM has no native type of this width. */
struct u128 {
        uint64_t hi, lo;
};

constexpr int IP_TEXT_MAX = 46; /* Size of the longest formatted address, including the NUL. */

/* Parses an IP address literal. Whitespace, zone identifiers and leading zeros in IPv4 octets are rejected
 * (RFC 4291 section 2.2, RFC 6943 section 3.1.1). Returns 0 or ERR_MALFORMED. */
int ip_parse(struct ip *ret, const char *text) MUST_CHECK;
int ip_parse_n(struct ip *ret, const char *text, size_t len) MUST_CHECK;
/* Like ip_parse(), but ignores leading zeros, as Kubernetes does in the fields of a Service. */
int ip_parse_lenient(struct ip *ret, const char *text) MUST_CHECK;
/* Formats @ip in canonical form: dotted quad for IPv4, RFC 5952 for IPv6. Returns @out. */
const char *ip_format(const struct ip *ip, char out[static IP_TEXT_MAX]);

int ip_cmp(const struct ip *a, const struct ip *b); /* Orders IPv4 before IPv6, then by value. */
int ip_cmp_v(const void *a, const void *b); /* ip_cmp() for qsort() and bsearch(). */
bool ip_equal(const struct ip *a, const struct ip *b);
uint32_t ip_hash(const struct ip *ip);
struct u128 ip_to_u128(const struct ip *ip);
struct ip ip_from_u128(enum ip_family family, struct u128 v); /* IPv4 uses the low 32 bits. */
unsigned ip_bits(const struct ip *ip); /* Returns the address width: 32 or 128. */
/* True for an IPv4 address whose last octet is 0 or 255 (see spec.avoidBuggyIPs). Always false for IPv6. */
bool ip_is_buggy(const struct ip *ip);
bool ip_is_link_local(const struct ip *ip);
bool ip_is_multicast(const struct ip *ip); /* Also true for 255.255.255.255. */

/* Parses a prefix such as "192.0.2.0/24" and clears the host bits. Returns 0, or ERR_MALFORMED with a
 * message. */
int ip_prefix_parse(struct ip_prefix *ret, const char *text, struct err *e) MUST_CHECK;
/* Returns the prefix of @len bits that contains @ip. */
struct ip_prefix ip_prefix_of(const struct ip *ip, unsigned len);
bool ip_prefix_has(const struct ip_prefix *p, const struct ip *ip);
struct ip_range ip_prefix_range(const struct ip_prefix *p);

/* Parses one entry of an IPAddressPool's spec.addresses: either a prefix or "first-last". Whitespace is
 * allowed around first and last, which must have the same family. Returns 0, or ERR_MALFORMED with a message
 * that quotes the entry. */
int ip_range_parse(struct ip_range *ret, const char *text, struct err *e) MUST_CHECK;
bool ip_range_has(const struct ip_range *r, const struct ip *ip);
bool ip_range_overlaps(const struct ip_range *a, const struct ip_range *b);
/* Returns the number of addresses in @r, saturating at UINT64_MAX. */
uint64_t ip_range_count(const struct ip_range *r);
/* Returns the number of addresses in @r whose last octet is 0 or 255. Always 0 for IPv6. */
uint64_t ip_range_count_buggy(const struct ip_range *r);
